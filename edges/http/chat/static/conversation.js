// A one-to-one chat or a MUC room: its timeline, and its unread count.
//
// The count comes from the timeline if that is loaded back to the read point. Otherwise it is the server's count
// (the summary) plus the messages that followed it, minus those that have been read since.

import { History } from './history.js';
import { isRoomNotice } from './notices.js';
import { Timeline, authorOf, unsent } from './timeline.js';

/** @import { Query } from './history.js' */
/** @import { Message } from './timeline.js' */

/**
 * @typedef {object} Summary An entry of the server's conversation list.
 * @property {number} requested tick() when the list was requested
 * @property {number} unread
 * @property {boolean} [mentioned]
 * @property {number} [mentions]
 * @property {boolean} [more] the counts are lower bounds
 * @property {string} [id] the newest archive entry that the counts include
 * @property {string} [read] the newest message that is read
 * @property {Message} [preview]
 */

let ticks = 0;

/** Returns a number that orders the page's events, whatever the system clock does. */
export const tick = () => ++ticks;

/** @type {(m: Message) => boolean} The server counts the same messages. */
export const countable = (m) => !m.gone && !m.invites && !m.handled && !isRoomNotice(m);

/**
 * Whether a message stands for a read marker, because its client sends none. A tombstone does not reveal that.
 * @type {(m: Message & {tombstone?: boolean}) => boolean}
 */
const impliesRead = (m) => !!m.mine && !m.markable && !m.tombstone && !m.replaces && !m.invites;

const addedPeriod = 30 * 86_400_000; // ms of a room's history that are unread for a new member, as on the server
const maxUnreadPages = 50; // that are loaded to find the first unread message

export class Conversation {
  timeline = new Timeline();
  /** @type {Summary | undefined} */
  summary;
  /** The archive ID of the read marker (XEP-0490). */
  seen = '';
  /** The message ID in the user's latest displayed marker (XEP-0333) from another client. */
  displayed = '';
  /** Whether a room without a read marker counts its whole history as unread. */
  tracked = false;
  /** Whether the server bookmarked the room when the user became a member. */
  added = false;
  /** @type {Message | undefined} the oldest unread message, if no gap can hold an older one */
  firstUnread;
  /**
   * Live messages that scroll into view. Until settle(), they are neither counted as unread nor covered by the read marker.
   * @type {{first: Message, last: Message, shown?: Message} | undefined} shown: the last one that was on the screen
   */
  arriving;
  unread = 0;
  mentioned = false;
  /** How many unread messages mention the user. */
  mentions = 0;
  /** @type {Message[]} the unread messages that are loaded or previewed, newest first */
  unreadMessages = [];
  /** Whether unread is a lower bound. */
  more = false;
  /** Whether unread includes messages that are not loaded. */
  estimated = false;
  /** Whether the timeline reaches back to the read point. */
  exact = false;
  /** Whether unread follows the read marker without a new summary, although a gap holds unread messages. */
  discounted = false;
  /** @type {Message | undefined} the first message that was unread when it was opened */
  fresh;
  /** @type {string | undefined} the key of the message that a jump highlights */
  found;
  /** @type {number | undefined} when the user started it */
  since;
  draft = '';
  /** @type {boolean | undefined} whether the last chat state sent was composing */
  wrote;
  /** @type {Map<string, {name: string, until: number}>} by author */
  typing = new Map();
  /** @type {WeakMap<Message, number>} */
  #arrivals = new WeakMap();
  /** @type {Message[]} unread messages that have no archive ID, which the server cannot count */
  #unarchived = [];
  /** @type {Set<string>} read points that the archive no longer has */
  #expired = new Set();

  /**
   * @param {string} jid
   * @param {boolean} room
   * @param {Query} query
   * @param {() => void} loaded
   */
  constructor(jid, room, query, loaded) {
    this.jid = jid;
    this.room = room;
    this.history = new History(this.timeline, query, loaded);
  }

  /** Discards the messages that the archive has, so that they are loaded again. */
  unload() {
    const unarchived = this.messages.filter((m) => m.state === 'failed' || (!m.sid && (!m.mine || unsent(m))));
    this.timeline = new Timeline();
    this.history = new History(this.timeline, this.history.query, this.history.changed);
    this.summary &&= { ...this.summary, preview: undefined };
    this.fresh = this.found = this.firstUnread = this.arriving = this.since = undefined;
    for (const m of unarchived) this.timeline.add(m);
  }

  get messages() { return this.timeline.messages; }
  get time() { return this.latest?.time ?? this.since ?? 0; }

  /** The message to preview in the conversation list. */
  get latest() {
    const loaded = this.timeline.newest.messages.findLast((m) => !m.gone && !isRoomNotice(m));
    const preview = this.summary?.preview;
    if (loaded && (this.history.current || unsent(loaded) || this.#afterSummary(loaded))) return loaded;
    return (this.history.current && this.find(preview?.sid ?? '')) || preview || loaded;
  }

  /** @param {Message} m */
  author(m) { return authorOf(m); }

  /** @param {string} id */
  find(id) { return this.timeline.find(id); }

  /**
   * Records a live message, or the acknowledgement of an own one.
   * @param {Message} m
   */
  arrived(m) {
    this.#arrivals.set(m, tick());
    if (impliesRead(m)) this.#unarchived = [];
    else if (!m.mine && !m.sid) this.#unarchived.push(m);
  }

  /** Whether the counts or the preview would be different without the loaded history, because the summary is too old. */
  outgrewSummary() {
    if (!this.history.current) return false;
    const [summarized, loaded] = [false, true].map((current) => {
      this.history.current = current;
      this.count();
      const { unread, mentions, latest } = this;
      return [unread, mentions, latest?.sid, latest?.text, !!latest?.gone].join();
    });
    return summarized !== loaded;
  }

  /**
   * @param {Message} [upTo] by default the newest message
   * @returns {Message | undefined} the message that the read marker has moved to
   */
  markRead(upTo) {
    if (upTo && !this.firstUnread && this.#unloadedPoints().length) return undefined; // another device may have read further

    const end = upTo ? this.#position(upTo.key) : Infinity;
    const last = this.messages.findLast((m) => !m.mine && m.sid && this.#position(m.key) <= end);
    const moved = last?.sid && this.#position(last.sid) > this.#position(this.seen);
    if (moved) this.seen = last.sid ?? '';

    this.#unarchived = this.#unarchived.filter((m) => this.#position(m.key) > end);
    this.count();
    return moved ? last : undefined;
  }

  /** Reads the arriving messages that were shown, and counts the others. Returns whether the read marker has moved. */
  settle() {
    const shown = this.arriving?.shown;
    this.arriving = undefined;
    this.count();
    return !!shown && !!this.markRead(shown);
  }

  /**
   * Loads the surroundings of the read point, but not everything between it and the present.
   * @returns {Promise<Message | undefined>} the first unread message
   */
  async loadFirstUnread() {
    const { history, timeline } = this;
    for (let n = 0; n < maxUnreadPages && this.unread && !this.firstUnread; n++) {
      const [point] = this.#unloadedPoints(), gap = this.#gapAfterReadPoint();
      if (point) await history.around(point);
      else if (gap) await history.fill(gap);
      else break;
      if (history.error) throw history.error;

      if (point && timeline.position(point) === undefined) this.#expired.add(point);
      this.count();
    }
    return this.firstUnread;
  }

  #unloadedPoints() { return [this.summary?.read ?? '', this.seen].filter((id) => id && this.#position(id) < 0 && !this.#expired.has(id)); }

  #gapAfterReadPoint() {
    const section = this.#readSection();
    if (section) return section.newer;

    const allCounted = this.summary && !this.summary.more;
    const allUnread = this.#readPosition() < 0 && (this.seen || allCounted);
    return allUnread ? { after: '' } : this.timeline.newest.older;
  }

  #readPosition() {
    const { summary } = this;
    const points = [this.seen, this.arriving?.last.key, summary?.read, !summary?.unread && summary?.id, this.displayed && this.find(this.displayed)?.key];
    return Math.max(...points.map((id) => this.#position(id || '')));
  }

  /** The section in which the unread messages begin. */
  #readSection() {
    const read = this.#readPosition();
    return this.timeline.sections.findLast(({ older, messages: [first] }) => !older || (first && this.#position(first.key) <= read));
  }

  /**
   * Examines a read point that a gap separates from the newest messages.
   * @returns {{first?: Message, passed?: Message[]}} passed: the read messages that the summary counts, if all are loaded
   */
  #beforeGap() {
    const section = this.#readSection(), { summary } = this;
    if (!section?.newer || !section.messages.length || this.#unloadedPoints().length) return {};

    const read = this.#readPosition();
    const incoming = section.messages.filter((m) => m.sid && !m.mine && countable(m));
    const first = incoming.find((m) => this.#position(m.key) > read);

    const counted = this.#position(summary?.read ?? '');
    const loaded = summary?.read ? counted >= this.#position(section.messages[0].key) : !section.older;
    if (!summary || summary.more || !loaded) return { first };
    return { first, passed: incoming.filter((m) => this.#position(m.key) > counted && this.#position(m.key) <= read) };
  }

  count() {
    const { summary, timeline, history } = this;
    const orphan = summary?.preview?.replaces && summary.preview.sid; // the server has found no original for this correction
    if (orphan && this.#position(orphan) >= 0 && !this.find(orphan)) timeline.reveal(orphan);
    const read = this.#readPosition();
    const beforeJoining = this.room && !summary && !this.seen && !this.tracked;
    const oldest = this.added && !this.seen && !summary ? Date.now() - addedPeriod : -Infinity;
    /** @type {(within: (m: Message) => boolean) => {unread: Message[], found: boolean}} */
    const scan = (within) => {
      const { messages } = timeline.newest, unread = [];
      for (let i = messages.length - 1; i >= 0; i--) {
        const m = messages[i];
        if (unsent(m)) continue;
        if (!within(m)) break;
        if (this.#position(m.key) <= read || impliesRead(m) || m.time < oldest || (beforeJoining && !m.live)) return { unread, found: true };
        if (m.sid && !m.mine && countable(m)) unread.push(m);
      }
      return { unread, found: false };
    };
    let result = scan(() => history.current || !summary);
    const loaded = result.unread;
    this.exact = result.found;
    if (summary && !result.found) result = scan((m) => this.#afterSummary(m));
    const summaryRead = [summary?.id, summary?.preview?.sid].some((id) => id && (id === this.seen || read >= (timeline.position(id) ?? Infinity)));
    const base = result.found || summaryRead ? undefined : summary;
    const arrived = this.arriving ? this.#position(this.arriving.last.key) : -Infinity;
    const unread = result.unread.concat(this.#unarchived.filter((m) => !m.sid && !m.gone && !m.handled && this.#position(m.key) > arrived));
    const { first, passed } = result.found ? {} : this.#beforeGap();
    const listedMentions = base?.mentions ?? Number(!!base?.mentioned), passedMentions = passed?.filter((m) => m.mentions).length ?? 0;
    this.unread = unread.length + Math.max(0, (base?.unread ?? 0) - (passed?.length ?? 0));
    this.mentions = unread.filter((m) => m.mentions).length + Math.max(0, listedMentions - passedMentions);
    this.mentioned = this.mentions > 0;
    const previewed = base?.unread && base.preview && !base.preview.mine && !history.current ? [base.preview] : [];
    this.unreadMessages = [...new Set([...unread, ...base?.unread ? loaded : [], ...previewed])];
    this.more = summary ? !!base?.more : !result.found && !timeline.ranges.complete;
    this.estimated = !!base?.unread;
    this.discounted = !!passed && !!base && history.current;

    const allLoaded = history.current ? this.exact || timeline.ranges.complete : !this.estimated && !this.more;
    const oldestUnread = [(history.current ? loaded : result.unread).at(-1), unread.find((m) => !m.sid)].filter((m) => !!m);
    this.firstUnread = allLoaded ? oldestUnread.sort((a, b) => this.#position(a.key) - this.#position(b.key))[0] : first;
  }

  /** @param {string} id */
  #position(id) { return this.timeline.position(id) ?? -1; }

  /** @param {Message} m */
  #afterSummary(m) {
    const end = this.timeline.position(this.summary?.id ?? '');
    return end === undefined ? (this.#arrivals.get(m) ?? 0) > (this.summary?.requested ?? 0) : this.#position(m.key) > end;
  }
}
