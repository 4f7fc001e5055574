// What several pages show.

import { events } from './api.js';
import { h, redraw } from './dom.js';
import { kinds } from './feed.js';
import { age, duration } from './format.js';
import { poll } from './usage.js';

export const state = (s) => h('span', { class: 'state ' + s.mood }, s.word);

export const link = (row) => '#/' + [row.resource, row.namespace ?? '', row.name].map(encodeURIComponent).join('/');

const age_ = { name: 'Age', class: 'number narrow', cell: (r) => age(r.created) };

export const podColumns = [
  { name: 'Pod', class: 'name' },
  { name: 'Namespace', class: 'second', cell: (r) => r.namespace },
  { name: 'State', class: 'status', cell: (r) => state(r.state), sign: (r) => r.state.word + r.state.mood },
  { name: 'Ready', class: 'number narrow extra', cell: (r) => r.cell.Ready },
  { name: 'Restarts', class: 'number narrow extra', cell: (r) => String(r.cell.Restarts).split(' ')[0] },
  { name: 'Node', class: 'extra', cell: (r) => (r.cell.Node === '<none>' ? '–' : r.cell.Node) },
  age_,
];

export const workloadColumns = [
  { name: 'Workload', class: 'name' },
  { name: 'Namespace', class: 'second', cell: (r) => r.namespace },
  { name: 'State', class: 'status', cell: (r) => state(r.state), sign: (r) => r.state.word + r.state.mood },
  { name: 'Kind', class: 'extra', cell: (r) => kinds[r.resource] },
  { name: 'Images', class: 'extra wide', cell: (r) => r.cell.Images ?? '' },
  age_,
];

// finding shows one reason of `proa why`, with the words of the command line.
export function finding(f, now = Date.now()) {
  const times = [f.until && duration(Date.parse(f.until) - now) + ' left', f.since && Date.parse(f.since) < now && 'since ' + duration(now - Date.parse(f.since)) + ' ago'];
  const when = times.filter(Boolean).join(', ');
  return h('li', {},
    h('p', {}, h('b', {}, f.subject || 'pod'), ' ', f.what, when && h('span', { class: 'quiet' }, ` (${when})`)),
    f.because && h('p', { class: 'because' }, f.because),
    f.remedy && h('p', { class: 'remedy' }, h('span', { 'aria-hidden': 'true' }, '→ '), f.remedy));
}

// Events is a panel for tabs.
export class Events {
  constructor(namespace, name, uid) {
    this.body = h('tbody');
    this.note = h('p', { class: 'quiet' }, '…');
    this.element = h('div', { class: 'scroll' }, h('table', { class: 'events' },
      h('thead', {}, h('tr', {}, ['Age', 'Reason', 'Message'].map((t) => h('th', { scope: 'col' }, t)))), this.body), this.note);
    this.load = async (signal) => {
      try {
        const list = await events(namespace, name, uid?.(), { signal });
        redraw(this.body, list.map((e) => h('tr', { class: e.bad && 'bad' },
          h('td', { class: 'quiet' }, age(e.at) + (e.times > 1 ? ` ×${e.times}` : '')), h('td', {}, e.reason), h('td', {}, e.message))));
        this.note.textContent = list.length ? '' : 'No events. Events are kept for an hour.';
      } catch (error) {
        if (!signal.aborted) this.note.textContent = error.message;
      }
    };
  }

  show() { this.stop = poll(3000, this.load); }
  stop() {}
}
