// Synchronizes how far each conversation is read with the user's other devices (XEP-0490) and with the sender (XEP-0333).

import { isAlias } from './names.js';
import { ns, xml } from './xml.js';

/** @import { Conversation } from './conversation.js' */

const publishDelay = 700; // ms in which markers are combined, since the server stores each

export class ReadMarkers {
  /** @type {Map<string, string>} the archive ID that the server has for each JID */
  stored = new Map();
  /** @type {Set<Conversation>} markers that the server has not confirmed */
  #unconfirmed = new Set();
  /** @type {Set<Conversation>} */
  #due = new Set();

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
    if (!this.#due.size) setTimeout(() => this.flush(), publishDelay);
    this.#due.add(talk);
    this.#unconfirmed.add(talk);
  }

  /** Repeats the markers that were lost with the connection. */
  resend() { for (const talk of this.#unconfirmed) this.publish(talk); }

  flush() {
    const { session } = this;
    for (const talk of this.#due) {
      const last = talk.find(talk.seen);
      const marker = markerOf(talk.room ? talk.jid : session.me, talk.seen);
      if (!talk.room && !isAlias(talk.jid) && last?.markable && last.id && session.settings.receipts) {
        const displayed = xml`<displayed xmlns='${ns.markers}' id='${last.id}'/>`;
        session.stream.send(xml`<message type='chat' to='${talk.jid}'>${displayed}${marker}<store xmlns='${ns.hints}'/></message>`);
      } else session.publish(ns.displayed, talk.jid, marker).catch(() => {}); // it stays unconfirmed
    }
    this.#due.clear();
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
