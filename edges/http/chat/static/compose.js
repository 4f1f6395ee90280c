// Where people write: drafts, replies, corrections, mentions, emoji, files to send.

import { $, fill, h, icon, put, size } from './dom.js';
import { pickEmoji } from './emoji-picker.js';
import { visible } from './files.js';
import { continueList, inCodeBlock, linkText, toStyling } from './formatting.js';
import { summary } from './list.js';
import { MentionPicker } from './mention-picker.js';
import { findMentions, mentionElements, roomMembers } from './mentions.js';
import { authorName } from './message-view.js';
import { permitted } from './owner.js';
import { pastedText } from './paste.js';
import { tr } from './texts.js';
import { formatOfShortcut, formats, linkDialog, showToolbar } from './toolbar.js';

const maxUndoLines = 200; // an insertion that can be undone costs a layout for each line
const membersAge = 60_000; // ms after which the mention picker reads the room's members again
const pause = 4000; // without a key, after which one is not writing any more

export class Composer {
  constructor(ui) {
    this.ui = ui;
    this.text = $('#text');
    this.picker = new MentionPicker();
    this.files = new Map(); // conversation → files to go with the next message
    this.text.addEventListener('input', () => { if (!this.applying) this.typed(); });
    this.text.addEventListener('keydown', (e) => this.key(e));
    this.text.addEventListener('paste', (e) => this.#paste(e));
    this.text.addEventListener('blur', () => { this.selection = [this.text.selectionStart, this.text.selectionEnd]; });
    this.text.addEventListener('beforeinput', (e) => {
      const edit = e.inputType === 'insertLineBreak' && e.cancelable && continueList(this.text);
      if (edit) { e.preventDefault(); this.#apply(edit); }
    });
    for (const type of ['click', 'keyup']) this.text.addEventListener(type, () => { if (this.picker.selected) this.#suggest(); }); // the cursor may have moved
    $('.box').addEventListener('mousedown', (e) => { if (e.target.closest('button, .picker')) e.preventDefault(); }); // a phone's keyboard stays open
  }

  get talk() { return this.ui.session.open; }
  get room() { return this.ui.session.rooms.at(this.talk?.jid); }

  /** Places the cursor, by default at the end. A field that had the focus before a dialog lacks the cursor in some browsers, and takes no keys. */
  focus(start = this.text.value.length, end = start) {
    this.text.blur();
    this.text.focus();
    this.text.setSelectionRange(start, end);
    this.selection = undefined;
  }

  /** Turns to the conversation that was opened. */
  turn() {
    this.reply = this.edits = undefined;
    this.picker.close();
    if (!this.talk) return;
    this.text.value = this.talk.draft;
    this.show();
  }

  /** Keeps what is being written when chat partners are renamed. moves maps old conversations to new ones; open(talk) displays one. */
  follow(moves, open) {
    const { files, reply, edits, text: { value, selectionStart, selectionEnd } } = this;
    this.files = new Map();
    for (const [talk, attached] of files) {
      const to = moves.get(talk) ?? talk;
      this.files.set(to, [...this.files.get(to) ?? [], ...attached]);
    }
    if (!this.talk) return;
    if (moves.has(this.talk)) open(moves.get(this.talk));
    Object.assign(this, { reply, edits });
    this.text.value = edits ? value : this.talk.draft;
    if (this.text.value === value) this.text.setSelectionRange(selectionStart, selectionEnd);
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
  }

  key(e) {
    if (e.isComposing) return;
    const option = this.picker.selected, format = formatOfShortcut(e), plain = !e.shiftKey && !e.altKey && !e.ctrlKey && !e.metaKey;
    if (format) {
      this.format(format);
    } else if (option && plain && ['ArrowDown', 'ArrowUp'].includes(e.key)) {
      this.picker.move(e.key === 'ArrowDown' ? 1 : -1);
      this.show();
    } else if (option && plain && ['Enter', 'Tab'].includes(e.key)) {
      this.mention(option.name);
    } else if (option && e.key === 'Escape') {
      this.picker.close();
      this.show();
    } else if (e.key === 'Enter' && (e.ctrlKey || e.metaKey || (plain && !matchMedia('(pointer: coarse)').matches && !inCodeBlock(this.text)))) {
      this.send(); // a touch keyboard has no Shift+Enter, so its Enter starts a new line
    } else if (e.key === 'Tab' && e.shiftKey && !$('.with button')) {
      $('.stream').focus();
    } else if (e.key === 'Escape' && (this.reply || this.edits)) {
      this.cancel();
    } else if (e.key === 'ArrowUp' && !this.text.value && !e.altKey) {
      const last = this.talk.messages.findLast((m) => m.mine && !m.gone && !m.notice && m.text);
      if (last) this.edit(last);
    } else return;
    e.preventDefault();
  }

  #suggest() {
    const { room, picker, ui: { session } } = this;
    picker.update(session, room, this.text.value.slice(0, this.text.selectionStart));
    this.show();
    room?.list?.find(picker.query).then((found) => { if (found && this.ui.session && picker.query !== undefined) this.#suggest(); });
    if (picker.query === undefined || Date.now() - room.membersRead < membersAge || !session.stream.online) return;
    room.membersRead = Date.now();
    session.rooms.loadMembers(room).then(() => { if (this.ui.session && picker.query !== undefined) this.#suggest(); });
  }

  mention(name) {
    const to = this.text.selectionStart;
    this.#apply({ from: this.text.value.lastIndexOf('@', to - 1), to, text: `@${name} ` });
    this.picker.close();
    this.show();
  }

  insert(text) { this.#apply({ from: this.text.selectionStart, to: this.text.selectionEnd, text }); }

  /** Returns to the field after a dialog, which resets its selection. */
  resume() { if (this.selection) this.focus(...this.selection); }

  /** Applies an edit of formatting.js. Only execCommand keeps the browser's undo history. */
  #apply({ from, to, text, select }) {
    if (document.activeElement === this.text) this.text.setSelectionRange(from, to); else this.focus(from, to);
    this.applying = true;
    const undoable = document.activeElement === this.text && text.split('\n').length <= maxUndoLines;
    if (!undoable || !document.execCommand(text || from === to ? 'insertText' : 'delete', false, text)) this.text.setRangeText(text, from, to, 'end');
    this.applying = false;
    if (select) this.text.setSelectionRange(from + select[0], from + select[1]);
    this.typed();
  }

  format(name) {
    const { edit } = formats[name];
    if (edit) { this.#apply(edit(this.text)); return; }
    linkDialog(this.text.value.slice(this.text.selectionStart, this.text.selectionEnd).replaceAll('\n', ' '));
  }

  link(label, url) { this.insert(linkText(label, (/^(?:[a-z]+:\/\/|[^/]+@)/i.test(url) ? url : `https://${url}`).replaceAll(' ', '%20'))); }

  #paste(e) {
    const data = e.clipboardData, plain = data.getData('text/plain');
    const text = pastedText({ plain, html: data.getData('text/html'), fileNames: [...data.files].map((f) => f.name) });
    if (!text && data.files.length && this.ui.session.services.upload) this.attach(data.files);
    else if (text && text !== plain && !inCodeBlock(this.text)) {
      const { value, selectionStart, selectionEnd } = this.text; // blocks need lines of their own
      const before = /^(?:```|> |• |\d+\. )/.test(text) && (value[selectionStart - 1] ?? '\n') !== '\n';
      this.insert(`${before ? '\n' : ''}${text}${text.endsWith('```') && value[selectionEnd] !== '\n' ? '\n' : ''}`);
    } else return;
    e.preventDefault();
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
    this.reply = this.edits = undefined;
    this.picker.close();
    this.text.focus();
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
  detach(n) { this.#release(this.files.get(this.talk).splice(n, 1)); this.show(); this.text.focus(); }
  #release(files = []) { for (const { preview } of files) if (preview) URL.revokeObjectURL(preview); }

  send() {
    const { session } = this.ui;
    const text = toStyling(this.text.value.replace(/^[ \n]+/, '').trimEnd()); // a leading tab is an empty table cell
    const { talk, room, reply, edits } = this;
    const extra = room && mentionElements(text, roomMembers(session, room), permitted(room, 'mentionAll'));
    const files = (this.files.get(talk) ?? []).filter((f) => !f.problem);
    if (!text && !files.length) return;
    clearTimeout(this.timer);
    talk.wrote = false; // the message says so
    if (edits) { if (text !== edits.text) session.talks.say(talk, { text, extra, replaces: edits.origin || edits.id }); } else {
      const what = text && { text, extra, reply: reply && { id: (talk.room && reply.sid) || reply.origin || reply.id, to: reply.from ?? session.me, text: summary(reply) } };
      files.forEach((f, n) => session.uploads.add(talk, f.file, (n === files.length - 1 && what) || undefined)); // words about files follow them
      if (what && !files.length) session.talks.say(talk, what);
      session.talks.draft(talk, '');
    }
    this.#release(this.files.get(talk));
    this.files.delete(talk);
    this.reply = this.edits = undefined;
    this.text.value = talk.draft;
    this.picker.close();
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
    const author = (m) => (m.mine ? tr`yourself` : authorName(session, this.talk, m));
    const remove = (what, n) => h('button.tool', { type: 'button', 'data-do': n === undefined ? 'cancel' : 'detach', 'data-n': n, 'aria-label': what, title: what }, icon('close'));
    fill($('.with'), [
      about && h('li', { 'data-key': 'about' }, icon(this.edits ? 'pen' : 'reply'), h('span.clip', null, this.edits ? tr`Editing your message` : tr`Reply to ${author(about)}: ${summary(about)}`), remove(this.edits ? tr`Cancel editing` : tr`Cancel reply`)),
      ...files.map((f, n) => h('li', { class: f.problem ? 'bad' : '' }, f.problem ? icon('bad') : f.preview ? h('img', { src: f.preview, alt: '' }) : icon('report'), h('span.clip', null, f.file.name, ' ', h('small', null, f.problem || size(f.file.size))), remove(tr`Remove ${f.file.name}`, n))),
    ]);
    $('.with').hidden = !about && !files.length;
    const { room, text } = this;
    const denied = room?.here && !permitted(room, 'mentionAll') && /@(?:all|here)/i.test(text.value) && findMentions(text.value, []).length > 0;
    const hint = denied ? tr`You cannot use @all or @here in this room. They will notify nobody.` : inCodeBlock(text) ? tr`In a code block, Enter starts a new line and Ctrl+Enter sends.` : '';
    put($('.compose-hint'), { textContent: hint });
    this.picker.show(session);
    showToolbar();
  }

  emojis() { return pickEmoji(this.ui.session, (emoji) => { this.resume(); this.insert(emoji); }); }
}
