// Tabs by the pattern of the ARIA Authoring Practices. A panel has an element, show and stop.

import { h } from './dom.js';

export function tabs(label, panels) {
  let open;
  const buttons = Object.keys(panels).map((name) => h('button', { type: 'button', role: 'tab', id: 'tab-' + name, 'aria-controls': 'panel', onclick: () => choose(name) }, name));
  const panel = h('div', { role: 'tabpanel', id: 'panel' });
  const list = h('div', { class: 'tabs', role: 'tablist', 'aria-label': label }, buttons);
  list.addEventListener('keydown', (e) => {
    const step = { ArrowRight: 1, ArrowLeft: -1 }[e.key];
    if (!step) return;
    const next = buttons.at((buttons.indexOf(document.activeElement) + step) % buttons.length);
    next.focus();
    next.click();
  });
  function choose(name) {
    if (open === name) return;
    panels[open]?.stop();
    open = name;
    for (const b of buttons) {
      const on = b.textContent === name;
      b.setAttribute('aria-selected', on);
      b.tabIndex = on ? 0 : -1;
    }
    panel.setAttribute('aria-labelledby', 'tab-' + name);
    panel.replaceChildren(panels[name].element);
    panels[name].show();
  }
  return { element: h('section', {}, list, panel), choose, destroy: () => panels[open]?.stop() };
}
