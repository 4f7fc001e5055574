// Begins the page: one view at a time, chosen by the part of the URL behind #.

import { h } from './dom.js';
import { connect, kinds, listen, rows } from './feed.js';
import { objectPage } from './object.js';
import { overview } from './overview.js';
import { podPage } from './pod.js';

const main = document.getElementById('main');
const filter = document.getElementById('filter');
const scope = document.getElementById('namespace');
const notice = document.getElementById('notice');
let view;

function open() {
  const [resource, namespace, name] = location.hash.replace(/^#\/?/, '').split('/').map(decodeURIComponent);
  const first = !view;
  view?.destroy();
  main.replaceChildren();
  scrollTo(0, 0);
  if (resource === 'pods') view = podPage(main, namespace, name);
  else if (resource in kinds) view = objectPage(main, resource, namespace, name);
  else view = overview(main, () => filter.value, scope.value);
  document.title = name ? `${name} · proa` : 'proa';
  if (!first && ![filter, scope].includes(document.activeElement)) view.title.focus({ preventScroll: true });
}

filter.addEventListener('input', () => {
  if (location.hash.length > 2) location.hash = '#/';
  else view.draw();
});

scope.addEventListener('change', () => {
  if (location.hash.length > 2) location.hash = '#/';
  else open();
});

// The choices come from the listed objects, because few users may list namespaces.
listen(() => {
  const chosen = scope.value;
  const used = new Set(['', chosen]);
  for (const list of Object.values(rows)) for (const row of list.values()) used.add(row.namespace ?? '');
  const names = [...used].sort();
  if (names.join() === [...scope.options].map((o) => o.value).join()) return;
  scope.replaceChildren(...names.map((name) => h('option', { value: name, selected: name === chosen }, name || 'All namespaces')));
});

addEventListener('keydown', (e) => {
  const typing = e.target.matches('input, textarea, select');
  if (e.key === '/' && !typing && !e.ctrlKey && !e.metaKey && !e.altKey) {
    e.preventDefault();
    filter.focus();
  }
  if (e.key === 'Escape' && e.target === filter) {
    filter.value = '';
    view.draw();
  } else if (e.key === 'Escape' && !typing) location.hash = '#/';
});

history.scrollRestoration = 'manual';
addEventListener('hashchange', open);
open();
connect((message) => {
  notice.hidden = !message;
  if (notice.textContent !== message) notice.textContent = message;
});
