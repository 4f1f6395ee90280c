// The open conversation's messages. Only a window of a few screens is in the document. It moves as the user scrolls,
// and never spans a gap in the timeline: reaching a gap loads it.

import { readOccupant } from './occupant-list.js';
import { $, clock, day, dayOf, face, fill, h, iso, part } from './dom.js';
import { resource } from './message.js';
import { choose, isPending, messageState, messageView } from './message-view.js';
import { tongue, tr } from './texts.js';

/** @import { Conversation } from './conversation.js' */
/** @import { Message, Section } from './timeline.js' */

/** @typedef {{key: string, pending: boolean, messages: Message[]}} Turn Consecutive messages of one author. */
/** @typedef {'older' | 'newer'} Direction */

const turnLength = 5 * 60_000; // ms between two messages of a turn
const minRowHeight = 38; // px
const screens = 4; // in the window: the visible one, a reserve on each side, and one to move by
const screensAtEnd = 2.5; // while it follows the newest message
const trimStep = 8; // messages that then leave it together: each removal moves and repaints all other rows
const scrolledUp = 100; // px above the end at which the newest message counts as out of view

export class MessageList {
  /** @type {HTMLElement} it is reversed, so scrollTop is 0 at the end and negative above */
  #scroller = $('.stream');
  /** @type {HTMLElement} */
  #list = $('.words');
  /** @type {Message | undefined} the window's first message; undefined while it follows the newest */
  #first;
  /** @type {Map<Message, string>} the rendered messages and the keys of their turns */
  #rendered = new Map();
  /** @type {WeakSet<Message>} */
  #announced = new WeakSet();
  #silent = true;
  #jumping = false;
  #unmute = 0;
  #turns = 0;
  #navigations = 0;
  #perScreen = 20;

  /** @param {{session: any}} ui */
  constructor(ui) {
    this.ui = ui;
    this.#scroller.addEventListener('scroll', () => this.#scrolled(), { passive: true });
    this.#scroller.addEventListener('keydown', (e) => this.#key(e));
    new ResizeObserver(([{ contentRect }]) => {
      this.#perScreen = Math.max(10, Math.ceil(contentRect.height / minRowHeight));
      ui.session?.changed();
    }).observe(this.#scroller);
  }

  /** @returns {Conversation | null | undefined} */
  get #talk() { return this.ui.session?.open; }

  /**
   * Returns to the newest message. Call it also when another conversation is opened.
   * @param {boolean} jumping a jump follows, so the newest messages stay unread
   */
  toEnd(jumping = false) {
    const { session } = this.ui;
    this.#navigations++;
    this.#first = undefined;
    this.#silent = true;
    this.#scroller.scrollTop = 0;
    session.up = this.#jumping = jumping;
    if (this.#talk) session.talks.count(this.#talk);
    session.changed();
  }

  /**
   * Scrolls to a message, however old it is.
   * @param {string} id
   */
  async jump(id) {
    const talk = this.#talk, { session } = this.ui, navigation = ++this.#navigations;
    if (!talk) return;
    const m = await talk.history.locate(id);
    if (navigation !== this.#navigations || talk !== this.#talk) return;
    this.#jumping = false;
    if (!m) throw talk.history.error ?? new Error(tr`This message is no longer in the message history.`);
    const { messages } = talk.timeline.sections.find((s) => s.messages.includes(m)) ?? talk.timeline.newest;
    const focused = this.#scroller.contains(document.activeElement);
    talk.found = m.key;
    this.#first = messages[Math.max(0, messages.indexOf(m) - this.#perScreen * screens / 2)];
    this.render();
    this.#element(m.key)?.scrollIntoView({ block: 'center' });
    if (focused) this.#select(this.#element(m.key));
    this.#scrolled();
    session.changed();
  }

  /**
   * Moves the window by one screen, or loads the gap at its edge.
   * @param {Direction} direction
   */
  extend(direction) {
    const talk = this.#talk;
    if (!talk) return;
    const { section, from, to } = this.#window(talk);
    const cursor = section[direction];
    if (direction === 'older' ? from > 0 : to < section.messages.length) {
      const step = direction === 'older' ? -this.#perScreen : Math.min(this.#perScreen, section.messages.length - to);
      this.#first = section.messages[Math.max(0, from + step)];
    } else if (talk.history.loading) return;
    else if (cursor) talk.history.fill(cursor);
    else talk.history.catchUp();
    this.ui.session.changed();
  }

  render() {
    const talk = this.#talk, { session } = this.ui;
    if (!talk) return;
    const { section, from, to } = this.#window(talk);
    const messages = section.messages.slice(from, to);
    const anchor = this.#first && this.#visible()[0];
    const top = anchor?.getBoundingClientRect().top ?? 0;
    const focus = this.#list.contains(document.activeElement) ? document.activeElement : null;
    this.#announce(messages);
    const { rows, turns } = this.#rows(talk, messages);
    const behind = session.stream.online && !talk.history.current && !!talk.history.error;
    fill(this.#list, [
      from > 0 || section.older ? this.#edge(talk, 'older') : !messages.length && !behind && this.#empty(talk),
      rows,
      (to < section.messages.length || section.newer || behind) && this.#edge(talk, 'newer'),
    ]);
    const newest = talk.timeline.newest === section && section.messages.findLast((m) => m.mine && !m.gone);
    const lists = this.#list.querySelectorAll(':scope > .turn > ul');
    turns.forEach((turn, n) => fill(lists[n], turn.messages.map((m) => (
      part(m.key, [tongue(), m.time, messageState(session, talk, m, m === newest)], () => messageView(session, talk, m, m === newest))))));
    const moved = anchor && (this.#element(anchor.dataset.key)?.getBoundingClientRect().top ?? top) - top;
    if (moved) this.#scroller.scrollTop += moved;
    if (focus && document.activeElement === document.body) {
      (this.#element(focus.closest('.msg')?.getAttribute('data-key')) ?? this.#scroller).focus({ preventScroll: true });
    }
    requestAnimationFrame(() => this.#scrolled());
  }

  /**
   * @param {Conversation} talk
   * @returns {{section: Section, from: number, to: number}}
   */
  #window({ timeline }) {
    const size = this.#perScreen * screens;
    for (const first of this.#first ? [this.#first, ...this.#rendered.keys()] : []) { // the first may have been removed
      for (const section of timeline.sections) {
        const at = section.messages.indexOf(first), to = Math.min(at + size, section.messages.length);
        if (at >= 0) return { section, from: Math.max(0, to - size), to };
      }
    }
    const to = timeline.newest.messages.length, from = Math.max(0, to - Math.ceil(this.#perScreen * screensAtEnd));
    return { section: timeline.newest, from: from - from % trimStep, to };
  }

  #scrolled() {
    const talk = this.#talk, { session } = this.ui;
    const { scrollTop, scrollHeight, clientHeight } = this.#scroller;
    if (!talk || !clientHeight || this.#jumping) return;
    const { section, from, to } = this.#window(talk);
    const { messages } = section;
    if (to && !(this.#rendered.has(messages[from]) && this.#rendered.has(messages[to - 1]))) return; // a render is due, and checks again
    const up = -scrollTop > scrolledUp || to < messages.length || section !== talk.timeline.newest;
    this.#first = up ? messages[from] : undefined;
    if (up !== session.up) {
      session.up = up;
      session.talks.count(talk);
      session.changed();
    }
    const loadable = session.stream.online && !talk.history.error && !talk.history.loading;
    if (scrollHeight + scrollTop < 2 * clientHeight && (from > 0 || (section.older && loadable))) this.extend('older');
    else if (-scrollTop < clientHeight && (to < messages.length || (section.newer && loadable))) this.extend('newer');
  }

  /**
   * Lets screen readers announce new messages, but not history that enters the window.
   * @param {Message[]} messages
   */
  #announce(messages) {
    const added = messages.filter((m) => !this.#rendered.has(m));
    const history = this.#silent || added.some((m) => !m.live || this.#announced.has(m));
    this.#silent = false;
    if (!added.length) return;
    for (const m of added) this.#announced.add(m);
    clearTimeout(this.#unmute);
    const unmute = () => this.#scroller.removeAttribute('aria-live');
    if (!history) { unmute(); return; }
    this.#scroller.setAttribute('aria-live', 'off');
    this.#unmute = setTimeout(unmute, 500);
  }

  /**
   * Returns the dates, the unread divider and the empty turns.
   * @param {Conversation} talk
   * @param {Message[]} messages
   */
  #rows(talk, messages) {
    /** @type {(() => unknown)[]} */
    const rows = [];
    /** @type {Turn[]} */
    const turns = [];
    const keys = new Set(), dates = messages.map((m) => dayOf(m.time));
    messages.forEach((m, n) => {
      const previous = messages[n - 1], date = dates[n], pending = isPending(this.ui.session, m);
      const newDay = dates[n - 1] !== date, divider = m === talk.fresh?.first;
      if (newDay) {
        const key = keys.has(date) ? `day ${m.key}` : `day ${date}`; // timestamps need not ascend
        keys.add(date);
        rows.push(() => part(key, day(m.time), () => h('li.date', null, h('time', { datetime: iso(m.time).slice(0, 10) }, day(m.time)))));
      }
      if (divider) rows.push(() => h('li.since', { 'data-key': 'since' }, h('span', null, tr`New since ${clock(m.time)}`)));
      if (newDay || divider || talk.author(previous) !== talk.author(m) || m.time - previous.time > turnLength || pending !== turns.at(-1)?.pending) {
        const turn = { key: '', pending, messages: [] };
        turns.push(turn);
        rows.push(() => this.#turn(talk, turn));
      }
      turns.at(-1)?.messages.push(m);
    });
    // A turn keeps its element while any of its messages stays, and with it focus, selection and playing media.
    for (const turn of turns) {
      turn.key = turn.messages.map((m) => this.#rendered.get(m)).find((key) => key && !keys.has(key)) ?? `turn ${++this.#turns}`;
      keys.add(turn.key);
    }
    this.#rendered = new Map(turns.flatMap((turn) => turn.messages.map((m) => [m, turn.key])));
    return { rows: rows.map((row) => row()), turns };
  }

  /**
   * @param {Conversation} talk
   * @param {Turn} turn
   */
  #turn(talk, { key, pending, messages: [m] }) {
    const { session } = this.ui, { rooms, people } = session;
    const nick = resource(m.from);
    const name = m.mine ? tr`You` : talk.room ? people.occupantName(m.from, m) : session.name(talk.jid);
    const faced = talk.room && !m.mine;
    const room = rooms.at(talk.jid), author = room?.list && name === nick && m.el && readOccupant(nick, m.el).jid;
    const who = faced && (author || room?.people.get(name)?.jid || people.called(name) || name);
    const picture = faced && people.picture(who);
    const shown = (/** @type {string} */ text) => (m.bot ? text.replace(/ \[bot\]$/, '') : text); // the label replaces the nickname's suffix
    const classes = [m.mine && 'mine', pending && 'wait', faced && 'faced'].filter(Boolean).join(' ');
    return part(key, [name, who, picture, classes, m.bot], () => h('li.turn', { class: classes },
      faced && face(who, shown(nick), /** @type {object} */ ({ picture })),
      h('h3', { class: faced || m.bot ? '' : 'sr' }, shown(name), m.bot && [' ', h('small.bot', null, tr`Bot`)]), h('ul', null)));
  }

  /**
   * @param {Conversation} talk
   * @param {Direction} direction
   */
  #edge({ history }, direction) {
    const label = history.loading ? tr`Loading messages …` : direction === 'older' ? tr`Load older messages` : tr`Load newer messages`;
    return part(direction, [label, history.error?.message], () => h('li.date', null,
      h('button.button.quiet.small', { 'data-do': direction, 'aria-live': 'off' }, label),
      history.error && h('p', null, tr`Messages could not be loaded: ${history.error.message}`)));
  }

  /** @param {Conversation} talk */
  #empty(talk) {
    const { session } = this.ui;
    if (talk.timeline.ranges.complete) {
      const text = talk.room ? tr`No messages yet.` : tr`This is the beginning of your conversation with ${session.name(talk.jid)}.`;
      return h('li.date', { 'data-key': 'none' }, text);
    }
    return (talk.history.loading > 0 || !session.ready) && ['w80', 'w60', 'w40', 'w70'].map((width, n) => h('li.turn',
      { 'data-key': `blank ${n}`, class: n === 2 ? 'mine' : '', 'aria-hidden': 'true' },
      h('ul', null, h('li.msg', null, h('span.say.blank', { class: width })))));
  }

  /** @returns {HTMLElement[]} */
  #elements() { return [.../** @type {NodeListOf<HTMLElement>} */ (this.#list.querySelectorAll('.msg[data-key]'))]; }

  /** @param {string | null | undefined} key */
  #element(key) { return this.#elements().find((el) => el.dataset.key === key); }

  #visible() {
    const view = this.#scroller.getBoundingClientRect();
    return this.#elements().filter((el) => {
      const { top, bottom } = el.getBoundingClientRect();
      return bottom > view.top && top < view.bottom;
    });
  }

  /** @param {HTMLElement | undefined} el */
  #select(el) {
    if (!el) return;
    choose(el.dataset.key ?? '');
    el.focus({ preventScroll: true });
    el.scrollIntoView({ block: 'nearest' });
    this.ui.session.changed();
  }

  /** @param {KeyboardEvent} e */
  #key(e) {
    const target = /** @type {HTMLElement} */ (e.target);
    const step = { ArrowUp: -1, ArrowDown: 1, PageUp: -10, PageDown: 10, End: Infinity }[e.key];
    if (!step || e.defaultPrevented || e.altKey || e.ctrlKey || e.metaKey || e.shiftKey || target.matches('audio, video')) return;
    e.preventDefault();
    if (e.key === 'End') this.toEnd(); else this.#scrolled();
    this.render(); // keys can repeat faster than the window follows
    const all = this.#elements(), at = all.findIndex((el) => el.contains(target));
    if (at >= 0 || e.key === 'End') { this.#select(all[Math.max(0, Math.min(all.length - 1, at + step))]); return; }
    const visible = this.#visible();
    this.#select(visible.find((el) => el.dataset.key === this.#talk?.found) ?? visible.at(-1));
  }
}
