// The cluster as the page knows it: one row per object, kept up to date by one
// stream. Listeners hear of changes at most once a frame.

import { request } from './api.js';

export const workloadKinds = { deployments: 'Deployment', statefulsets: 'StatefulSet', daemonsets: 'DaemonSet', replicasets: 'ReplicaSet', jobs: 'Job', cronjobs: 'CronJob' };
export const kinds = { pods: 'Pod', nodes: 'Node', services: 'Service', ingresses: 'Ingress', persistentvolumeclaims: 'PersistentVolumeClaim', ...workloadKinds };

export const rows = Object.fromEntries(Object.keys(kinds).map((k) => [k, new Map()]));
export const errors = {};
export const listed = new Set();
export const byUID = (uid) => Object.values(rows).map((m) => m.get(uid)).find(Boolean);

const columns = {};
const listeners = new Set();
let frame = 0;

export function listen(listener) {
  listeners.add(listener);
  return () => listeners.delete(listener);
}

function changed() {
  frame ||= requestAnimationFrame(() => {
    frame = 0;
    for (const listener of listeners) listener();
  });
}

function apply(change) {
  const kind = change.resource;
  if (change.columns) {
    columns[kind] = change.columns;
    rows[kind].clear();
    listed.delete(kind);
    delete errors[kind];
  }
  for (const row of change.rows ?? []) {
    row.resource = kind;
    row.cell = {};
    columns[kind].forEach((name, i) => { row.cell[name] = row.cells[i]; });
    row.state = state(row);
    row.key = `${row.namespace ?? ''}/${row.name}`;
    row.search = [row.namespace, row.name, row.state.word, row.cell.Node, kinds[kind]].join(' ').toLowerCase();
    rows[kind].set(row.uid, row);
  }
  for (const uid of change.gone ?? []) rows[kind].delete(uid);
  if (change.listed) listed.add(kind);
  if (change.error) errors[kind] = change.error;
  else if (change.rows || change.gone) delete errors[kind];
}

// A state has a mood, which is its colour, and the word of `kubectl get`.
//   good: it does what it is for · work: on its way · bad: needs somebody · done: ended well
function state(row) {
  const { cell } = row;
  const of = (mood, word) => ({ mood, word });
  const all = (have, want) => (Number(have) >= Number(want) ? of('good', `${have}/${want}`) : of('work', `${have}/${want}`));
  switch (row.resource) {
    case 'pods': return podState(cell, row.ending);
    case 'nodes': return of(!/^Ready/.test(cell.Status) ? 'bad' : cell.Status === 'Ready' ? 'good' : 'work', cell.Status);
    case 'deployments': case 'statefulsets': return all(...String(cell.Ready).split('/'));
    case 'daemonsets': return all(cell.Ready, cell.Desired);
    case 'replicasets': return all(cell.Ready, cell.Desired);
    case 'jobs': return of({ Complete: 'done', Failed: 'bad', FailureTarget: 'bad' }[cell.Status] ?? 'work', cell.Status);
    case 'services': return of(cell['External-IP'] === '<pending>' ? 'work' : 'good', cell.Type);
    case 'ingresses': return cell.Address ? of('good', cell.Address) : of('work', 'No address');
    case 'persistentvolumeclaims': return of({ Bound: 'good', Lost: 'bad' }[cell.Status] ?? 'work', cell.Status);
    default: return of('good', cell.Suspend === true || cell.Suspend === 'True' ? 'Suspended' : cell.Schedule);
  }
}

function podState(cell, ending) {
  const word = cell.Status;
  const [ready, wanted] = String(cell.Ready).split('/');
  if (ending) return { mood: 'work', word };
  if (word === 'Completed' || word === 'Succeeded') return { mood: 'done', word };
  if (word === 'Running') return ready === wanted ? { mood: 'good', word } : { mood: 'work', word: 'Not ready' };
  if (/^(Pending|ContainerCreating|PodInitializing|SchedulingGated|Init:\d+\/\d+)$/.test(word)) return { mood: 'work', word };
  return { mood: 'bad', word };
}

export const byName = (a, b) => (a.key < b.key ? -1 : 1);

// whileSeen calls stop some time after the page is hidden, and start when it is seen again.
// Streams rest by it, since browsers open only six connections to a host. It returns its end.
export function whileSeen(start, stop) {
  let timer;
  let rests = false;
  const turn = () => {
    clearTimeout(timer);
    if (document.hidden) timer = setTimeout(() => { rests = true; stop(); }, 10_000);
    else if (rests) { rests = false; start(); }
  };
  document.addEventListener('visibilitychange', turn);
  return () => { clearTimeout(timer); document.removeEventListener('visibilitychange', turn); };
}

export async function connect(notice) {
  let seen = () => {};
  let connection;
  whileSeen(() => seen(), () => connection.abort());
  for (;;) {
    connection = new AbortController();
    try {
      await read(await request('live', { signal: connection.signal }), () => notice(''));
      throw new Error('the stream was closed');
    } catch (error) {
      if (connection.signal.aborted) {
        await new Promise((go) => { seen = go; });
        continue;
      }
      if (error.code === 403) return notice('This session has expired. Run `proa ui` again.');
      notice('proa is not responding. If `proa ui` has exited, run it again.');
      await new Promise((go) => setTimeout(go, 2000));
    }
  }
}

async function read(response, alive) {
  const reader = response.body.pipeThrough(new TextDecoderStream()).getReader();
  for (let rest = '';;) {
    const { done, value } = await reader.read();
    if (done) return;
    const lines = (rest + value).split('\n');
    rest = lines.pop();
    for (const line of lines) JSON.parse(line).forEach(apply);
    if (lines.length) {
      alive();
      changed();
    }
  }
}
