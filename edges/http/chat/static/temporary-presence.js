// The presence of displayed users who are not contacts. The server decides whose is visible.

import { readReport } from './absence.ts';
import { isAlias, isExternal } from './names.js';
import { child, ns, xml } from './xml.js';

const node = 'http://webex.com/connect/temp-presence';
const serverLimit = 200;
const gatherTime = 250; // ms for which changes are combined while the user types or scrolls

export class TemporaryPresence {
  /** @type {Map<string, import('./absence.ts').Report & {available: boolean}>} */
  known = new Map();
  /** @type {Record<string, string[]>} in order of priority */
  #views = { list: [], search: [] };
  /** @type {string[]} */
  #subscribed = [];
  #scheduled = false;

  /** @param {any} session */
  constructor(session) { this.session = session; }

  /**
   * @param {'list' | 'search'} view
   * @param {string[]} jids the users that the view displays now
   */
  watch(view, jids) {
    this.#views[view] = jids;
    if (this.#scheduled) return;
    this.#scheduled = true;
    setTimeout(() => this.#subscribe(), gatherTime);
  }

  /** A new session has no subscriptions. */
  reset() {
    this.#subscribed = [];
    this.known.clear();
  }

  #subscribe() {
    this.#scheduled = false;
    const { people, stream } = this.session;
    const wanted = [...new Set(Object.values(this.#views).flat())]
      .filter((jid) => !isExternal(jid) && !isAlias(jid) && !people.subscribed(jid)).slice(0, serverLimit).sort();
    if (!stream.online || wanted.join() === this.#subscribed.join()) return;
    this.#subscribed = wanted;
    for (const jid of this.known.keys()) if (!wanted.includes(jid)) this.known.delete(jid);
    stream.set(xml`<watch xmlns='${ns.chat}'>${wanted.map((jid) => xml`<item jid='${jid}'/>`)}</watch>`).catch(() => {}); // then no presence is shown
  }

  /**
   * @param {string} from
   * @param {Element | null} items of a PEP event
   */
  take(from, items) {
    const presence = items?.getAttribute('node') === node && child(child(items, 'item'), 'presence');
    if (!presence || !this.#subscribed.includes(from)) return;
    this.known.set(from, { ...readReport(presence), available: !presence.hasAttribute('type') });
    this.session.people.changed();
  }
}
