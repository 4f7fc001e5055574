// The page of any object but a pod: its findings, pods, events and YAML.

import { url } from './api.js';
import { h, redraw, text } from './dom.js';
import { byName, byUID, kinds, listen, rows } from './feed.js';
import { finding, gaps, watchDiagnosis, withFindings } from './findings.js';
import { age, count } from './format.js';
import { List } from './list.js';
import { Events, link, otherLists, podColumns, state } from './parts.js';
import { tabs } from './tabs.js';
import { Editor } from './yaml.js';

export function objectPage(main, resource, namespace, name) {
  const title = h('h1', { tabindex: -1 }, name);
  const badge = h('span');
  const facts = h('p', { class: 'quiet facts' });
  const pods = new List('Pods', podColumns, link);
  const none = h('p', { class: 'quiet' });
  const row = () => [...rows[resource].values()].find((r) => r.name === name && (r.namespace ?? '') === namespace);
  let judged = withFindings();
  const hasPods = !(resource in otherLists);
  const reasons = h('ul', { class: 'why' });
  const more = tabs(`Details of this ${kinds[resource]}`, {
    ...(hasPods && { Pods: { element: h('div', {}, none, pods.element), show: () => draw(), stop() {} } }),
    Events: new Events(namespace, name, () => row()?.uid),
    YAML: new Editor(url(resource, namespace, name)),
  });
  main.append(h('div', { class: 'title' }, h('p', { class: 'quiet' }, h('a', { href: '#/' }, 'Overview'), namespace && ` / ${namespace}`),
    h('div', { class: 'heading' }, title, badge), facts), h('section', { 'aria-label': 'Why' }, reasons), more.element);

  function belongs(pod, to) {
    if (resource === 'nodes') return pod.cell.Node === name;
    for (let o = pod.owner; o; o = byUID(o)?.owner) if (o === to.uid) return true;
    return false;
  }

  function draw() {
    const r = row();
    badge.replaceChildren(state(r ? judged(r).state : { mood: 'done', word: 'Gone' }));
    const own = r ? [...rows.pods.values()].filter((p) => belongs(p, r)).sort(byName) : [];
    text(facts, r ? [kinds[resource], r.cell.Images, r.cell['OS-Image'], r.cell['Port(s)'], r.cell.Hosts, r.cell.Capacity, hasPods && count(own.length, 'pod'), `created ${age(r.created)} ago`].filter(Boolean).join(' · ') : '');
    text(none, own.length ? '' : 'It has no pods.');
    pods.element.hidden = !own.length;
    pods.set(own.map(judged));
  }

  const end = listen(draw);
  const endDiagnosis = watchDiagnosis({ resource, namespace, name }, (diagnosis) => {
    const all = [...diagnosis.findings.map((f) => finding(f, Date.now(), diagnosis.object)), ...gaps(diagnosis)];
    redraw(reasons, all.length ? all : [h('li', { class: 'quiet' }, 'No problems found.')]);
    judged = withFindings(diagnosis.findings, diagnosis.object);
    draw();
  });
  more.choose(hasPods ? 'Pods' : 'Events');
  draw();
  return { title, draw, destroy: () => { end(); endDiagnosis(); pods.destroy(); more.destroy(); } };
}
