// Begins the page: one view at a time, chosen by the part of the URL behind #.

import { connect, kinds } from './feed.js';
import { objectPage } from './object.js';
import { overview } from './overview.js';
import { podPage } from './pod.js';

const main = document.getElementById('main');
const filter = document.getElementById('filter');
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
  else view = overview(main, () => filter.value);
  document.title = name ? `${name} · proa` : 'proa';
  if (!first && document.activeElement !== filter) view.title.focus({ preventScroll: true });
}

filter.addEventListener('input', () => {
  if (location.hash.length > 2) location.hash = '#/';
  else view.draw();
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
