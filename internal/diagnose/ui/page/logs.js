// The log of a container as it grows.

import { request, url } from './api.js';
import { h, text } from './dom.js';
import { whileSeen } from './feed.js';

const tail = 2000; // lines to begin with
const most = 4_000_000; // characters kept
const escapes = /\x1b(\[[0-9;?]*[ -/]*[@-~]|\][^\x07\x1b]*(\x07|\x1b\\)|[@-Z\\-_])/g; // colours and the like

export class Logs {
  constructor(namespace, name) {
    this.path = url('pods', namespace, name) + '/log';
    this.choice = h('select', { 'aria-label': 'Container', onchange: () => this.start() });
    this.previous = h('input', { type: 'checkbox', onchange: () => this.start() });
    this.state = h('span', { class: 'quiet', role: 'status' });
    this.output = h('pre', { class: 'log', role: 'log', tabindex: 0, 'aria-label': 'Log', 'aria-live': 'off' });
    this.element = h('div', {}, h('div', { class: 'tools' }, this.choice, h('label', {}, this.previous, ' previous instance'), this.state), this.output);
  }

  // update takes the pod's newest state. A container that has restarted has a new log.
  update(pod) {
    const { spec, status } = pod;
    const names = [...spec.containers, ...(spec.initContainers ?? []), ...(spec.ephemeralContainers ?? [])].map((c) => c.name);
    if (names.join() !== this.names) {
      this.names = names.join();
      const chosen = this.choice.value;
      this.choice.replaceChildren(...names.map((n) => h('option', {}, n)));
      this.choice.value = names.includes(chosen) ? chosen : names[0];
      this.choice.hidden = names.length < 2;
    }
    const all = [status.containerStatuses, status.initContainerStatuses, status.ephemeralContainerStatuses].flat();
    this.statuses = new Map(all.filter(Boolean).map((s) => [s.name, s]));
    if (this.element.isConnected && this.instance() !== this.shown && !this.previous.checked) this.start();
  }

  instance() {
    const s = this.statuses?.get(this.choice.value);
    return this.choice.value + ' ' + (s?.containerID ?? '');
  }

  show() {
    this.end = whileSeen(() => this.start(), () => this.reading?.abort());
    if (this.statuses) this.start();
  }

  stop() {
    this.end();
    this.reading?.abort();
  }

  async start() {
    this.reading?.abort();
    const reading = this.reading = new AbortController();
    this.shown = this.instance();
    this.output.replaceChildren();
    this.size = 0;
    this.waiting = '';
    text(this.state, '');
    const previous = this.previous.checked;
    const query = new URLSearchParams({ container: this.choice.value, tailLines: tail, follow: !previous, ...(previous && { previous }) });
    try {
      const response = await request(`${this.path}?${query}`, { signal: reading.signal });
      const reader = response.body.pipeThrough(new TextDecoderStream()).getReader();
      text(this.state, previous ? '' : 'live');
      for (;;) {
        const { done, value } = await reader.read();
        if (done) break;
        this.add(value);
      }
      this.flush(); // a short log ends before the next frame
      text(this.state, this.size ? 'the container has exited' : 'no output');
    } catch (error) {
      if (!reading.signal.aborted) text(this.state, error.message);
    }
  }

  add(chunk) {
    this.waiting += chunk;
    this.frame ||= requestAnimationFrame(() => this.flush());
  }

  flush() {
    const out = this.output;
    const atEnd = out.scrollHeight - out.scrollTop - out.clientHeight < 40;
    const added = this.waiting.replace(escapes, '').replaceAll('\r\n', '\n');
    this.frame = 0;
    this.waiting = '';
    if (added) out.append(added);
    for (this.size += added.length; this.size > most && out.childNodes.length > 1;) {
      this.size -= out.firstChild.length;
      out.firstChild.remove();
    }
    if (atEnd) out.scrollTop = out.scrollHeight;
  }
}
