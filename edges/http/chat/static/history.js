// Loads a conversation's archive into its timeline: catch-up, paging and jumps. Queries run one at a time.

/** @import { Bounds, Cursor } from './ranges.js' */
/** @import { Message, Timeline } from './timeline.js' */

/** @typedef {(query: Cursor & {max: number}) => Promise<Bounds & {messages: Message[], stable?: boolean}>} Query */

const pageSize = 100;
const largePage = 250;
const maxPages = 4; // of a catch-up, and of the search for a correction's original; the rest stays a gap

export class History {
  /** Whether the timeline's newest section lacks nothing: a catch-up has succeeded since the connection was last interrupted. */
  current = false;
  /** Whether the last catch-up was answered by a partitioned node, which may lack the newest messages. */
  unstable = false;
  /** Whether the last operation skipped to the archive's end, which leaves a gap. */
  skipped = false;
  /** The number of unfinished operations. */
  loading = 0;
  /** @type {Error | undefined} why the last operation failed */
  error;
  /** The number of consecutive failures. */
  failures = 0;
  #interruptions = 0;
  #queue = Promise.resolve();

  /**
   * @param {Timeline} timeline
   * @param {Query} query
   * @param {() => void} changed called after each operation
   */
  constructor(timeline, query, changed) {
    this.timeline = timeline;
    this.query = query;
    this.changed = changed;
  }

  /** Records that live messages may have been missed. */
  interrupt() {
    this.current = false;
    this.error = undefined;
    this.#interruptions++;
  }

  catchUp() { return this.#run(async () => {}); }

  /**
   * Loads a page of a gap.
   * @param {Cursor} cursor from a section of the timeline
   */
  fill(cursor) { return this.#run(() => this.#page(cursor, pageSize)); }

  /**
   * Loads the surroundings of a message, but not everything between it and the present.
   * @param {string} id
   * @param {number} context the number of entries to load on each side
   * @returns {Promise<Message | undefined>}
   */
  async locate(id, context = pageSize) {
    const { timeline } = this;
    const loaded = timeline.find(id);
    if (loaded && (!loaded.sid || timeline.newest.messages.includes(loaded))) return loaded; // else a gap may hold its retraction
    await this.#run(async () => {
      let page = await this.#surround(loaded?.sid ?? id, context);
      if (!page) return;
      for (let n = 0; n < maxPages && page && !page.complete && !timeline.find(id); n++) page = await this.#page({ before: page.first }, largePage);
      if (!timeline.find(id)) timeline.reveal(id);
    }, true); // so that the message is not newer than the newest range
    return timeline.find(id);
  }

  /**
   * Loads the surroundings of any archive entry, such as a read marker's.
   * @param {string} sid
   */
  around(sid) { return this.#run(() => this.#surround(sid, pageSize), true); }

  /**
   * Returns the page before the entry, unless the archive lacks the entry.
   * @param {string} sid
   * @param {number} context
   */
  async #surround(sid, context) {
    const page = await this.#page({ before: sid }, context);
    if (page) await this.#page({ after: page.last }, context);
    return page;
  }

  /**
   * @param {() => Promise<unknown>} operation
   * @param {boolean} catchUp even if the timeline is current
   * @returns {Promise<void>} never rejected; see error
   */
  #run(operation, catchUp = false) {
    this.loading++;
    return this.#queue = this.#queue.then(async () => {
      this.skipped = false;
      try {
        if (catchUp || !this.current) await this.#catchUp();
        await operation();
        this.error = undefined;
        this.failures = 0;
      } catch (error) {
        this.failures++;
        this.error = /** @type {Error} */ (error);
      }
      this.loading--;
      this.changed();
    });
  }

  async #catchUp() {
    const interruptions = this.#interruptions;
    const { ranges } = this.timeline;
    let page;
    for (let n = 0; n < maxPages && ranges.last !== undefined && !page?.complete; n++) page = await this.#page({ after: ranges.last }, largePage);
    if (!page?.complete) {
      page = await this.#page({ before: '' }, pageSize);
      this.skipped = !page?.complete;
    }
    this.unstable = page?.stable === false;
    this.current = interruptions === this.#interruptions && !this.unstable;
  }

  /**
   * @param {Cursor} cursor
   * @param {number} max
   */
  async #page(cursor, max) {
    const add = this.timeline.expect(cursor);
    try {
      const page = await this.query({ ...cursor, max });
      add(page.messages, page);
      return page;
    } catch (error) {
      if (/** @type {{condition?: string}} */ (error).condition !== 'item-not-found' || !(cursor.before || cursor.after)) throw error;
      this.timeline.invalidate(cursor);
      this.current &&= this.timeline.ranges.last !== undefined;
      return undefined;
    }
  }
}
