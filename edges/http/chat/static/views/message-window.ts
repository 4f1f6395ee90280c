// The part of a conversation that is in the document: a window of a few screens. It moves as the user scrolls,
// and never spans a gap in the timeline: reaching a gap loads it.

import { signal } from '@preact/signals';
import { tr } from '../texts.ts';
import type { Message, Section } from '../timeline.js';
import { openConversation } from './router.ts';
import { session } from './session.ts';
import type { Conversation, Session } from '../model.d.ts';

export type Direction = 'older' | 'newer';

const minRowHeight = 38; // px
const screens = 4; // in the window: the visible one, a reserve on each side, and one to move by
const screensAtEnd = 2.5; // while it follows the newest message
const trimStep = 8; // messages that then leave it together: each removal moves and repaints all other rows
const scrolledUp = 100; // px above the end at which the newest message counts as out of view
const rounding = 2; // px by which positions may be off
const buttonsHeight = 40; // px that ReadingButtons cover while the newest message is out of view
const unreadMargin = 48; // px that show the context above the unread divider

/** The message whose actions, or quick reactions, are shown. */
export const selection = signal<{ key: string, reacting?: boolean }>();

export function select(key: string | undefined): void {
  if (key !== selection.value?.key || selection.value?.reacting) selection.value = key ? { key } : undefined;
}

const perScreen = signal(20);

export function setViewHeight(height: number): void { perScreen.value = Math.max(10, Math.ceil(height / minRowHeight)); }

const windows = new WeakMap<Conversation, MessageWindow>();

export class MessageWindow {
  /** It exists while the conversation is open. It is reversed, so scrollTop is 0 at the end and negative above. */
  scroller: HTMLElement | null = null;
  /** Counts the user's moves to another place in the conversation. */
  navigations = 0;
  /** Whether unread messages are above the screen. The read marker does not pass them. */
  readonly skipped = signal(false);
  /** The window's first message; undefined while it follows the newest. */
  #first?: Message;
  #rendered: Message[] = [];
  #jumping = false;
  /** Whether the move to the read marker waits for the unread count. */
  #opening = false;
  /** Whether the user has only scrolled since the first unread message was on the screen, or below it. */
  #inOrder = false;
  #afterRender: (() => void)[] = [];
  readonly #revision = signal(0);

  constructor(readonly s: Session, readonly talk: Conversation) {}

  /** The window, as indexes into a section of the timeline. */
  range(): { section: Section, from: number, to: number } {
    void this.#revision.value;
    const { timeline } = this.talk, size = perScreen.value * screens;
    for (const first of this.#first ? [this.#first, ...this.#rendered] : []) { // the first may have been removed
      for (const section of timeline.sections) {
        const at = section.messages.indexOf(first), to = Math.min(at + size, section.messages.length);
        if (at >= 0) return { section, from: Math.max(0, to - size), to };
      }
    }
    const to = timeline.newest.messages.length, from = Math.max(0, to - Math.ceil(perScreen.value * screensAtEnd));
    return { section: timeline.newest, from: from - from % trimStep, to };
  }

  /** Call this before rendering messages, and its result afterwards. The first visible message stays in place. */
  anchor(messages: Message[]): () => void {
    const anchor = this.#first && this.#visible()[0], top = anchor?.getBoundingClientRect().top ?? 0;
    return () => {
      this.#rendered = messages;
      const moved = anchor && (this.element(anchor.dataset.key)?.getBoundingClientRect().top ?? top) - top;
      if (moved && this.scroller) this.scroller.scrollTop += moved;
      for (const run of this.#afterRender.splice(0)) run();
      if (this.talk.arriving) queueMicrotask(() => this.scrolled()); // before further messages make another render due
      else requestAnimationFrame(() => this.scrolled());
    };
  }

  #render(then?: () => void) {
    if (then) this.#afterRender.push(then);
    this.#revision.value++;
  }

  /** Opens the conversation at its read marker. With `jumping`, a jump to another message follows instead. */
  open(jumping: boolean): void {
    this.skipped.value = false;
    this.toEnd();
    this.#jumping = jumping;
    this.#opening = !jumping;
    this.s.up = jumping;
    this.#finishOpening();
  }

  #finishOpening() {
    const { s, talk } = this;
    if (!this.#opening || !s.talks.ready || !talk.history.current) return;

    this.#opening = false;
    if (talk.unread) this.toUnread().catch(() => {}); // the messages stay unread, and a button repeats the move
  }

  #navigate() {
    this.#opening = this.#jumping = this.#inOrder = false;
    return ++this.navigations;
  }

  /** Returns to the newest message. */
  toEnd(): void {
    const { s } = this;
    this.#navigate();
    this.#first = undefined;
    this.#afterRender = [];
    if (this.scroller) this.scroller.scrollTop = 0;
    s.up = false;
    s.talks.count(this.talk);
    this.#render();
    s.changed();
  }

  /** Scrolls to a message, however old it is. */
  async jump(id: string): Promise<void> {
    const { s, talk } = this, navigation = this.#navigate();
    this.#jumping = true;
    const m = await talk.history.locate(id);
    if (navigation !== this.navigations || talk !== s.open) return;
    this.#jumping = false;
    s.changed();
    if (!m) throw talk.history.error ?? new Error(tr`This message is no longer in the message history.`);
    const focused = this.scroller?.contains(document.activeElement);
    talk.found = m.key;
    this.#moveTo(m, () => {
      this.element(m.key)?.scrollIntoView({ block: 'center' });
      if (focused) this.#select(this.element(m.key));
    });
  }

  /** Scrolls to the first unread message, and puts the divider before it. */
  async toUnread(): Promise<void> {
    const { s, talk } = this, navigation = this.#navigate();
    const m = talk.firstUnread ?? await talk.loadFirstUnread();
    if (!m || navigation !== this.navigations || talk !== s.open) return;

    talk.fresh = m;
    this.#moveTo(m, () => {
      const { scroller } = this, divider = scroller?.querySelector('.since');
      if (scroller && divider) scroller.scrollTop += divider.getBoundingClientRect().top - scroller.getBoundingClientRect().top - unreadMargin;
    });
  }

  /** Renders the window around a message. Nothing counts as read until `scroll` has run. */
  #moveTo(m: Message, scroll: () => void) {
    const { timeline } = this.talk, { messages } = timeline.sections.find((section) => section.messages.includes(m)) ?? timeline.newest;
    this.#first = messages[Math.max(0, messages.indexOf(m) - Math.floor(perScreen.value * (screens - 1) / 2))];
    this.#jumping = true;
    this.#render(() => {
      scroll();
      this.#jumping = this.#inOrder = false;
      this.scrolled();
    });
  }

  /** Moves the window by one screen, or loads the gap at its edge. */
  extend(direction: Direction): void {
    const { history } = this.talk, { section, from, to } = this.range(), cursor = section[direction];
    if (direction === 'older' ? from > 0 : to < section.messages.length) {
      const step = direction === 'older' ? -perScreen.value : Math.min(perScreen.value, section.messages.length - to);
      this.#first = section.messages[Math.max(0, from + step)];
    } else if (history.loading) return;
    else if (cursor) void history.fill(cursor);
    else void history.catchUp();
    this.#render();
  }

  /** Follows the scroll position: records what is in view, and extends the window near its edges. */
  scrolled(): void {
    const { s, talk, scroller } = this;
    if (!scroller?.clientHeight || talk !== s.open) return;

    this.#finishOpening();
    if (this.#jumping) return;

    const { scrollTop, scrollHeight, clientHeight } = scroller, { section, from, to } = this.range(), { messages } = section;
    if (to && !(this.#rendered.includes(messages[from]) && this.#rendered.includes(messages[to - 1]))) return; // a render is due, and checks again
    const up = -scrollTop > (talk.unread ? rounding : scrolledUp) || to < messages.length || section !== talk.timeline.newest;
    if (this.#first && !talk.find(this.#first.key)) this.#inOrder = false; // the timeline was replaced, and the window has lost its place
    this.#first = up ? messages[from] : undefined;
    if (up !== s.up) {
      s.up = up;
      s.changed();
    }
    if (up) this.#opening = false;
    this.#follow(scroller, up);
    this.#read(scroller, up);

    const loadable = s.stream.online && !talk.history.error && !talk.history.loading;
    if (scrollHeight + scrollTop < 2 * clientHeight && (from > 0 || (section.older && loadable))) this.extend('older');
    else if (-scrollTop < clientHeight && (to < messages.length || (section.newer && loadable))) this.extend('newer');
  }

  /** Records which arriving messages are shown. A burst that pushes its own beginning off the screen stays unread. */
  #follow(scroller: HTMLElement, up: boolean) {
    const { s, talk } = this, { arriving } = talk;
    if (!arriving) return;

    if (this.#above(scroller, arriving.first)) {
      talk.arriving = undefined;
      s.talks.count(talk);
      s.changed();
    } else if (!up && s.watching()) arriving.shown = this.#lastOnScreen(scroller, up);
  }

  /** Advances the read marker over the messages on the screen. */
  #read(scroller: HTMLElement, up: boolean) {
    const { s, talk } = this, unread = talk.unread > 0 && s.talks.ready;
    const inOrder = this.#inOrder || (unread && !this.#above(scroller, talk.firstUnread));
    this.#inOrder = inOrder && up; // at the end, new messages scroll by without the user
    if (!talk.history.loading) this.skipped.value = unread && !inOrder;
    if (!unread || !inOrder || !s.watching()) return;

    const reaches = (m?: Message) => !talk.firstUnread || this.#position(m) >= this.#position(talk.firstUnread);
    if (!reaches(this.#rendered.at(-1))) return;

    const last = this.#lastOnScreen(scroller, up);
    if (last && reaches(last)) s.talks.look(talk, last);
  }

  /** The last message whose end is on the screen. */
  #lastOnScreen(scroller: HTMLElement, up: boolean) {
    const bottom = scroller.getBoundingClientRect().bottom + (up ? -buttonsHeight : rounding);
    return this.talk.find(this.#elements().findLast((el) => el.getBoundingClientRect().bottom <= bottom)?.dataset.key ?? '');
  }

  /** Whether a message is above the screen, as one that is not loaded may be. */
  #above(scroller: HTMLElement, m?: Message) {
    const el = m && this.#rendered.includes(m) && this.element(m.key);
    if (el) return el.getBoundingClientRect().bottom <= scroller.getBoundingClientRect().top;
    return this.#position(m) <= this.#position(this.#rendered[0]);
  }

  #position(m?: Message) { return this.talk.timeline.position(m?.key ?? '') ?? -1; }

  /** Selects the message `step` rows from the focused one, or a visible one if none has the focus. Infinity is the newest. */
  step(from: Element, step: number): void {
    if (step === Infinity) this.toEnd(); else this.scrolled(); // keys can repeat faster than scroll events
    this.#render(() => {
      const all = this.#elements(), at = all.findIndex((el) => el.contains(from));
      if (at >= 0 || step === Infinity) { this.#select(all[Math.max(0, Math.min(all.length - 1, at + step))]); return; }
      const visible = this.#visible();
      this.#select(visible.find((el) => el.dataset.key === this.talk.found) ?? visible.at(-1));
    });
  }

  focus(): void { this.scroller?.focus(); }

  element(key: string | null | undefined): HTMLElement | undefined { return this.#elements().findLast((el) => el.dataset.key === key); }

  #elements() { return [...this.scroller?.querySelectorAll<HTMLElement>('.msg[data-key]') ?? []]; }

  #visible() {
    const view = this.scroller?.getBoundingClientRect();
    return this.#elements().filter((el) => {
      const { top, bottom } = el.getBoundingClientRect();
      return view && bottom > view.top && top < view.bottom;
    });
  }

  #select(el: HTMLElement | undefined) {
    if (!el) return;
    select(el.dataset.key);
    el.focus({ preventScroll: true });
    el.scrollIntoView({ block: 'nearest' });
  }
}

export function windowOf(s: Session, talk: Conversation): MessageWindow {
  const view = windows.get(talk) ?? new MessageWindow(s, talk);
  windows.set(talk, view);
  return view;
}

/** Opens a conversation at the message with an archive ID. */
export async function showMessage(jid: string, id: string): Promise<void> {
  const s = session();
  if (s.open?.jid !== jid) openConversation(jid, { jumping: true });
  if (s.open) await windowOf(s, s.open).jump(id);
}
