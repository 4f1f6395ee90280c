// Synchronizes how far each conversation is read with the user's other devices (XEP-0490) and with the sender (XEP-0333).

import { isAlias } from './names.js';
import { ns, xml } from './xml.js';

/** @import { Conversation } from './conversation.js' */
/** @import { Message } from './timeline.js' */

const publishDelay = 700; // ms in which markers are combined, since the server stores each
const scrollingDelay = 3000; // the same while unread messages remain: the user's other pages then count them again

export class ReadMarkers {
  /** @type {Map<string, string>} the archive ID that the server has for each JID */
  stored = new Map();
  /** @type {Set<Conversation>} markers that the server has not confirmed */
  #unconfirmed = new Set();
  /** @type {Set<Conversation>} */
  #due = new Set();
  /** The shortest delay after which they are sent. */
  #delay = Infinity;
  /** @type {Set<Conversation>} those with arriving messages */
  #followed = new Set();

  /** @param {any} session */
  constructor(session) { this.session = session; }

  /**
   * Takes a marker from the server.
   * @param {string} jid
   * @param {string} sid
   * @param {Conversation} [talk]
   */
  receive(jid, sid, talk) {
    if (this.stored.get(jid) === sid) return;
    this.stored.set(jid, sid);
    if (!talk) return;
    if ((talk.timeline.position(sid) ?? Infinity) < (talk.timeline.position(talk.seen) ?? -1)) {
      if (!this.#unconfirmed.has(talk)) this.publish(talk); // a slower device has moved it back
      return;
    }
    this.#unconfirmed.delete(talk);
    this.#due.delete(talk);
    talk.seen = sid;
  }

  /** @param {Conversation} talk */
  publish(talk) {
    this.#schedule(talk.unread ? scrollingDelay : publishDelay);
    this.#due.add(talk);
    this.#unconfirmed.add(talk);
  }

  /**
   * Takes a live message at the end of the conversation that the user is reading. The next marker covers it if it was shown.
   * @param {Conversation} talk
   * @param {Message} m
   */
  follow(talk, m) {
    talk.arriving = { first: m, ...talk.arriving, last: m };
    this.#followed.add(talk);
    this.#schedule(publishDelay);
  }

  /** @param {number} delay */
  #schedule(delay) {
    if (delay < this.#delay) setTimeout(() => this.flush(), delay);
    this.#delay = Math.min(this.#delay, delay);
  }

  /** Repeats the markers that were lost with the connection. */
  resend() { for (const talk of this.#unconfirmed) this.publish(talk); }

  flush() {
    const { session } = this;
    for (const talk of this.#followed) {
      if (talk.settle()) this.publish(talk);
      if (talk.unread) session.changed();
    }
    this.#followed.clear();

    for (const talk of this.#due) {
      const last = talk.room ? undefined : this.#reportable(talk);
      const marker = markerOf(talk.room ? talk.jid : session.me, talk.seen);
      if (!isAlias(talk.jid) && last?.markable && last.id && session.settings.receipts) {
        const displayed = xml`<displayed xmlns='${ns.markers}' id='${last.id}'/>`;
        session.stream.send(xml`<message type='chat' to='${talk.jid}'>${displayed}${marker}<store xmlns='${ns.hints}'/></message>`);
      } else session.publish(ns.displayed, talk.jid, marker).catch(() => {}); // it stays unconfirmed
    }
    this.#due.clear();
    this.#delay = Infinity;
  }

  /**
   * The message to report to its sender. A displayed marker covers all earlier messages, so it stops before an encrypted
   * one until another client has reported or answered that.
   * @param {Conversation} talk
   */
  #reportable({ timeline, messages, seen, jid }) {
    const last = timeline.find(seen), read = last ? messages.slice(0, messages.lastIndexOf(last) + 1) : [];
    const covered = read.findLastIndex((m) => (m.mine ? m.notice === 'encrypted' : timeline.reported(m)));
    const encrypted = read.findIndex((m, n) => n > covered && m.notice === 'encrypted');
    if (encrypted < 0) return last;

    const published = timeline.position(this.stored.get(jid) ?? '') ?? -1;
    return read.slice(covered + 1, encrypted).findLast((m) => !m.mine && (timeline.position(m.key) ?? -1) > published);
  }

  /**
   * Removes an invitation from all devices. Any newer marker for the room does that, so an existing one is repeated.
   * @param {{room: string, sid?: string}} invitation
   */
  async dismiss({ room, sid }) {
    const read = this.stored.get(room);
    if (sid) await this.session.publish(ns.displayed, room, read ? markerOf(room, read) : markerOf(this.session.me, sid));
  }
}

/** @type {(by: string, sid: string) => unknown} */
const markerOf = (by, sid) => xml`<displayed xmlns='${ns.displayed}'><stanza-id xmlns='${ns.sid}' by='${by}' id='${sid}'/></displayed>`;
