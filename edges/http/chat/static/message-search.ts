// One search of the user's archive and of the joined rooms' archives, merged by time.

import { bare } from './message.js';
import { outdatedFilter } from './search-filter.js';
import type { Message } from './timeline.js';
import type { Session } from './model.d.ts';
import { child, ns } from './xml.js';

export const pageSize = 50;
const unfilteredPageSize = 250; // of an archive without full-text search
const queriesPerPage = 8; // per archive, before the user has to ask for more
const concurrentArchives = 8;

/** sender and conversation are JIDs; start and end are inclusive times. */
export interface Criteria { words: string, sender?: string, conversation?: string, start?: number, end?: number }

/** jid is the conversation. sender is absent where a room hides it. */
export interface Hit { key: string, jid: string, sid: string, time: number, text: string, sender?: string, message: Message }

interface Result { sid: string, time: number, el: Element }

/** The position in one archive. */
interface Cursor {
  room?: string;
  person?: string;
  before: string;
  /** Everything from this time on has been read. */
  reached: number;
  done?: boolean;
  failed?: boolean;
  /** The archive has no full-text search (XEP-0431), so the page looks for the words. */
  unfiltered?: boolean;
  outdated: (m: Message) => boolean;
}

/** Removes case and accents, as the server's message search does. */
const fold = (text: string) => text.normalize('NFKD').replace(/\p{M}/gu, '').toLowerCase();

export class MessageSearch {
  busy = false;
  readonly criteria: Criteria;
  readonly #session: Session;
  readonly #cursors: Cursor[];
  readonly #words: string[];
  #found: Hit[] = []; // newest first
  #limit = 0;
  #canceled = false;

  constructor(session: Session, criteria: Criteria) {
    this.#session = session;
    this.criteria = criteria;
    this.#words = fold(criteria.words).split(/\s+/);
    this.#cursors = this.#archives().map((archive) => ({ ...archive, before: '', reached: Infinity, outdated: outdatedFilter() }));
  }

  get hits(): Hit[] { return this.#found.slice(0, this.#limit); }

  get hasMore(): boolean { return this.#found.length > this.#limit || this.#cursors.some((c) => !c.done && !c.failed); }

  /** The owners of the archives that could not be searched. */
  get failed(): string[] { return this.#cursors.filter((c) => c.failed).map((c) => c.room ?? this.#session.me); }

  /** Adds a page. Hits appear as they arrive, so that a slow archive delays no other. It never rejects. */
  more(): Promise<void> {
    if (!this.busy) this.#limit = this.hits.length + pageSize;
    return this.#fill();
  }

  retry(): Promise<void> {
    for (const cursor of this.#cursors) cursor.failed = false;
    return this.#fill();
  }

  cancel(): void { this.#canceled = true; }

  /** A room's archive filters only by nickname, which changes and is reused, so its sender is compared here. */
  #archives(): { room?: string, person?: string }[] {
    const { rooms, me } = this.#session, { conversation, sender } = this.criteria;
    if (conversation) return [rooms.at(conversation) ? { room: conversation } : { person: conversation }];
    const joined = [...rooms.all.values()].filter((room) => !room.problem).map((room) => ({ room: room.jid as string }));
    return [{ person: sender === me ? undefined : sender }, ...joined];
  }

  async #fill(): Promise<void> {
    if (this.busy) return;
    this.busy = true;
    this.#session.changed();
    const pending = [...this.#cursors];
    await Promise.all(Array.from({ length: concurrentArchives }, async () => {
      for (let cursor; (cursor = pending.shift());) {
        for (let n = 0; n < queriesPerPage && this.#needs(cursor); n++) await this.#read(cursor);
      }
    }));
    this.busy = false;
    this.#session.changed();
  }

  /** Whether an archive may have a hit that belongs on the listed pages. */
  #needs(cursor: Cursor): boolean {
    return !this.#canceled && !cursor.done && !cursor.failed && cursor.reached > (this.#found[this.#limit - 1]?.time ?? -Infinity);
  }

  async #read(cursor: Cursor): Promise<void> {
    const { room, person, before, unfiltered } = cursor, { words, start, end } = this.criteria;
    try {
      const query = { room, person, before, start, end, text: unfiltered ? undefined : words, max: unfiltered ? unfilteredPageSize : pageSize };
      const page: { results: Result[], first: string, complete: boolean } = await this.#session.archive.page(query);
      Object.assign(cursor, { before: page.first, done: page.complete || page.first === before, reached: page.results[0]?.time ?? cursor.reached });
      const hits = page.results.toReversed().flatMap((result) => this.#hit(cursor, result) ?? []);
      this.#found = this.#found.concat(hits).sort((a, b) => b.time - a.time);
    } catch (error) {
      if (error instanceof TypeError) reportError(error);
      if (!unfiltered && (error as { condition?: string }).condition === 'feature-not-implemented') cursor.unfiltered = true;
      else cursor.failed = true;
    }
    this.#session.changed();
  }

  #hit(cursor: Cursor, result: Result): Hit | undefined {
    const { talks, me } = this.#session, { jid, m } = talks.parse(result.el, result) ?? {};
    if (!jid || !m || cursor.outdated(m) || !m.text || m.retracts || (cursor.room && jid !== cursor.room)) return undefined;
    const loaded = talks.all.get(jid)?.find(result.sid), text = fold(m.text);
    if (loaded && loaded.text !== m.text && (loaded.gone || loaded.edited)) return undefined;
    const from = cursor.room ? child(child(result.el, 'x', ns.mucUser), 'item')?.getAttribute('jid') : !jid.includes('/') && m.from;
    const sender: string | undefined = m.mine ? me : from ? bare(from) : undefined;
    if (!this.#words.every((word) => text.includes(word)) || (this.criteria.sender && sender !== this.criteria.sender)) return undefined;
    return { key: `${jid} ${result.sid}`, jid, sid: result.sid, time: result.time, text: m.text, sender, message: m };
  }
}
