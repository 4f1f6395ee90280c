// Stanzas that the server has not acknowledged. They survive a reload, and the server recognizes a repeat by its origin-id.
// Refused messages also survive it. They have a storage key of their own, because older pages send everything under "waiting".

/** @typedef {{id: string, to: string, text: string}} Stored The format in the browser's storage. text is the stanza. */
/** @typedef {Stored & {problem: string, time: number}} Refused problem is the reason, time when the user wrote it. */
/**
 * @typedef {Stored & {since: number, attempt?: string, deferred?: boolean, repeat?: boolean, tried?: boolean, reason?: string}} Item
 * attempt names the transmission that is under way. repeat: the server may have it from an earlier one.
 * tried: this page has transmitted it.
 */

const retryDelay = 5000; // ms after an error of type wait

export class Outbox {
  /** @type {Item[]} */
  items = [];
  /** @type {Refused[]} they are never sent from here */
  refused = [];
  #attempts = 0;

  /**
   * @param {any} session
   * @param {(item: Item) => boolean} sendable
   */
  constructor(session, sendable) {
    this.session = session;
    this.sendable = sendable;
  }

  /**
   * @param {Stored} stored
   * @param {number} since when the user wrote it
   * @returns {Item}
   */
  add(stored, since = Date.now()) {
    const item = this.items.find((i) => i.id === stored.id) ?? { ...stored, since };
    if (!this.items.includes(item)) this.#save([...this.items, item].sort((a, b) => a.since - b.since));
    return item;
  }

  /** @param {string} id */
  remove(id) {
    this.#save(this.items.filter((i) => i.id !== id));
    if (this.isRefused(id)) this.#saveRefused(this.refused.filter((i) => i.id !== id));
  }

  /** @param {string} id */
  isRefused(id) { return this.refused.some((i) => i.id === id); }

  /**
   * Whether a stanza has certainly not left this browser.
   * @param {string} id
   */
  isUntried(id) { return this.items.some((i) => i.id === id && !i.tried && !i.repeat); }

  /**
   * Stops sending a message, and keeps it until it is removed.
   * @param {Refused} item
   */
  refuse(item) {
    this.#saveRefused([...this.refused.filter((i) => i.id !== item.id), item]);
    this.#save(this.items.filter((i) => i.id !== item.id));
  }

  /**
   * Queues a stanza again after a temporary error, which may arrive before or after its acknowledgement.
   * @param {Stored} stored
   * @param {number} since
   * @param {string} [reason] the error's text
   */
  defer(stored, since, reason) {
    const item = this.add(stored, since);
    Object.assign(item, { attempt: undefined, deferred: true, tried: true, reason });
    setTimeout(() => {
      item.deferred = false;
      this.flush();
    }, retryDelay);
  }

  /**
   * The server's reason for deferring the messages to a recipient.
   * @param {string} to
   */
  reason(to) { return this.items.find((item) => item.to === to && item.reason)?.reason; }

  /** Prepares to send everything again, in a new session. */
  restart() { for (const item of this.items) Object.assign(item, { attempt: undefined, repeat: true }); }

  /** Sends what can be sent, in order for each recipient. */
  flush() {
    const blocked = new Set();
    for (const item of this.items) {
      if (item.deferred || !this.sendable(item)) blocked.add(item.to);
      if (item.attempt || blocked.has(item.to)) continue;
      const attempt = String(++this.#attempts);
      if (this.session.stream.send(item.text, attempt)) Object.assign(item, { attempt, tried: true });
    }
  }

  /**
   * @param {string} attempt
   * @returns {Item | undefined} the item that is now sent
   */
  acknowledge(attempt) {
    const item = this.items.find((i) => i.attempt === attempt);
    if (item) this.remove(item.id);
    return item;
  }

  /** @param {Item[]} items */
  #save(items) {
    this.items = items;
    this.session.store.set(`waiting.${this.session.place}`, items.length ? items.map(({ id, to, text }) => ({ id, to, text })) : undefined);
  }

  /** @param {Refused[]} items */
  #saveRefused(items) {
    this.refused = items;
    this.session.store.set(`refused.${this.session.place}`, items.length ? items : undefined);
  }
}
