// The cursor, focus and undo history of a conversation's message field.

import { signal } from '@preact/signals';
import { compositionOf, type Composition } from '../composition.ts';
import type { Edit, Field } from '../formatting.js';
import type { Conversation, Session } from '../model.d.ts';

const maxUndoLines = 200; // an insertion that can be undone costs a layout for each line

const fields = new WeakMap<Conversation, MessageField>();

export class MessageField implements Field {
  /** Where the cursor was last seen, and whether typing put it there. */
  readonly cursor = signal({ at: 0, typed: false });
  /** It exists while the conversation is open. */
  #element: HTMLTextAreaElement | null = null;
  #focusRequest?: [number, number];
  #selectionAtBlur?: [number, number];

  constructor(readonly composition: Composition) {}

  get value(): string { return this.composition.text; }
  get selectionStart(): number { return this.#element?.selectionStart ?? this.value.length; }
  get selectionEnd(): number { return this.#element?.selectionEnd ?? this.value.length; }
  get focused(): boolean { return !!this.#element && document.activeElement === this.#element; }

  mount(element: HTMLTextAreaElement | null): void {
    const request = this.#focusRequest;
    this.#element = element;
    this.#focusRequest = this.#selectionAtBlur = undefined;
    this.cursor.value = { at: this.selectionStart, typed: false };
    if (element && request) this.focus(...request);
  }

  /** Places the cursor, by default at the end. A field that is not rendered yet gets the focus when it is. */
  focus(start = this.value.length, end = start): void {
    const el = this.#element;
    if (!el) { this.#focusRequest = [start, end]; return; }
    if (el.value !== this.value) el.value = this.value;
    el.blur(); // a field that had the focus before a dialog lacks the cursor in some browsers, and takes no keys
    el.focus();
    el.setSelectionRange(start, end);
    this.#selectionAtBlur = undefined;
    this.stopSuggesting();
  }

  blurred(): void { this.#selectionAtBlur = [this.selectionStart, this.selectionEnd]; }

  /** Returns to the field after a dialog, which resets its selection. */
  resume(): void { if (this.#selectionAtBlur) this.focus(...this.#selectionAtBlur); }

  typed(): void {
    if (this.#element) this.composition.type(this.#element.value);
    this.cursor.value = { at: this.selectionStart, typed: true };
  }

  /** Call this when the cursor may have moved. Open suggestions follow it. */
  moved(suggesting: boolean): void {
    if (this.selectionStart !== this.cursor.value.at) this.cursor.value = { at: this.selectionStart, typed: suggesting };
  }

  stopSuggesting(): void { this.cursor.value = { at: this.selectionStart, typed: false }; }

  /** Applies an edit of formatting.js. Only execCommand keeps the browser's undo history. */
  apply({ from, to, text, select }: Edit): void {
    const el = this.#element;
    if (!el) { this.composition.type(this.value.slice(0, from) + text + this.value.slice(to)); return; }
    if (this.focused) el.setSelectionRange(from, to); else this.focus(from, to);
    const undoable = this.focused && text.split('\n').length <= maxUndoLines;
    if (!undoable || !document.execCommand(text || from === to ? 'insertText' : 'delete', false, text)) el.setRangeText(text, from, to, 'end');
    if (select) el.setSelectionRange(from + select[0], from + select[1]);
    this.typed();
  }

  insert(text: string): void { this.apply({ from: this.selectionStart, to: this.selectionEnd, text }); }
}

export function fieldOf(s: Session, talk: Conversation): MessageField {
  const field = fields.get(talk) ?? new MessageField(compositionOf(s, talk));
  fields.set(talk, field);
  return field;
}
