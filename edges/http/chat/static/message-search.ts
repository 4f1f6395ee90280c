// One search of the user's archive and of the joined rooms' archives, merged by time.

import { fileName } from './file-labels.ts';
import { bare } from './message.js';
import { isExternalRoom } from './names.js';
import { outdatedFilter } from './search-filter.js';
import type { Message } from './timeline.js';
import type { Session } from './model.d.ts';
import { withoutDirectives } from './styling.js';
import { child, ns } from './xml.js';

export const pageSize = 50;
const unfilteredPageSize = 250; // of an archive without full-text search
const pagesPerProbe = 4; // pages without a result, after which an archive is asked which time they have reached
const concurrentArchives = 8;

/** sender and conversation are JIDs; start and end are inclusive times. files: only messages with a file. */
export interface Criteria { words: string, sender?: string, conversation?: string, start?: number, end?: number, files?: boolean }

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
  emptyPages: number;
  /** The query that is under way. It outlasts a stop. */
  reading?: Promise<void>;
  done?: boolean;
  failed?: boolean;
  /** The archive has no full-text search (XEP-0431), so the page looks for the words. */
  unfiltered?: boolean;
  outdated: (m: Message) => boolean;
}

/** Removes case and accents, as the server's message search does. */
const fold = (text: string) => text.normalize('NFKD').replace(/\p{M}/gu, '').toLowerCase();

/** Whether a text is long enough to search for. One Han character is a word. */
export const isSearchText = (words: string): boolean => words.length > 1 || /\p{sc=Han}/u.test(words);

export class MessageSearch {
  readonly criteria: Criteria;
  readonly #session: Session;
  readonly #cursors: Cursor[];
  readonly #words: string[];
  #found: Hit[] = []; // newest first
  #limit = 0;
  /** Ends the run that is under way. */
  #finish?: () => void;

  constructor(session: Session, criteria: Criteria) {
    this.#session = session;
    this.criteria = criteria;
    this.#words = fold(criteria.words).split(/\s+/);
    this.#cursors = this.#archives().map((archive) => ({
      ...archive,
      before: '',
      reached: Infinity,
      emptyPages: 0,
      unfiltered: criteria.files && !!archive.room && isExternalRoom(archive.room), // its search may not cover URLs
      outdated: outdatedFilter(),
    }));
  }

  get busy(): boolean { return !!this.#finish; }

  /** The time back to which all responding archives have been searched, once it is known. */
  get reached(): number | undefined {
    const time = Math.max(...this.#cursors.filter((c) => !c.done && !c.failed).map((c) => c.reached));
    return Number.isFinite(time) ? time : undefined;
  }

  get hits(): Hit[] { return this.#found.slice(0, this.#limit); }

  get hasMore(): boolean { return this.#found.length > this.#limit || this.#cursors.some((c) => !c.done && !c.failed); }

  /** The owners of the archives that could not be searched. */
  get failed(): string[] { return this.#cursors.filter((c) => c.failed).map((c) => c.room ?? this.#session.me); }

  /** Adds a page, however far back its hits are. They appear as they arrive, so that a slow archive delays no other. It never rejects. */
  more(): Promise<void> {
    if (!this.busy) this.#limit = this.hits.length + pageSize;
    return this.#fill();
  }

  retry(): Promise<void> {
    for (const cursor of this.#cursors) cursor.failed = false;
    return this.#fill();
  }

  /** more() continues where the search was stopped. */
  stop(): void {
    this.#finish?.();
    this.#finish = undefined;
    this.#session.changed();
  }

  /** A room's archive filters only by nickname, which changes and is reused, so its sender is compared here. */
  #archives(): { room?: string, person?: string }[] {
    const { rooms, me } = this.#session, { conversation, sender } = this.criteria;
    if (conversation) return [rooms.at(conversation) ? { room: conversation } : { person: conversation }];
    const joined = [...rooms.all.values()].filter((room) => !room.problem).map((room) => ({ room: room.jid as string }));
    return [{ person: sender === me ? undefined : sender }, ...joined];
  }

  async #fill(): Promise<void> {
    if (this.busy) return;

    const finished = new Promise<void>((resolve) => { this.#finish = resolve; });
    const run = this.#finish, running = () => this.#finish === run;
    this.#session.changed();

    const queue = [...this.#cursors];
    await Promise.race([finished, Promise.all(Array.from({ length: concurrentArchives }, () => this.#work(queue, running)))]);
    if (running()) this.stop();
  }

  /** The archives take turns, so that a long one delays no other. */
  async #work(queue: Cursor[], running: () => boolean): Promise<void> {
    for (let cursor = queue.shift(); cursor && running(); cursor = queue.shift()) {
      if (!this.#needs(cursor)) continue;

      const current = cursor;
      current.reading ??= this.#read(current).finally(() => { current.reading = undefined; });
      await current.reading;
      queue.push(current);
    }
  }

  /** Whether an archive may have a hit that belongs on the listed pages. */
  #needs(cursor: Cursor): boolean {
    return !cursor.done && !cursor.failed && cursor.reached > (this.#found[this.#limit - 1]?.time ?? -Infinity);
  }

  async #read(cursor: Cursor): Promise<void> {
    const { room, person, before, unfiltered } = cursor, { words, start, end, files } = this.criteria;
    const text = files ? `${words} ://` : words; // every file has a URL
    try {
      const query = { room, person, before, start, end, text: unfiltered ? undefined : text, max: unfiltered ? unfilteredPageSize : pageSize };
      const page: { results: Result[], first: string, complete: boolean } = await this.#session.archive.page(query);
      Object.assign(cursor, { before: page.first, done: page.complete || page.first === before, reached: page.results[0]?.time ?? cursor.reached });
      const hits = page.results.toReversed().flatMap((result) => this.#hit(cursor, result) ?? []);
      this.#found = this.#found.concat(hits).sort((a, b) => b.time - a.time);
      if (!cursor.done && !page.results.length) await this.#probe(cursor);
    } catch (error) {
      if (error instanceof TypeError) reportError(error);
      if (!unfiltered && (error as { condition?: string }).condition === 'feature-not-implemented') cursor.unfiltered = true;
      else cursor.failed = true;
    }
    this.#session.changed();
  }

  /** A page without results ends at an archive ID, but does not tell its time. */
  async #probe(cursor: Cursor): Promise<void> {
    cursor.emptyPages++;
    if (cursor.emptyPages % pagesPerProbe !== 1) return;

    const { room, person, before } = cursor;
    const { results } = await this.#session.archive.page({ room, person, before, max: 1 });
    cursor.reached = results[0]?.time ?? cursor.reached;
  }

  /** A file's URL counts only for a word with a slash: all URLs have the same host and a random key. */
  #matches(m: Message, text: string): boolean {
    if (!text || (this.criteria.files && !m.file)) return false;

    const folded = fold(text), withURL = `${folded} ${fold(m.file?.url ?? '')}`;
    return this.#words.every((word) => (word.includes('/') ? withURL : folded).includes(word));
  }

  #hit(cursor: Cursor, result: Result): Hit | undefined {
    const { talks, me } = this.#session, { jid, m } = talks.parse(result.el, result) ?? {};
    if (!jid || !m || cursor.outdated(m) || m.retracts || (cursor.room && jid !== cursor.room)) return undefined;
    const loaded = talks.all.get(jid)?.find(result.sid), text = [m.file && fileName(m.file), m.text].filter(Boolean).join('\n');
    if (loaded?.gone || (loaded?.edited && loaded.text !== m.text)) return undefined;
    const from = cursor.room ? child(child(result.el, 'x', ns.mucUser), 'item')?.getAttribute('jid') : !jid.includes('/') && m.from;
    const sender: string | undefined = m.mine ? me : from ? bare(from) : undefined;
    if (!this.#matches(m, text) || (this.criteria.sender && sender !== this.criteria.sender)) return undefined;
    return { key: `${jid} ${result.sid}`, jid, sid: result.sid, time: result.time, text: m.unstyled ? text : withoutDirectives(text), sender, message: m };
  }
}
