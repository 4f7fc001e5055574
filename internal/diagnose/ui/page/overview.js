// The first page: what needs attention, then everything.

import { why } from './api.js';
import { h, redraw, text } from './dom.js';
import { byName, errors, listed, listen, needsAttention, rows, workloadKinds } from './feed.js';
import { bytes, count, cpu } from './format.js';
import { List } from './list.js';
import { finding, link, podColumns, state, workloadColumns } from './parts.js';
import { nodeUsage, poll } from './usage.js';

const explained = 5; // troubles that are shown with their reasons
const scroll = { top: 0 }; // where the reader was

// troublesOf returns the pods that need attention, the worst first, as one list for each workload.
function troublesOf(pods) {
  const lists = new Map();
  for (const p of pods.sort((a, b) => (a.state.mood > b.state.mood) - (a.state.mood < b.state.mood) || byName(a, b))) {
    const of = p.owner ?? p.uid;
    if (!lists.has(of)) lists.set(of, []);
    lists.get(of).push(p);
  }
  return [...lists.values()];
}

export function overview(main, filter) {
  const title = h('h1', { tabindex: -1 }, '…');
  const summary = h('p', { class: 'quiet' });
  const troubles = h('ul', { class: 'troubles' });
  const trouble = h('section', { 'aria-label': 'Needs attention', hidden: true }, troubles);
  const nodes = h('ul', { class: 'nodes' });
  const workloads = new List('Workloads', workloadColumns, link);
  const pods = new List('Pods', podColumns, link);
  const section = (name, content) => {
    const number = h('span', { class: 'quiet' });
    const note = h('p', { class: 'quiet' });
    return { number, note, element: h('section', {}, h('h2', {}, name, ' ', number), note, content) };
  };
  const parts = { nodes: section('Nodes', nodes), workloads: section('Workloads', workloads.element), pods: section('Pods', pods.element) };
  main.append(h('div', { class: 'title' }, title, summary), trouble, ...Object.values(parts).map((p) => p.element));

  let usage = new Map();
  const reasons = new Map(); // UID → answer of why

  function fill(part, all, shown, error, empty) {
    text(part.number, shown.length === all.length ? String(all.length || '') : `${shown.length} of ${all.length}`);
    text(part.note, error ?? (all.length === 0 ? empty : shown.length === 0 ? 'Nothing matches the filter.' : ''));
    part.note.hidden = !part.note.textContent;
  }

  function draw() {
    const asked = filter().toLowerCase().split(/\s+/).filter(Boolean);
    const matches = (r) => asked.every((word) => r.search.includes(word));
    const sorted = (all) => all.filter(matches).sort(byName);
    const allPods = [...rows.pods.values()];
    const bad = allPods.filter((p) => needsAttention(p));
    if (listed.has('pods') || errors.pods) headline(allPods, bad);
    drawTroubles(troublesOf(bad.filter(matches)));

    const allNodes = [...rows.nodes.values()];
    const shownNodes = sorted(allNodes);
    fill(parts.nodes, allNodes, shownNodes, errors.nodes, listed.has('nodes') ? 'No nodes.' : '…');
    redraw(nodes, shownNodes.slice(0, 100).map((n) => node(n, usage.get(n.name))));

    const allWorkloads = Object.keys(workloadKinds).flatMap((k) => [...rows[k].values()]).filter((r) => !r.owner);
    const shownWorkloads = sorted(allWorkloads);
    fill(parts.workloads, allWorkloads, shownWorkloads, errors.deployments, listed.has('deployments') ? 'No workloads.' : '…');
    workloads.element.hidden = !shownWorkloads.length;
    workloads.set(shownWorkloads);

    const shownPods = sorted(allPods);
    fill(parts.pods, allPods, shownPods, errors.pods, listed.has('pods') ? 'No pods yet. Try: kubectl run web --image=nginx' : '…');
    pods.element.hidden = !shownPods.length;
    pods.set(shownPods);
  }

  function headline(all, bad) {
    const running = all.filter((p) => p.state.mood === 'good').length;
    text(title, bad.length ? `${count(bad.length, 'pod needs', 'pods need')} attention` : all.length ? 'All pods are healthy' : 'No pods running yet');
    const used = [...usage.values()].reduce((n, u) => ({ cpu: n.cpu + u.cpu, memory: n.memory + u.memory }), { cpu: 0, memory: 0 });
    text(summary, [`${count(running, 'pod running', 'pods running')}`, usage.size && `${cpu(used.cpu)} CPU and ${bytes(used.memory)} in use`].filter(Boolean).join(' · '));
  }

  function drawTroubles(bad) {
    trouble.hidden = !bad.length;
    const shown = bad.slice(0, explained).map(([p, ...alike]) => {
      const found = reasons.get(p.uid)?.findings ?? [];
      return h('li', {}, h('p', {}, h('a', { href: link(p) }, p.name), ' ', h('span', { class: 'quiet' }, p.namespace), ' ', state(p.state),
        alike.length > 0 && h('span', { class: 'quiet' }, ` and ${alike.length} more like it`)),
        found.length > 0 && h('ul', { class: 'why' }, finding(found[0])));
    });
    if (bad.length > explained) shown.push(h('li', { class: 'quiet' }, `and ${bad.slice(explained).flat().length.toLocaleString('en')} more`));
    const focused = document.activeElement?.getAttribute('href');
    const inside = troubles.contains(document.activeElement);
    redraw(troubles, shown);
    if (inside) troubles.querySelector(`a[href="${CSS.escape(focused)}"]`)?.focus({ preventScroll: true });
  }

  async function explain(signal) {
    const bad = troublesOf([...rows.pods.values()].filter((p) => needsAttention(p)));
    for (const [p] of bad.slice(0, explained)) {
      const answers = await why(p.namespace, p.name, { signal });
      reasons.set(p.uid, answers.find((a) => a.pod?.metadata.uid === p.uid));
    }
    draw();
  }

  const ends = [
    listen(draw),
    poll(2000, explain),
    poll(5000, async (signal) => { usage = await nodeUsage(signal); draw(); }),
    () => { scroll.top = scrollY; workloads.destroy(); pods.destroy(); },
  ];
  draw();
  scrollTo(0, scroll.top);
  return { title, draw, destroy: () => ends.forEach((end) => end()) };
}

// share writes two amounts, with the unit once where it is the same.
function share(part, whole) {
  const [a, b] = [bytes(part), bytes(whole)];
  return (a.slice(-3) === b.slice(-3) ? a.slice(0, -4) : a) + ' of ' + b;
}

function node(row, used) {
  const meter = (name, part, words) => h('span', { class: 'use' }, `${name} ${words}`, h('meter', { min: 0, max: 1, high: 0.85, value: Math.min(part || 0, 1), 'aria-label': name }));
  return h('li', {}, h('p', {}, h('a', { href: link(row) }, row.name), ' ', state(row.state), ' ', h('span', { class: 'quiet' }, row.cell.Version)),
    used && h('p', { class: 'uses' },
      meter('CPU', used.cpu / used.cpus, `${cpu(used.cpu)} of ${used.cpus}`),
      meter('Memory', used.memory / used.memories, share(used.memory, used.memories))));
}
