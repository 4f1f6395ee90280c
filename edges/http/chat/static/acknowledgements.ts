// Requests for acknowledgement in rooms: those that ask the user, and the progress of the user's own (docs/xmpp.md).

import { archiveID, bare, read } from './message.js';
import { keepTrying } from './retry.ts';
import type { Stream } from './stream.js';
import type { Message } from './timeline.js';
import { child, children, ns, xml } from './xml.js';

/** message is an archive ID. Only a user who was asked has a state, and only authors and moderators have counts. */
export interface Request { id: string, room: string, message: string, state?: string, asked?: number, acknowledged?: number }
export interface Reader { jid: string, name: string }

interface Host {
  stream: Stream;
  services: { rooms: string };
  rooms: { at(jid: string): { problem?: string } | undefined, inCluster(jid: string): boolean, isMe(jid: string, m: unknown): boolean };
  talks: { all: Map<string, { find(id: string): Message | undefined }> };
  announcements: { settleReminders(room: string, awaited: string[]): void };
  changed(): void;
}

const countsOf = (el: Element) => (el.hasAttribute('asked') ? { asked: Number(el.getAttribute('asked')), acknowledged: Number(el.getAttribute('acknowledged')) } : {});

export class Acknowledgements {
  /** By room and ID. */
  #rooms = new Map<string, Map<string, Request>>();

  constructor(readonly s: Host) {}

  get(room: string, id?: string): Request | undefined { return this.#rooms.get(room)?.get(id ?? ''); }

  /** The requests that wait for the user. */
  pending(): Request[] {
    const joined = [...this.#rooms].filter(([room]) => this.s.rooms.at(room) && !this.s.rooms.at(room)?.problem);
    return joined.flatMap(([, requests]) => [...requests.values()].filter(({ state }) => state === 'pending'));
  }

  /** Reads a room's requests, if its features say that it has any. */
  described(room: string, features: Set<string>): void {
    if (features.has(`${ns.acknowledge}#requests`) || this.#rooms.has(room)) this.#reload(room);
  }

  /** A resumed session may have missed an acknowledgement from another device. */
  resumed(): void { for (const room of this.#rooms.keys()) this.#reload(room); }

  #reload(room: string) { if (this.s.rooms.at(room) && this.s.rooms.inCluster(room)) void keepTrying(this.s.stream, () => this.#load(room)); }

  async #load(room: string) {
    const ended = new Set(this.#rooms.get(room)?.keys());
    const answer = child(await this.s.stream.get(xml`<requests xmlns='${ns.acknowledge}'/>`, room), 'requests');
    for (const el of children(answer, 'request')) {
      ended.delete(el.getAttribute('id'));
      this.#update(room, el.getAttribute('id'), { message: el.getAttribute('message'), state: el.getAttribute('state') ?? undefined, ...countsOf(el) });
    }
    for (const id of ended) this.#rooms.get(room)?.delete(id);
    this.#changed(room);
  }

  #changed(room: string) {
    const awaited = [...this.#rooms.get(room)?.values() ?? []].filter(({ state }) => state === 'pending');
    this.s.announcements.settleReminders(room, awaited.map(({ message }) => message));
    this.s.changed();
  }

  #update(room: string, id: string, facts: Partial<Request>) {
    const requests = this.#rooms.get(room) ?? new Map<string, Request>(), known = requests.get(id);
    const final = known?.state === 'acknowledged' && { state: known.state };
    this.#rooms.set(room, requests.set(id, { id, room, message: '', ...known, ...facts, ...final }));
  }

  /** Notes what a live message says of requests. Returns true if it says nothing else. */
  took(el: Element): boolean {
    const from = el.getAttribute('from') ?? '', room = bare(from), type = el.getAttribute('type');
    if (!this.s.rooms.at(room) || !this.s.rooms.inCluster(room)) return false;
    if (type === 'groupchat') this.#posted(room, el);

    const notice = type === 'headline' && from === room && children(el, undefined, ns.acknowledge)[0];
    if (!notice) return false;
    this.#update(room, notice.getAttribute('id'), notice.localName === 'acknowledged' ? { state: 'acknowledged' } : countsOf(notice));
    this.#changed(room);
    return true;
  }

  /** A crowd gets the same message, so the room is asked only about a changed message that the page lacks. */
  #posted(room: string, el: Element) {
    if (!this.#rooms.has(room) && !child(el, 'request', ns.acknowledge)) return;
    const m = read(el) as unknown as Message, changed = m.retracts ?? (m.request ? m.replaces : undefined);
    const earlier = changed && this.s.talks.all.get(room)?.find(changed);

    if (m.request) this.#update(room, m.request, { message: archiveID(el, room), state: this.s.rooms.isMe(room, m) ? undefined : 'pending' });
    if (changed && !earlier) this.#reload(room);
    if (earlier && earlier.request !== m.request && (m.moderated || earlier.occupant === m.occupant)) this.#rooms.get(room)?.delete(earlier.request ?? '');
    if (changed) this.#changed(room);
  }

  async acknowledge({ room, id }: Request): Promise<void> {
    const local = room.endsWith(`@${this.s.services.rooms}`);
    try {
      await (local ? this.s.stream.set(xml`<acknowledge xmlns='${ns.acknowledge}' room='${room}' id='${id}'/>`) : this.s.stream.set(xml`<acknowledge xmlns='${ns.acknowledge}' id='${id}'/>`, room));
    } catch (error) {
      this.#reload(room); // the request may have ended
      throw error;
    }
    this.#update(room, id, { state: 'acknowledged' });
    this.#changed(room);
  }

  /** Returns the readers who have not acknowledged; undefined if the room hides its members from the user. */
  async missing({ room, id }: Request): Promise<Reader[] | undefined> {
    const all: Reader[] = [];
    for (let after: string | undefined = ''; after !== undefined;) {
      const page: Element = child(await this.s.stream.get(xml`<missing xmlns='${ns.acknowledge}' id='${id}' after='${after}'/>`, room), 'missing');
      this.#update(room, id, countsOf(page));
      this.s.changed();
      if (page.getAttribute('anonymous') === 'true') return undefined;

      all.push(...children(page, 'user').map((el) => ({ jid: el.getAttribute('jid'), name: el.getAttribute('name') || el.getAttribute('jid') })));
      after = child(page, 'more')?.getAttribute('after');
    }
    return all;
  }

  /** Returns the number of users who were reminded. */
  async remind({ room, id }: Request): Promise<number> {
    return Number(child(await this.s.stream.set(xml`<remind xmlns='${ns.acknowledge}' id='${id}'/>`, room), 'reminded')?.getAttribute('count'));
  }
}

/** A spreadsheet must not run a name as a formula. */
const cell = (text: string) => `"${text.replace(/^[=+\-@\t\r]/, "'$&").replaceAll('"', '""')}"`;

/** The byte order mark makes Excel read UTF-8. */
export const toCSV = (rows: string[][]): string => `\uFEFF${rows.map((row) => `${row.map(cell).join(',')}\r\n`).join('')}`;
