// What the user is writing in one conversation: the draft or an edit, the message it replies to, and attachments.
// It is sent only to that conversation.

import { signal } from '@preact/signals';
import { visible } from './files.js';
import { toStyling } from './formatting.js';
import { outgoing } from './outgoing.ts';
import type { Message } from './timeline.js';
import type { Conversation, Session } from './model.d.ts';

export interface Attachment { file: File, preview?: string, tooLarge: boolean }

const typingPause = 4000; // ms without input after which the user no longer counts as typing

const compositions = new WeakMap<Conversation, Composition>();

export class Composition {
  readonly reply = signal<Message>();
  /** The draft is kept during an edit. */
  readonly edit = signal<{ message: Message, text: string }>();
  readonly attachments = signal<Attachment[]>([]);
  /** Whether the next message asks for acknowledgement. The room itself asks again for a correction. */
  readonly asks = signal(false);
  /** Counts the changes of the draft, which the store owns. */
  readonly #revision = signal(0);
  #typingTimer = 0;

  constructor(readonly s: Session, readonly talk: Conversation) {}

  get text(): string {
    void this.#revision.value;
    return this.edit.value?.text ?? this.talk.draft;
  }

  get sendable(): boolean { return !!this.text.trim() || (!this.edit.value && !this.asks.value && this.attachments.value.some((a) => !a.tooLarge)); }

  /** Takes the text of the message field. */
  type(text: string): void {
    const { s: { talks }, talk, edit } = this;
    if (edit.value) {
      edit.value = { ...edit.value, text };
      talks.unfinished.hold({ id: this.#editID, to: talk.jid, room: talk.room, text });
    } else this.#setDraft(text);
    talks.writing(talk, !!text.trim());
    clearTimeout(this.#typingTimer);
    this.#typingTimer = setTimeout(() => talks.writing(talk, false), typingPause);
  }

  get #editID() { return `edit ${this.talk.jid}`; }

  #setDraft(text: string) {
    this.s.talks.draft(this.talk, text);
    this.#revision.value++;
  }

  startReply(message: Message): void {
    this.cancel();
    this.reply.value = message;
  }

  startEdit(message: Message): void {
    this.cancel();
    this.edit.value = { message, text: (message.text ?? '').replace(/\r\n?/g, '\n') }; // as a textarea returns it
  }

  /** Ends a reply or an edit. */
  cancel(): void {
    this.reply.value = this.edit.value = undefined;
    this.s.talks.unfinished.release(this.#editID);
  }

  attach(files: Iterable<File>): void {
    const max = this.s.services.upload?.max ?? 0;
    const added = [...files].map((file) => ({ file, preview: visible.test(file.type) ? URL.createObjectURL(file) : undefined, tooLarge: file.size > max }));
    this.attachments.value = [...this.attachments.value, ...added];
  }

  detach(attachment: Attachment): void {
    if (attachment.preview) URL.revokeObjectURL(attachment.preview);
    this.attachments.value = this.attachments.value.filter((other) => other !== attachment);
  }

  /** confirmed: the user has agreed to mention a large group. */
  send(confirmed = false): void {
    if (!this.sendable) return;
    const { s, talk, reply: { value: reply }, edit: { value: edit } } = this;
    const text = toStyling(this.text.replace(/^[ \n]+/, '').trimEnd()); // a leading tab is an empty table cell
    const message = text ? outgoing(s, talk, text, { repliesTo: reply, original: edit?.message, asks: !edit && this.asks.value, confirmed }) : undefined;
    clearTimeout(this.#typingTimer);
    talk.wrote = false; // the message carries the chat state
    talk.fresh = undefined;
    this.cancel();
    if (edit) {
      if (text !== edit.message.text) s.talks.say(talk, { ...message, replaces: edit.message.origin || edit.message.id });
      return;
    }
    this.asks.value = false;
    this.#markAnswered(reply);
    const files = this.attachments.value.filter((a) => !a.tooLarge);
    const fileReply = message ? undefined : outgoing(s, talk, '', { repliesTo: reply }).reply;
    files.forEach(({ file }, n) => {
      const caption = n === files.length - 1 ? message : undefined; // it follows the last file
      s.uploads.add(talk, file, caption, undefined, n === 0 ? fileReply : undefined);
    });
    if (message && !files.length) s.talks.say(talk, message);
    this.#setDraft('');
    s.talks.unfinished.dismiss(talk.jid);
    for (const attachment of this.attachments.value) this.detach(attachment);
  }

  /** An answer reads a one-to-one chat, and a room up to the mention that it replies to or directly follows. */
  #markAnswered(reply?: Message) {
    const { s, talk } = this, answered = reply ?? talk.messages.findLast((m) => !m.mine && !m.gone);
    if (!talk.unread) return;

    if (!talk.room) s.talks.markRead(talk).catch(() => {}); // it stays unread
    else if (answered?.mentions) s.talks.readThrough(talk, answered);
  }
}

export function compositionOf(s: Session, talk: Conversation): Composition {
  const composition = compositions.get(talk) ?? new Composition(s, talk);
  compositions.set(talk, composition);
  return composition;
}

/** Follows renamed chat partners, all at once, because two users may have swapped JIDs. The store moves the drafts. */
export function moveCompositions(s: Session, moves: Map<Conversation, Conversation>): void {
  const moved = [...moves].map(([from, to]) => {
    const old = compositionOf(s, from), content = { to, reply: old.reply.value, edit: old.edit.value, attachments: old.attachments.value };
    old.cancel();
    old.attachments.value = [];
    return content;
  });
  for (const { to, reply, edit, attachments } of moved) {
    const composition = compositionOf(s, to);
    if (reply || edit) [composition.reply.value, composition.edit.value] = [reply, edit];
    composition.attachments.value = [...composition.attachments.value, ...attachments];
  }
}
