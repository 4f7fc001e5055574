// The page of a node or a workload: its pods, events and YAML.

import { url } from './api.js';
import { h, text } from './dom.js';
import { byName, byUID, kinds, listen, rows } from './feed.js';
import { age, count } from './format.js';
import { List } from './list.js';
import { Events, link, podColumns, state } from './parts.js';
import { tabs } from './tabs.js';
import { Editor } from './yaml.js';

export function objectPage(main, resource, namespace, name) {
  const title = h('h1', { tabindex: -1 }, name);
  const badge = h('span');
  const facts = h('p', { class: 'quiet facts' });
  const pods = new List('Pods', podColumns, link);
  const none = h('p', { class: 'quiet' });
  const row = () => [...rows[resource].values()].find((r) => r.name === name && (r.namespace ?? '') === namespace);
  const more = tabs(`Details of this ${kinds[resource]}`, {
    Pods: { element: h('div', {}, none, pods.element), show: () => draw(), stop() {} },
    Events: new Events(namespace, name, () => row()?.uid),
    YAML: new Editor(url(resource, namespace, name)),
  });
  main.append(h('div', { class: 'title' }, h('p', { class: 'quiet' }, h('a', { href: '#/' }, 'Overview'), namespace && ` / ${namespace}`),
    h('div', { class: 'heading' }, title, badge), facts), more.element);

  function belongs(pod, to) {
    if (resource === 'nodes') return pod.cell.Node === name;
    for (let o = pod.owner; o; o = byUID(o)?.owner) if (o === to.uid) return true;
    return false;
  }

  function draw() {
    const r = row();
    badge.replaceChildren(state(r ? r.state : { mood: 'done', word: 'Gone' }));
    const own = r ? [...rows.pods.values()].filter((p) => belongs(p, r)).sort(byName) : [];
    text(facts, r ? [kinds[resource], r.cell.Images, r.cell['OS-Image'], count(own.length, 'pod'), `created ${age(r.created)} ago`].filter(Boolean).join(' · ') : '');
    text(none, own.length ? '' : 'It has no pods.');
    pods.element.hidden = !own.length;
    pods.set(own);
  }

  const end = listen(draw);
  more.choose('Pods');
  return { title, draw, destroy: () => { end(); pods.destroy(); more.destroy(); } };
}
