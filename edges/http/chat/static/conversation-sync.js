// Applies the server's conversation list to the page's conversations, and retries until that succeeds.

import { tick } from './conversation.js';
import { MissedEvents } from './missed-events.ts';
import { keepTrying } from './retry.ts';

/** @import { Summary } from './conversation.js' */
/** @import { Conversations } from './conversations.js' */
/** @import { Entry } from './inbox.js' */

const refreshDelay = 1000; // ms in which reasons to read the list again are combined
const retryDelay = 5000;

/** @type {(error: any) => boolean} Whether a server permanently refuses a kind of request. */
export const unsupported = (error) => error.type !== 'wait'
  && ['service-unavailable', 'feature-not-implemented', 'forbidden', 'not-allowed'].includes(error.condition);

export class ConversationSync {
  /** Whether the list has been read at least once. */
  loaded = false;
  /** Whether the last attempt failed. */
  failed = false;
  /** @type {Map<string, Summary>} */
  #summaries = new Map();
  /** @type {Summary | undefined} for chats that the list omits */
  #nothingUnread;
  /** @type {string[]} */
  #mentioning = [];
  #requested = 0;
  #running = 0;
  #scheduled = false;
  #interrupted = 0;
  /** When the list was last found to need reading, and when the last one that arrived was requested. */
  #outdated = 0;
  #listed = 0;

  /** @param {Conversations} talks */
  constructor(talks) {
    this.talks = talks;
    this.session = talks.session;
    this.missed = new MissedEvents(this.session);
  }

  /**
   * @param {string} jid
   * @param {boolean} room
   * @returns {Summary | undefined} undefined if the page must count, as for a room on another server
   */
  summary(jid, room) { return this.#summaries.get(jid) ?? (room ? undefined : this.#nothingUnread); }

  /** Returns the rooms in which an unread message mentions the user. */
  mentioningRooms() { return this.#mentioning; }

  /**
   * Reads the list again if a correction, retraction or read marker may have changed a count that comes from it.
   * @param {{estimated: boolean}} [talk]
   */
  outdated(talk) { if (talk?.estimated || this.#running) this.schedule(); }

  /** Reads the list again if it precedes an interruption, in which the event of a rename may have been lost. */
  suspectRename() { if (this.#requested < this.#interrupted) this.schedule(); }

  interrupt() {
    this.#interrupted = tick();
    this.missed.interrupt(this.talks.markers.stored);
  }

  /** Reads the list after a resumption, unless the page has missed nothing. */
  async resumed() {
    const interrupted = this.#interrupted;
    const invited = this.session.rooms.invitations.size > 0; // another device's answer need not change a marker
    const newest = this.#listed > this.#outdated && !invited ? await this.missed.check() : undefined;
    if (interrupted !== this.#interrupted) return; // the next connection checks again

    if (newest !== undefined) { this.missed.complete(newest); return; }
    await keepTrying(this.session.stream, () => this.session.loadMarkers()); // the list omits the rooms of other servers
    await this.refresh();
  }

  /** Makes up for a refresh that became due while the page was offline. */
  reschedule() { if (!this.#running && this.#listed < this.#outdated) this.schedule(); }

  schedule(delay = refreshDelay) {
    this.#outdated = tick();
    if (this.#scheduled) return;
    this.#scheduled = true;
    setTimeout(() => {
      this.#scheduled = false;
      if (this.#listed > this.#outdated) return;
      if (this.#running) this.schedule(); // a slow answer must not be superseded forever
      else if (this.session.stream.online) this.refresh();
    }, delay);
  }

  async refresh() {
    const { session, talks } = this;
    this.#outdated = tick();
    const requested = this.#requested = tick();
    const offered = [...session.rooms.invitations.values()];
    this.#running++;
    try {
      /** @type {Entry[]} */
      const entries = await session.inbox.list();
      if (requested !== this.#requested) return;
      this.#summaries.clear();
      this.#nothingUnread = { requested, unread: 0 };
      for (const entry of entries) this.#take(entry, requested);
      this.#mentioning = entries.filter((e) => e.room && e.counts.mentioned).map((e) => e.jid);
      session.rooms.listedInvitations(entries.flatMap((e) => e.invitations), offered);
      if (requested > this.#interrupted) {
        this.#listed = requested;
        this.missed.complete(entries.find((e) => !e.room)?.counts.id ?? '');
      }
      Object.assign(this, { loaded: true, failed: false });
      for (const talk of talks.all.values()) {
        talk.summary = this.summary(talk.jid, talk.room);
        talks.count(talk);
      }
    } catch (error) {
      if (error instanceof TypeError) reportError(error);
      if (requested !== this.#requested) return;
      this.failed = session.stream.online;
      this.schedule(retryDelay);
    } finally {
      this.#running--;
    }
    session.changed();
  }

  /**
   * @param {Entry} entry
   * @param {number} requested
   */
  #take({ jid: listed, room, counts, last }, requested) {
    const { talks } = this;
    const parsed = last && talks.parse(last.el, last);
    const jid = parsed?.jid ?? listed; // private room messages that are not marked as such are listed under the room
    if (!counts.unread && (!last || jid !== listed)) return;
    if (!room && !jid.includes('/') && this.session.rooms.has(jid)) return; // it must not replace the room's own entry
    this.#summaries.set(jid, { ...counts, requested, preview: parsed?.m });
    if (!room) talks.get(jid); // rooms are listed once they are joined
  }
}
