// Display names of users who are not contacts, looked up by JID in batches. Their vCards may be private.

import { isAlias } from './names.js';
import { child, children, xml } from './xml.js';

const nsNames = 'urn:muster:names:0';
const serverLimit = 100; // JIDs in one request
const retryDelay = 30_000; // ms

export class NameLookup {
  /** @type {Set<string>} */
  #queued = new Set();
  /** @type {ReturnType<typeof setTimeout> | undefined} */
  #timer;

  /** @param {any} session */
  constructor(session) { this.session = session; }

  /**
   * Looks up a name unless it is known. During the login, it waits for the next flush.
   * @param {string} jid
   */
  request(jid) {
    const { people, domain, ready } = this.session;
    if (people.names.has(jid) || isAlias(jid) || !jid.endsWith(`@${domain}`)) return;
    people.names.set(jid, '');
    this.#queued.add(jid);
    if (ready) queueMicrotask(() => this.flush());
  }

  /** Sends the queued requests. It never rejects. */
  async flush() {
    const { people, stream } = this.session;
    if (!stream?.online) return;
    const jids = [...this.#queued].filter((jid) => !people.names.get(jid) && !people.roster.get(jid)?.name);
    this.#queued.clear();
    while (jids.length) await this.#load(jids.splice(0, serverLimit));
  }

  /** @param {string[]} jids */
  async #load(jids) {
    const { people, stream, domain } = this.session;
    try {
      const answer = await stream.get(xml`<names xmlns='${nsNames}'>${jids.map((jid) => xml`<item jid='${jid}'/>`)}</names>`, `search.${domain}`);
      for (const item of children(child(answer, 'names'), 'item')) {
        if (item.hasAttribute('retry')) this.#retry([item.getAttribute('jid') ?? '']);
        else people.names.set(item.getAttribute('jid'), item.getAttribute('name'));
      }
    } catch (error) {
      const { condition } = /** @type {any} */ (error);
      if (!['forbidden', 'remote-server-not-found'].includes(condition)) this.#retry(jids); // those two come from search.who
    }
    people.changed();
  }

  /** @param {string[]} jids */
  #retry(jids) {
    for (const jid of jids) this.#queued.add(jid);
    clearTimeout(this.#timer);
    this.#timer = setTimeout(() => this.flush(), retryDelay);
  }
}
