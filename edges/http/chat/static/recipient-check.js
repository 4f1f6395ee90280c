// Holds an outgoing message until the archive confirms that its chat still has the same JID. After a rename, the message
// could otherwise reach the JID's next holder, which causes no bounce.

import { ns, xml } from './xml.js';

/** @import { Conversations } from './conversations.js' */
/** @import { Item } from './outbox.js' */

const validity = 3000; // ms
const queryTimeout = 2000; // ms

export class RecipientCheck {
  /** @type {Map<string, number | undefined>} when a JID and archive ID were confirmed; undefined while the query runs */
  #checks = new Map();

  /**
   * @param {Conversations} talks
   * @param {(item: Item, jid: string) => void} renamed must remove the item from the outbox
   */
  constructor(talks, renamed) {
    this.talks = talks;
    this.renamed = renamed;
  }

  /**
   * Reports whether an item may be sent now. If not, the outbox is flushed after the check.
   * @param {Item} item
   */
  passed({ to, after }) {
    if (!after) return true;
    for (const [key, time] of this.#checks) if (time && Math.abs(Date.now() - time) > validity) this.#checks.delete(key);
    const key = `${to} ${after}`;
    if (!this.#checks.has(key) && this.talks.session.stream.online) this.#run(key, to, after);
    return !!this.#checks.get(key);
  }

  /** Discards all results and running checks when the connection is lost. */
  interrupt() { this.#checks = new Map(); }

  /** @type {(key: string, to: string, after: string) => Promise<void>} */
  async #run(key, to, after) {
    const { talks } = this, checks = this.#checks.set(key, undefined);
    const page = await this.#query(after);
    if (checks !== this.#checks) return;
    const [result] = page?.results ?? [], jid = (result && talks.parse(result.el, result)?.jid) ?? to;
    if (jid === to) checks.set(key, Date.now());
    else {
      checks.delete(key);
      for (const item of talks.waiting.filter((i) => i.to === to && i.after === after && !i.attempt)) this.renamed(item, jid);
    }
    talks.outbox.flush();
  }

  /**
   * A slow or failing archive must not stop the chat. The ping distinguishes it from a lost connection.
   * @param {string} id
   * @returns {Promise<{results: {sid: string, el: Element}[]} | undefined>}
   */
  #query(id) {
    const { archive, stream } = this.talks.session;
    return new Promise((resolve) => {
      const giveUp = () => resolve(undefined);
      const timer = setTimeout(() => stream.get(xml`<ping xmlns='${ns.ping}'/>`).then(giveUp, giveUp), queryTimeout);
      archive.page({ ids: [id] }).then(resolve, giveUp).finally(() => clearTimeout(timer));
    });
  }
}
