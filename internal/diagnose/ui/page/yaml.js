// An object's YAML, to read and to change. The API server checks what is written.

import { request } from './api.js';
import { h, text } from './dom.js';

// Who set which field is written by the API server, and twice as long as the rest.
const managedFields = /^ {2}managedFields:\n(?: {2}- .*\n| {3,}.*\n)*/m;

export class Editor {
  constructor(path) {
    this.path = path;
    this.area = h('textarea', { class: 'yaml', spellcheck: 'false', autocapitalize: 'off', autocomplete: 'off', wrap: 'off', 'aria-label': 'YAML', oninput: () => this.changed() });
    this.check = h('button', { type: 'button', onclick: () => this.put(true) }, 'Check');
    this.save = h('button', { type: 'button', class: 'main', onclick: () => this.put(false) }, 'Save');
    this.undo = h('button', { type: 'button', onclick: () => this.load() }, 'Reload');
    this.answer = h('div', { class: 'answer', role: 'status' });
    this.element = h('div', {}, h('div', { class: 'tools' }, this.check, this.save, this.undo), this.answer, this.area);
  }

  show() { if (this.area.value === (this.saved ?? '')) this.load(); }
  stop() {}

  changed() {
    const same = this.area.value === this.saved;
    this.check.disabled = this.save.disabled = same;
  }

  async load() {
    try {
      const response = await request(this.path, { headers: { Accept: 'application/yaml' } });
      this.area.value = this.saved = (await response.text()).replace(managedFields, '');
      this.say('');
    } catch (error) {
      this.fail(error);
    }
    this.changed();
  }

  async put(dryRun) {
    const query = new URLSearchParams({ fieldValidation: 'Strict', fieldManager: 'proa-ui', ...(dryRun && { dryRun: 'All' }) });
    this.say('…');
    try {
      await request(`${this.path}?${query}`, { method: 'PUT', body: this.area.value, headers: { 'Content-Type': 'application/yaml', Accept: 'application/json' } });
      if (dryRun) return this.say('Dry run succeeded.', 'good');
      await this.load();
      this.say('Saved.', 'good');
    } catch (error) {
      this.fail(error);
    }
  }

  say(message, mood = '') {
    this.answer.className = 'answer ' + mood;
    text(this.answer, message);
  }

  fail(error) {
    this.answer.className = 'answer bad';
    const causes = error.causes?.filter((c) => c.field) ?? [];
    if (!causes.length) return text(this.answer, error.message);
    this.answer.replaceChildren(h('ul', {}, causes.map((c) => h('li', {}, h('code', {}, c.field), ' ', c.message))));
  }
}
