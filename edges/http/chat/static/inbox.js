// Reads the server's conversation list (XEP-0430), with unread counts and pending invitations.

import { forwardedResult } from './archive.js';
import { child, children, ns, textOf, xml } from './xml.js';

/** @typedef {{room: string, by: string, sid?: string, reason?: string, password?: string}} Invitation */
/**
 * @typedef {object} Entry
 * @property {string} jid
 * @property {boolean} room
 * @property {{id: string, read?: string, unread: number, mentioned: boolean, mentions: number, more: boolean}} counts
 * @property {{sid: string, time?: number, el: Element}} [last]
 * @property {Invitation[]} invitations
 */

const nsInbox = 'urn:xmpp:inbox:1';
const recent = 100; // conversations that are listed even if they are read

/** @type {(el: Element | null, name: string) => string} */
const attribute = (el, name) => el?.getAttribute(name) ?? '';

export class Inbox {
  /** @type {Map<string, Entry[]>} by query ID */
  #queries = new Map();
  /** @type {{jid: string, until: number}[]} the user's JIDs before renames, oldest first; '' for the time of the JID's previous holder */
  formerJIDs = [];

  /** @param {any} session */
  constructor(session) { this.session = session; }

  /**
   * @param {Element} el
   * @returns {boolean} whether the stanza is an entry of the list
   */
  took(el) {
    const entry = child(el, 'entry', nsInbox);
    if (!entry || (el.getAttribute('from') ?? this.session.me) !== this.session.me) return false;
    const details = child(entry, 'details', ns.inboxDetails);
    this.#queries.get(attribute(details, 'queryid'))?.push({
      jid: attribute(entry, 'jid'),
      room: attribute(details, 'type') === 'groupchat',
      counts: {
        id: attribute(entry, 'id'), read: attribute(details, 'read'), unread: Number(attribute(entry, 'unread')) || 0,
        mentioned: Number(attribute(details, 'mentions')) > 0, mentions: Number(attribute(details, 'mentions')) || 0, more: attribute(details, 'more') === 'true',
      },
      last: forwardedResult(child(el, 'result', ns.mam)),
      invitations: children(entry, 'invitation', ns.inboxDetails).map((i) => ({
        room: attribute(i, 'room'), by: attribute(i, 'from').split('/')[0], sid: attribute(i, 'id'),
        reason: attribute(i, 'reason'), password: attribute(i, 'password') || undefined,
      })),
    });
    return true;
  }

  /** Call it before room messages are loaded, since their mentions depend on it. */
  async loadFormerJIDs() {
    const answer = await this.session.stream.get(xml`<former-jids xmlns='${ns.inboxDetails}'/>`);
    this.formerJIDs = children(child(answer, 'former-jids', ns.inboxDetails), 'item')
      .map((el) => ({ jid: attribute(el, 'jid'), until: Date.parse(attribute(el, 'until')) }));
  }

  /** @returns {Promise<Entry[]>} the recent conversations, and all that are unread */
  async list() {
    /** @type {Entry[]} */
    const entries = [];
    let after = '';
    do after = await this.#page(entries, after); while (after); // the cursor keeps the order of the first page
    return entries;
  }

  /**
   * @param {Entry[]} entries receives the page
   * @param {string} after
   * @returns {Promise<string>} the cursor of the next page
   */
  async #page(entries, after) {
    const { stream } = this.session;
    const id = stream.id();
    const set = xml`<set xmlns='${ns.rsm}'><max>${recent}</max>${after && xml`<after>${after}</after>`}</set>`;
    const query = xml`<inbox xmlns='${nsInbox}' unread-only='${String(!!after && entries.length >= recent)}'>${set}</inbox>`;
    this.#queries.set(id, entries);
    try {
      return textOf(child(child(await stream.request('get', query, undefined, undefined, id), 'fin', nsInbox), 'set', ns.rsm), 'last');
    } finally {
      this.#queries.delete(id);
    }
  }
}
