// The occupants of a large room, which broadcasts only its moderators. They are read on demand with disco#items and XEP-0059.

import { bare, resource } from './message.js';
import { stageIn } from './muji.ts';
import { tr } from './texts.js';
import { child, children, ns, textOf, xml } from './xml.js';

/** @typedef {{nick: string, jid: string, role?: string, affiliation?: string, show?: string, occupant?: string, call?: 'preparing' | 'ready', device?: string}} Occupant device is a full JID. */

const pageSize = 50, largestPage = 200, suggestions = 20;

/** @type {(nick: string, el: Element) => Occupant} Reads a presence, a message or a list item. */
export const readOccupant = (nick, el) => {
  const item = child(child(el, 'x', ns.mucUser), 'item');
  return {
    nick, jid: bare(item?.getAttribute('jid')), role: item?.getAttribute('role'), affiliation: item?.getAttribute('affiliation'),
    show: textOf(el, 'show'), occupant: child(el, 'occupant-id', ns.occupant)?.getAttribute('id'),
    call: stageIn(el), device: item?.getAttribute('jid'),
  };
};

export class OccupantList {
  /** @type {Occupant[]} the pages read so far */ items = [];
  /** @type {Map<string, Occupant>} by nickname: those, the results of find(), and recent authors */ known = new Map();
  /** @type {number | undefined} */ count;
  /** @type {string | undefined} where the next page begins */ next;
  failed = false;
  #request = 0;
  /** @type {string | undefined} */ #prefix;

  /**
   * @param {any} session
   * @param {string} jid of the room
   */
  constructor(session, jid) {
    this.session = session;
    this.jid = jid;
  }

  /** @type {(after: string | undefined, max: number) => Promise<{items: Occupant[], next?: string}>} */
  #read = async (after, max) => {
    const request = xml`<set xmlns='${ns.rsm}'><max>${String(max)}</max>${after && xml`<after>${after}</after>`}</set>`;
    const query = child(await this.session.stream.get(xml`<query xmlns='${ns.items}'>${request}</query>`, this.jid), 'query');
    const items = children(query, 'item').map((el) => readOccupant(resource(el.getAttribute('jid')), el)), set = child(query, 'set', ns.rsm);
    for (const item of children(query, 'item').filter((el) => bare(el.getAttribute('jid')) === this.jid)) {
      item.setAttribute('from', item.getAttribute('jid')); // an item marks an external user as presence does
      this.session.people.noteOccupant(item);
    }
    for (const p of items) this.session.rooms.at(this.jid)?.accounts?.learn(p);
    this.count = Number(textOf(set, 'count'));
    return { items, next: Number(child(set, 'first')?.getAttribute('index')) + items.length < this.count ? textOf(set, 'last') : undefined };
  };

  /** @type {(after?: string, max?: number) => Promise<void>} Appends a page, or without `after` starts again. */
  load = async (after, max = pageSize) => {
    const request = ++this.#request, page = await this.#read(after, max).catch(() => undefined);
    if (request !== this.#request) return;
    this.failed = !page;
    if (page) {
      if (!after) { this.items = []; this.known.clear(); this.#prefix = undefined; }
      this.items = [...this.items, ...page.items];
      this.next = page.next;
      for (const p of page.items) this.known.set(p.nick, p);
    }
    this.session.changed();
  };

  async loadAll() {
    await this.load(undefined, largestPage);
    while (this.next && !this.failed) await this.load(this.next, largestPage);
    if (this.failed) throw new Error(tr`Could not load the occupants.`);
  }

  /** @type {(prefix: string | undefined) => Promise<boolean>} Learns the nicknames with a prefix; false if there is nothing new. */
  find = async (prefix) => {
    if (prefix === this.#prefix) return false;
    this.#prefix = prefix;
    if (prefix === undefined || prefix.split(' ').length > 2) return false; // the sentence continues after a name
    const page = await this.#read(prefix.normalize('NFKC').toLowerCase(), suggestions).catch(() => undefined);
    for (const p of page?.items ?? []) this.known.set(p.nick, p);
    return !!page;
  };

  /** @type {(message: Element) => void} */
  noteAuthor = (message) => {
    const p = readOccupant(resource(message.getAttribute('from')), message);
    this.session.rooms.at(this.jid)?.accounts?.learn(p);
    if (p.nick && p.occupant !== this.known.get(p.nick)?.occupant) this.known.set(p.nick, p);
  };
}
