// Where people write: drafts, replies, corrections, mentions, emoji, files to send.

import { $, face, fill, h, icon, size } from './dom.js';
import { visible } from './files.js';
import { resource } from './message.js';
import { summary } from './list.js';
import { states } from './people.js';
import { tr } from './texts.js';

const emojis = '😀 😂 🙂 😉 😍 😘 😎 🤔 😅 😴 😢 😮 😬 🙄 😇 🥳 👍 👎 👏 🙏 💪 👋 🤝 ✌️ ❤️ 🎉 ☀️ ☕ 🍰 🌷 ✅ ❌ ❓ ❗ ⏰ 📅'.split(' ');
const pause = 4000; // without a key, after which one is not writing any more

export class Composer {
  constructor(ui) {
    this.ui = ui;
    this.text = $('#text');
    this.files = new Map(); // conversation → files to go with the next message
    this.text.addEventListener('input', () => this.typed());
    this.text.addEventListener('keydown', (e) => this.key(e));
    this.text.addEventListener('paste', (e) => { if (e.clipboardData.files.length && this.ui.session.services.upload) { e.preventDefault(); this.attach(e.clipboardData.files); } });
  }

  get talk() { return this.ui.session.open; }

  /** Puts the cursor to the end. A field that had the focus before a dialog lacks the cursor in some browsers, and takes no keys. */
  focus() {
    this.text.blur();
    this.text.focus();
    this.text.setSelectionRange(this.text.value.length, this.text.value.length);
  }

  /** Turns to the conversation that was opened. */
  turn() {
    this.reply = this.edits = undefined;
    if (!this.talk) return;
    this.text.value = this.talk.draft;
    this.show();
  }

  typed() {
    const { talks } = this.ui.session;
    if (!this.edits) talks.draft(this.talk, this.text.value);
    clearTimeout(this.timer);
    talks.writing(this.talk, !!this.text.value.trim());
    const { talk } = this;
    this.timer = setTimeout(() => talks.writing(talk, false), pause);
    this.#suggest();
    this.show();
  }

  key(e) {
    if (e.isComposing) return;
    const options = this.options?.length;
    if (options && ['ArrowDown', 'ArrowUp'].includes(e.key)) {
      this.option = (this.option + (e.key === 'ArrowDown' ? 1 : options - 1)) % options;
      this.show();
    } else if (options && ['Enter', 'Tab'].includes(e.key)) {
      this.mention(this.options[this.option].nick);
    } else if (e.key === 'Enter' && !e.shiftKey && !e.altKey) {
      this.send();
    } else if (e.key === 'Escape' && (options || this.reply || this.edits)) {
      this.cancel();
    } else if (e.key === 'ArrowUp' && !this.text.value && !e.altKey) {
      const last = this.talk.messages.findLast((m) => m.mine && !m.gone && m.text);
      if (last) this.edit(last);
    } else return;
    e.preventDefault();
  }

  #suggest() {
    this.options = this.option = undefined;
    if (!this.talk.room) return;
    const start = /(?:^|\s)@([\p{L}\p{N}. -]{0,20})$/u.exec(this.text.value.slice(0, this.text.selectionStart));
    const room = this.ui.session.rooms.at(this.talk.jid);
    if (!start || !room) return;
    this.options = [...room.people.values()].filter((p) => p.nick !== room.nick && p.nick.toLowerCase().startsWith(start[1].toLowerCase())).slice(0, 5);
    this.option = 0;
  }

  mention(nick) {
    const at = this.text.selectionStart;
    const before = this.text.value.slice(0, at).replace(/@[^@]*$/, `@${nick} `);
    this.text.value = before + this.text.value.slice(at);
    this.text.focus();
    this.text.setSelectionRange(before.length, before.length);
    this.typed();
  }

  insert(text) {
    this.text.setRangeText(text, this.text.selectionStart, this.text.selectionEnd, 'end');
    this.text.focus();
    this.typed();
  }

  answer(m) { this.edits = undefined; this.reply = m; this.show(); this.focus(); }
  edit(m) {
    this.reply = undefined;
    this.edits = m;
    this.text.value = m.text;
    this.show();
    this.focus();
  }
  cancel() {
    if (this.edits) this.text.value = this.talk.draft;
    this.reply = this.edits = this.options = undefined;
    this.show();
  }

  attach(files) {
    const { upload } = this.ui.session.services;
    const all = this.files.get(this.talk) ?? [];
    for (const f of files) all.push({ file: f, preview: visible.test(f.type) && URL.createObjectURL(f), problem: f.size > upload.max ? tr`exceeds the size limit of ${size(upload.max)}` : '' });
    this.files.set(this.talk, all);
    this.show();
    this.focus();
  }
  detach(n) { this.#release(this.files.get(this.talk).splice(n, 1)); this.show(); }
  #release(files = []) { for (const { preview } of files) if (preview) URL.revokeObjectURL(preview); }

  send() {
    const { session } = this.ui;
    const text = this.text.value.trim();
    const { talk, reply, edits } = this;
    const files = (this.files.get(talk) ?? []).filter((f) => !f.problem);
    if (!text && !files.length) return;
    clearTimeout(this.timer);
    talk.wrote = false; // the message says so
    if (edits) { if (text !== edits.text) session.talks.say(talk, { text, replaces: edits.origin || edits.id }); } else {
      const what = text && { text, reply: reply && { id: (talk.room && reply.sid) || reply.origin || reply.id, to: reply.from ?? session.me, text: summary(reply) } };
      files.forEach((f, n) => session.uploads.add(talk, f.file, (n === files.length - 1 && what) || undefined)); // words about files follow them
      if (what && !files.length) session.talks.say(talk, what);
      session.talks.draft(talk, '');
    }
    this.#release(this.files.get(talk));
    this.files.delete(talk);
    this.reply = this.edits = undefined;
    this.text.value = talk.draft;
    talk.fresh = undefined;
    this.show();
    $('.stream').scrollTop = 0;
    this.ui.spoke();
  }

  show() {
    const { session } = this.ui;
    const files = this.files.get(this.talk) ?? [];
    $('.send').disabled = !this.text.value.trim() && !files.some((f) => !f.problem);
    const about = this.reply ?? this.edits;
    const author = (m) => (m.mine ? tr`yourself` : this.talk.room ? resource(m.from) : session.name(this.talk.jid));
    const remove = (what, n) => h('button.tool', { type: 'button', 'data-do': n === undefined ? 'cancel' : 'detach', 'data-n': n, 'aria-label': what, title: what }, icon('close'));
    fill($('.with'), [
      about && h('li', { 'data-key': 'about' }, icon(this.edits ? 'pen' : 'reply'), h('span.clip', null, this.edits ? tr`Editing your message` : tr`Reply to ${author(about)}: ${summary(about)}`), remove(this.edits ? tr`Cancel editing` : tr`Cancel reply`)),
      ...files.map((f, n) => h('li', { class: f.problem ? 'bad' : '' }, f.problem ? icon('bad') : f.preview ? h('img', { src: f.preview, alt: '' }) : icon('report'), h('span.clip', null, f.file.name, ' ', h('small', null, f.problem || size(f.file.size))), remove(tr`Remove ${f.file.name}`, n))),
    ]);
    $('.with').hidden = !about && !files.length;
    const picker = $('.picker');
    picker.hidden = !this.options?.length;
    fill(picker, (this.options ?? []).map((p, n) => {
      const state = (p.jid && session.people.state(p.jid)) || states.free;
      return h('li', { role: 'option', 'aria-selected': String(n === this.option), 'data-do': 'mention', 'data-nick': p.nick }, face(p.jid || p.nick, p.nick, { classes: 'small', state }), h('span', null, p.nick), h('span', null, state.word));
    }));
  }

  emojis() {
    const el = $('.emojis');
    el.hidden = !el.hidden;
    $('.emoji').setAttribute('aria-expanded', String(!el.hidden));
    if (!el.hidden) { fill(el, emojis.map((e) => h('button.tool', { type: 'button', 'data-do': 'emoji', 'data-with': e, 'aria-label': e }, e))); el.firstElementChild.focus(); }
  }
}
