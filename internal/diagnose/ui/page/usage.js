// CPU and memory: the last minutes as curves, and the nodes' share in use. Also the disk space of claims.

import { json, url } from './api.js';
import { h, svg, text } from './dom.js';
import { bytes, cpu, duration, quantity } from './format.js';

const interval = 3000;
const kept = 200; // samples of a pod: ten minutes
const history = new Map(); // by UID, so that a curve goes on when one comes back

export function sum(list, name) {
  return list.reduce((n, c) => n + quantity(c?.[name]), 0);
}

// poll calls work at once and then again and again while the page is seen.
export function poll(every, work) {
  const ended = new AbortController();
  let timer;
  const turn = async () => {
    if (!document.hidden) await work(ended.signal).catch(() => {});
    if (!ended.signal.aborted) timer = setTimeout(turn, every);
  };
  turn();
  return () => { clearTimeout(timer); ended.abort(); };
}

export async function nodeUsage(signal) {
  const [used, nodes] = await Promise.all([
    json('api/apis/metrics.k8s.io/v1beta1/nodes', { signal }), json(url('nodes') + '?limit=500', { signal })]);
  const statuses = new Map(nodes.items.map((n) => [n.metadata.name, n.status]));
  return new Map(used.items.map((n) => {
    const { allocatable: limit = {}, nodeInfo } = statuses.get(n.metadata.name) ?? {};
    return [n.metadata.name, { host: nodeInfo?.bootID || n.metadata.name, cpu: quantity(n.usage.cpu), memory: quantity(n.usage.memory), cpus: quantity(limit.cpu), memories: quantity(limit.memory) }];
  }));
}

let claimBytes = new Map(); // by NAMESPACE/NAME

/** loadClaimUsage asks the nodes how much each claim holds. */
export async function loadClaimUsage(signal) {
  const { volumes } = await json('volumes', { signal }).catch(() => ({ volumes: [] }));
  if (!signal.aborted) claimBytes = new Map(volumes.map((v) => [v.claim, v.usedBytes]));
}

/** claimUsage formats what loadClaimUsage has found for a claim, or returns '' if that is unknown. */
export function claimUsage({ namespace, name }) {
  const used = claimBytes.get(`${namespace}/${name}`);
  return used === undefined ? '' : bytes(used);
}

// totalUsage counts each host once: nodes that share a kernel all report its usage.
export function totalUsage(usage) {
  const hosts = [...Map.groupBy(usage.values(), (u) => u.host).values()];
  const total = (name) => hosts.reduce((n, nodes) => n + Math.max(...nodes.map((u) => u[name])), 0);
  return { cpu: total('cpu'), memory: total('memory') };
}

export class Curves {
  constructor(namespace, name, uid) {
    this.samples = history.get(uid) ?? [];
    history.set(uid, this.samples);
    this.cpu = new Curve('CPU', cpu, 0.01);
    this.memory = new Curve('Memory', bytes, 2 ** 20);
    this.element = h('div', { class: 'curves' }, this.cpu.element, this.memory.element);
    this.end = poll(interval, async (signal) => {
      const m = await json(`api/apis/metrics.k8s.io/v1beta1/namespaces/${namespace}/pods/${name}`, { signal }).catch(() => null);
      if (!m) return [this.cpu, this.memory].forEach((curve) => text(curve.value, 'unknown'));
      const used = m.containers.map((c) => c.usage);
      this.samples.push({ at: Date.now(), cpu: sum(used, 'cpu'), memory: sum(used, 'memory') });
      if (this.samples.length > kept) this.samples.shift();
      this.draw();
    });
    this.draw();
  }

  limits(pod) {
    const of = (name) => {
      const all = pod.spec.containers.map((c) => c.resources?.limits?.[name]);
      return all.every(Boolean) ? all.reduce((n, v) => n + quantity(v), 0) : 0;
    };
    this.cpu.limit = of('cpu');
    this.memory.limit = of('memory');
  }

  draw() {
    this.cpu.draw(this.samples.map((s) => [s.at, s.cpu]));
    this.memory.draw(this.samples.map((s) => [s.at, s.memory]));
  }
}

const width = 400;
const height = 64;

class Curve {
  constructor(name, format, least) {
    Object.assign(this, { name, format, least, limit: 0 });
    this.value = h('strong', {}, '–');
    this.note = h('span', { class: 'quiet' });
    this.area = svg('path', { class: 'area' });
    this.line = svg('path', { class: 'line' });
    this.picture = svg('svg', { viewBox: `0 0 ${width} ${height}`, preserveAspectRatio: 'none', role: 'img', 'aria-label': name }, this.area, this.line);
    this.element = h('figure', {}, h('figcaption', {}, name, ' ', this.value, ' ', this.note), this.picture);
  }

  draw(points) {
    if (!points.length) return;
    const last = points.at(-1);
    text(this.value, this.format(last[1]));
    const span = Math.max(last[0] - points[0][0], 20_000);
    const top = Math.max(...points.map((p) => p[1]), this.least) * 1.15;
    text(this.note, (this.limit ? `of ${this.format(this.limit)} · ` : '') + `last ${duration(span)}`);
    const at = ([t, v]) => `${(width - ((last[0] - t) / span) * width).toFixed(1)},${(height - (v / top) * (height - 2)).toFixed(1)}`;
    const path = points.length > 1 ? 'M' + points.map(at).join('L') : `M${width - 4},${at(last).split(',')[1]}L${at(last)}`;
    this.line.setAttribute('d', path);
    this.area.setAttribute('d', `${path}L${width},${height}L${at(points[0]).split(',')[0]},${height}Z`);
  }
}
