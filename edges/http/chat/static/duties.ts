// Duties: who is on call, and the conversations of those that the user holds (docs/xmpp.md#duties).
// A conversation is an ordinary room, so this module has no messages of its own.

import type { Commands } from './commands.js';
import type { Conversations } from './conversations.js';
import { isDutyRoom } from './duty-rooms.ts';
import { bare } from './message.js';
import { keepTrying } from './retry.ts';
import type { Rooms } from './rooms.js';
import type { Stream } from './stream.js';
import { child, children, xml } from './xml.js';

const namespace = 'urn:muster:duty:0';
const reloadDelay = 200; // ms in which events are combined
const listAge = 60_000; // ms after which a list is read again when it is needed; only members are told of changes

export interface Member { jid: string, name: string }
export interface Holder extends Member { until?: number }

/** An open conversation. since is the time of its first unanswered question. */
export interface OpenConversation { room: string, name: string, since?: number, escalated: boolean }

export interface Duty {
  jid: string;
  id: string;
  name: string;
  /** Whether the user may hold it. */
  member: boolean;
  /** The user's own conversation with it. */
  room?: string;
  holders: Holder[];
  /** Only for a holder; the longest wait first. */
  conversations: OpenConversation[];
}

interface Session {
  commands: Commands;
  domain: string;
  me: string;
  rooms: Rooms;
  stream: Stream & { state: string };
  talks: Conversations;
  changed(): void;
}

const attribute = (el: Element, name: string) => el.getAttribute(name) ?? '';
const readMember = (el: Element): Member => ({ jid: attribute(el, 'jid'), name: attribute(el, 'name') });
const endField = (until?: number) => (until ? new Date(until).toISOString() : '');

function readDuty(el: Element): Duty {
  const holder = (h: Element) => ({ ...readMember(h), until: Date.parse(attribute(h, 'until')) || undefined });
  const conversation = (c: Element) => ({
    room: attribute(c, 'room'), name: attribute(c, 'name'), escalated: attribute(c, 'escalated') === 'true',
    since: c.hasAttribute('waited') ? Date.now() - 1000 * Number(attribute(c, 'waited')) : undefined,
  });
  return {
    ...readMember(el), id: attribute(el, 'id'), member: attribute(el, 'member') === 'true', room: attribute(el, 'room') || undefined,
    holders: children(el, 'holder').map(holder), conversations: children(el, 'conversation').map(conversation),
  };
}

export class Duties {
  all: Duty[] = [];

  readonly #session: Session;
  readonly #invitedTo = new Set<string>();
  #offered = false;
  #requested = 0;
  #requests = 0;
  #scheduled = false;

  constructor(session: unknown) { this.#session = session as Session; }

  at(jid: string): Duty | undefined { return this.all.find((duty) => duty.jid === jid); }

  /** The duty of the user's own conversation, or of an open one that the user answers. */
  ofRoom(jid: string): Duty | undefined {
    return isDutyRoom(jid) ? this.all.find((duty) => duty.room === jid || duty.conversations.some(({ room }) => room === jid)) : undefined;
  }

  /** An asker knows the conversation by the duty's name, and a holder by the asker's. */
  title(room: string): string | undefined {
    const duty = this.ofRoom(room), open = duty?.conversations.find((c) => c.room === room);
    return duty?.room === room ? duty.name : open && `${open.name} (${duty?.name})`;
  }

  holds(duty: Duty): boolean { return duty.holders.some(({ jid }) => jid === this.#session.me); }

  /** Takes the features of the user's domain. */
  discovered(features: Element[]): void {
    if (features.some((feature) => attribute(feature, 'var') === namespace)) this.reload();
  }

  /** Reads the list again unless it is recent, or the cluster had no duty. */
  refresh(age = listAge): void {
    if (this.#offered && Date.now() - this.#requested >= age) this.reload();
  }

  reload(): void {
    this.#offered = true;
    if (this.#scheduled) return;

    this.#scheduled = true;
    setTimeout(() => {
      this.#scheduled = false;
      void keepTrying(this.#session.stream, () => this.#load());
    }, reloadDelay);
  }

  async #load() {
    const s = this.#session, request = ++this.#requests;
    this.#requested = Date.now();
    const answer = await s.stream.get(xml`<duties xmlns='${namespace}'/>`, s.domain);
    if (request !== this.#requests) return;

    this.all = children(child(answer, 'duties'), 'duty').map(readDuty);
    for (const duty of this.all) {
      for (const { room } of duty.conversations) this.#join(room).catch(() => {}); // the room shows the reason
      if (duty.room && this.#invitedTo.delete(duty.room)) this.#join(duty.room).catch(() => {});
    }
    s.changed();
  }

  /** The bookmark that the server adds has the same effect, but can come later. */
  async #join(room: string) {
    const { rooms } = this.#session;
    if (!rooms.at(room) || rooms.at(room).problem) await rooms.enter(room, { saved: true, tracked: true, added: true, persistent: true });
  }

  /** Follows an incoming stanza. Returns whether nothing else is in it. */
  took(el: Element): boolean {
    const from = attribute(el, 'from'), changed = from === this.#session.domain && !!child(el, 'changed', namespace);
    const inConversation = isDutyRoom(bare(from)) && (el.localName === 'presence' || !!child(el, 'body'));
    if (changed || inConversation) this.reload();
    return changed;
  }

  /** Joins a conversation without asking, if the server lists it as the user's. */
  invited(room: string): void {
    this.#invitedTo.add(room);
    this.reload();
  }

  /** Joins the user's own conversation with a duty, and returns its room. */
  async startConversation(duty: Duty): Promise<string> {
    const { commands, rooms } = this.#session;
    const room = duty.room ?? (await commands.submit('duty.own-conversation', { duty: duty.jid })).room[0];
    duty.room = room;
    await this.#join(room);
    if (!rooms.extensions.get(room)) await rooms.save(room);
    return room;
  }

  /** Replaces the present holders, or with join shares the duty with them. */
  take(duty: Duty, join: boolean, until?: number): Promise<void> {
    return this.#run('duty.own-take', { duty: duty.jid, join: String(join), until: endField(until) });
  }

  handOver(duty: Duty, to: string, until?: number): Promise<void> { return this.#run('duty.own-hand-over', { duty: duty.jid, to, until: endField(until) }); }

  release(duty: Duty): Promise<void> { return this.#run('duty.own-release', { duty: duty.jid }); }

  /** Closes a conversation. The server refuses if it has a question that this page has not shown. */
  done(room: string): Promise<void> {
    return this.#run('duty.own-done', { room, seen: this.#session.talks.all.get(room)?.messages.findLast((m: { sid?: string }) => m.sid)?.sid ?? '' });
  }

  async #run(command: string, fields: Record<string, string>) {
    await this.#session.commands.submit(command, fields);
    await keepTrying(this.#session.stream, () => this.#load());
  }

  /** The colleagues to whom the user can hand a duty over. */
  async members(duty: Duty): Promise<Member[]> {
    const answer = await this.#session.stream.get(xml`<members xmlns='${namespace}' duty='${duty.jid}'/>`, this.#session.domain);
    return children(child(answer, 'members'), 'member').map(readMember);
  }
}
