// The mentions and replies in the user's rooms. They come from the rooms' archives each time they are listed, so ethical
// walls, retention and deletion apply. Only their IDs are reused, which saves reading the other messages again.

import type { Session } from './model.d.ts';
import { isExternalRoom } from './names.js';
import { outdatedFilter } from './search-filter.js';
import type { Message } from './timeline.js';

export interface Mention { room: string, sid: string, message: Message, unread: boolean }

interface Result { sid: string, time: number, el: Element }

const pageSize = 250;
const olderPages = 4; // of each room, when the user asks for more
const maxPages = 40; // of a room with unread mentions, before the user has to ask for more
const concurrentRooms = 4;

/** Reads one room's archive backwards. */
class RoomScan {
  /** Newest first. */
  found: { sid: string, message: Message }[] = [];
  /** Everything from this time on has been read; 0 at the archive's start. */
  reached = Infinity;
  #newest = '';
  #oldest = '';
  #passedMarker = false;
  #outdated = outdatedFilter();

  constructor(readonly s: Session, readonly room: string) {}

  get lacksUnread(): boolean {
    const talk = this.s.talks.all.get(this.room);
    return !!talk && !this.#passedMarker && (talk.more || talk.mentions > this.found.length);
  }

  async readOlder(): Promise<void> {
    const page = await this.s.archive.page({ room: this.room, before: this.#oldest, max: pageSize });
    this.reached = page.complete ? 0 : page.results[0]?.time ?? this.reached;
    this.#newest ||= page.last;
    this.#oldest = page.first;
    this.#take(page.results);
  }

  /** Adopts an earlier scan if the archive still returns its mentions, and at most a page has followed it. */
  async adopt(earlier: RoomScan): Promise<void> {
    const { s: { archive }, room } = this, ids = earlier.found.map(({ sid }) => sid);
    const newer = await archive.page({ room, after: earlier.#newest, max: pageSize });
    const known = ids.length ? await archive.page({ room, ids, max: pageSize }) : { results: [], complete: true };
    if (!newer.complete || !known.complete) return;

    this.reached = earlier.reached;
    this.#newest = newer.last || earlier.#newest;
    this.#oldest = earlier.#oldest;
    this.#passedMarker = earlier.#passedMarker;
    this.#take([...known.results, ...newer.results]);
  }

  #take(results: Result[]) {
    const { talks } = this.s, talk = talks.all.get(this.room);
    for (const result of results.toReversed()) {
      const { jid, m } = talks.parse(result.el, result) ?? {}, { sid } = result;
      this.#passedMarker ||= sid === talk?.seen || sid === talk?.summary?.read;
      if (!m || jid !== this.room || this.#outdated(m) || m.gone || m.retracts || m.reacts) continue;

      const received = talk?.find(sid); // @here mentions only those who received it live
      if (m.mentions || received?.mentions) this.found.push({ sid, message: m });
    }
  }
}

const earlierScans = new WeakMap<Session, Map<string, RoomScan>>();

export class MentionList {
  busy = true;
  /** The rooms whose archives could not be read. */
  readonly failed = new Set<string>();
  readonly #scans: RoomScan[];
  readonly #earlier: Map<string, RoomScan>;
  #canceled = false;

  constructor(readonly s: Session) {
    const rooms = [...s.rooms.all.values()].filter((room) => !room.problem || room.unjoined);
    this.#scans = rooms.map((room) => new RoomScan(s, room.jid)).sort((a, b) => Number(b.lacksUnread) - Number(a.lacksUnread));
    this.#earlier = earlierScans.get(s) ?? new Map();
    earlierScans.set(s, this.#earlier);
  }

  /** Newest first. */
  get mentions(): Mention[] {
    return this.#scans.flatMap(({ room, found }) => {
      const talk = this.s.talks.all.get(room);
      return found.filter(({ sid }) => !talk?.find(sid)?.gone).map((entry, n) => ({ ...entry, room, unread: n < (talk?.mentions ?? 0) }));
    }).sort((a, b) => b.message.time - a.message.time);
  }

  /** The time from which no mention is missing, except in failed rooms; 0 if their archives are read to the start. */
  get completeSince(): number {
    return Math.min(Date.now(), Math.max(0, ...this.#scans.filter(({ room }) => !this.failed.has(room)).map(({ reached }) => reached)));
  }

  /** Reads the unread mentions and each room's newest page. It never rejects. */
  load(): Promise<void> { return this.#readAll(0); }

  more(): Promise<void> { return this.#readAll(olderPages); }

  cancel(): void { this.#canceled = true; }

  async #readAll(pages: number) {
    this.busy = true;
    this.failed.clear();
    this.s.changed();

    const pending = this.#scans.values();
    await Promise.all(Array.from({ length: concurrentRooms }, async () => {
      for (const scan of pending) {
        if (!this.#canceled) await this.#read(scan, pages).catch((error) => this.#fail(scan, error));
      }
    }));

    this.busy = false;
    this.s.changed();
  }

  async #read(scan: RoomScan, pages: number) {
    const earlier = scan.reached === Infinity && this.#earlier.get(scan.room);
    this.#earlier.delete(scan.room);
    if (earlier) await scan.adopt(earlier).catch(() => {}); // a message has expired or is behind a wall: the scan starts anew

    const needs = (page: number) => page < pages || scan.reached === Infinity || scan.lacksUnread;
    for (let page = 0; page < maxPages && scan.reached > 0 && needs(page) && !this.#canceled; page++) {
      await scan.readOlder();
      this.s.changed();
    }

    const reusable = scan.reached < Infinity && !isExternalRoom(scan.room); // other servers may return retracted text for an ID
    if (reusable) this.#earlier.set(scan.room, scan);
  }

  #fail({ room }: RoomScan, error: unknown) {
    if (error instanceof TypeError) reportError(error);
    this.failed.add(room);
  }
}
