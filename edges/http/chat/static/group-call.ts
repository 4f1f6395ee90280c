// This device in the call of a room. The room's presence says who takes part, and each pair has a link of its own.
//
// Invariants: a link is opened only between two occupants who have both joined the call, and every link has a visible member.
// The later of the two opens it. Links outlast a gap in the presence, such as a failover, but not a removal from the room.

import { CallDevices } from './call-devices.js';
import { CallLink } from './call-link.ts';
import { maxParticipants, mujiElement, stepElements, type Invite, type Stage, type Step } from './muji.ts';
import type { Occupant } from './occupant-list.js';
import { isForAnnouncements } from './owner.js';
import { statusFor } from './room-status.ts';
import type { Stream } from './stream.js';
import { tr } from './texts.ts';
import { videoLimit } from './video-limits.ts';
import { xml } from './xml.js';

// In ms.
const pollInterval = 300;
const joinTimeout = 30_000;
const absenceGrace = 30_000; // for a member whom the room no longer lists
const announceInterval = 5000; // between repeats of a presence that the room has lost
const redialDelay = { later: 3000, earlier: 15_000 }; // by who of the pair joined later
const dialSpacing = 500; // between two new links, which take several TURN allocations each until they connect
const aloneTimeout = 300_000;
const maxAttempts = 4; // to open a link

export interface Room {
  jid: string, nick: string, here?: boolean, problem?: string, people: Map<string, Occupant>, features?: Set<string>, described?: Promise<unknown>,
  /** What the user's presence in the room says of the call. */
  call?: unknown,
}

export interface Session {
  me: string;
  domain: string;
  stream: Stream;
  settings: Record<string, string>;
  status: { mood: string, choice: { show: string } };
  rooms: {
    all: Map<string, Room>, at(jid: string): Room | undefined, enter(jid: string): Promise<unknown>, leave(jid: string): void, inCluster(jid: string): boolean,
  };
  calls: { enabled: boolean, screenSharing: boolean, loadPolicy(): Promise<void> };
  changed(): void;
}

/** Another participant. */
export interface Member {
  occupant: Occupant;
  link?: CallLink;
  /** Whether this device joined later. */
  dials: boolean;
  attempts: number;
  /** When this device opens a link if there is none. */
  due?: number;
  /** Since when the room does not list the member. */
  absent?: number;
}

/** The occupants in a room's call. A visitor has lost the right to it. */
export const participantsOf = (room?: Room): Occupant[] => [...room?.people.values() ?? []].filter(({ call, role }) => call && role !== 'visitor');

export const unreachable = ({ link, attempts }: Member): boolean => !link?.established && attempts > 1;

export class GroupCall {
  state: 'starting' | 'joining' | 'joined' | 'ended' = 'starting';
  /** By nickname. */
  readonly members = new Map<string, Member>();
  readonly devices: CallDevices;
  readonly invite: Invite;
  /** The JID of the room or user in whose conversation the call was announced. */
  readonly conversation: string;
  since = 0;
  /** Why it ended, if the user should be told. */
  note = '';
  /** Whether it ended because the call has no room. */
  full = false;
  #presenceID = `call-${crypto.randomUUID()}`;
  #stage: Stage = 'preparing';
  #announced = 0;
  #dialed = 0;
  /** Whether the room has shown this device as ready. */
  #confirmed = false;
  #accompanied = Date.now();
  /** Whether the room was joined only for the call. */
  #visiting = false;
  /** Whether another device of the user has taken its place, so that the user has not left. */
  #replaced = false;
  #admitted?: () => void;
  #timer = 0;
  #shown = '';
  #session: Session;

  /** shared are the devices of a one-to-one call that this one replaces. */
  constructor(session: Session, conversation: string, invite: Invite, shared?: CallDevices) {
    this.#session = session;
    this.conversation = conversation;
    this.invite = invite;
    this.devices = shared?.share(() => this.#sendTracks()) ?? new CallDevices(session.settings, () => this.#sendTracks());
  }

  get ended(): boolean { return this.state === 'ended'; }

  get #room() { return this.#session.rooms.at(this.invite.room); }

  get #links() { return [...this.members.values()].flatMap(({ link }) => link ?? []); }

  /** Joins, and with `starts` invites the others. A failure ends the call with a note. */
  async join(camera: boolean, starts: boolean): Promise<void> {
    try {
      await this.#prepare(camera, starts);
      if (!this.ended) await this.#takeSeat();
      if (!this.ended && starts) await this.ring();
      if (!this.ended) await this.#say('accept'); // nobody takes part without an entry in the conversation
    } catch (error) {
      this.leave((error as Error).message);
    }
    if (this.ended) return;

    this.state = 'joined';
    this.since = Date.now();
    this.#announce('ready');
    this.#session.changed();
  }

  async #prepare(camera: boolean, starts: boolean) {
    const { calls, rooms, stream } = this.#session;
    if (!stream.online) throw new Error(tr`Not connected to the server.`);
    if (this.#isFull()) { this.#turnAway(); return; }

    await calls.loadPolicy();
    if (!calls.enabled) throw new Error(tr`Your administrator has turned off calls.`);

    const { devices } = this, speaks = !!devices.tracks.microphone || await devices.start('microphone'), { problem } = devices;
    if (!speaks && starts) throw new Error(problem); // one who joins can still listen and watch
    if (camera && !devices.tracks.camera) await devices.start('camera');
    if (!speaks) devices.problem = problem;
    if (this.ended) return;

    setTimeout(() => { if (this.state !== 'joined') this.leave(tr`The call could not be joined.`); }, joinTimeout);
    this.#visiting = !this.#room;
    if (this.#visiting) await rooms.enter(this.invite.room);
    await this.#room?.described;
  }

  #isFull() { return participantsOf(this.#room).filter(({ nick }) => nick !== this.#room?.nick).length >= maxParticipants; }

  #turnAway() {
    this.full = true;
    this.leave(tr`The call is full. It can have up to ${maxParticipants} people.`);
  }

  /** Resolves when the room has put this device into the order of the participants, or the call has ended. */
  #takeSeat() {
    const admitted = new Promise<void>((resolve) => { this.#admitted = resolve; });
    this.state = 'joining';
    this.#accompanied = Date.now();
    this.#timer = setInterval(() => this.#poll(), pollInterval);
    this.#announce('preparing');
    return admitted;
  }

  /** Posts an invitation, which rings the members of a group chat who are not in the call. */
  async ring(): Promise<void> {
    if (isForAnnouncements(this.#room)) return; // it would alert all readers, who cannot join

    const text = this.since ? tr`Join the call.` : this.invite.video ? tr`I started a video call.` : tr`I started a voice call.`;
    await this.#say('invite', xml`<body>${text}</body>`);
  }

  #say(step: Step, body?: unknown) { return sayStep(this.#session, this.conversation, step, this.invite, body); }

  #announce(stage: Stage) {
    const room = this.#room;
    this.#stage = stage;
    if (!room?.here) return;

    this.#announced = Date.now();
    room.call = mujiElement(stage);
    this.#sendPresence(room, this.#presenceID);
  }

  #sendPresence(room: Room, id: string) {
    this.#session.stream.send(xml`<presence to='${room.jid}/${room.nick}' id='${id}'>${statusFor(this.#session, room)}${room.call}</presence>`);
  }

  /** Takes the room's refusal of this call's presence; false for any other error. */
  refused(id: string | null, { condition, text }: { condition?: string, text?: string }): boolean {
    if (id !== this.#presenceID) return false;

    if (condition === 'policy-violation') this.#turnAway();
    else if (this.state !== 'joined' || ['forbidden', 'not-allowed'].includes(condition ?? '')) this.leave(text || tr`The call could not be joined.`);
    return true;
  }

  leave(note = ''): void {
    if (this.ended) return;
    const { state } = this, room = this.#room, last = !this.members.size;
    this.state = 'ended';
    this.note = note;
    clearInterval(this.#timer);
    this.#admitted?.();

    for (const link of this.#links) link.end('success');
    this.members.clear();
    this.devices.release();

    if (state === 'joined' && !this.#replaced) {
      const steps: Step[] = last ? ['left', 'retract'] : ['left'];
      for (const step of steps) this.#say(step).catch(() => {}); // the links' records have the end too
    }
    if (room) room.call = undefined;
    if (this.#visiting) this.#session.rooms.leave(this.invite.room);
    else if (room?.here && state !== 'starting') this.#sendPresence(room, this.#presenceID);
    this.#session.changed();
  }

  async shareScreen(): Promise<void> {
    const { calls } = this.#session;
    if (!await this.devices.start('screen')) return;

    await calls.loadPolicy();
    if (!calls.screenSharing) this.#screenRefused();
  }

  #screenRefused() {
    this.devices.problem = tr`Your administrator has turned off screen sharing.`;
    this.devices.stop('screen');
  }

  reconnected(): void { for (const link of this.#links) void link.reconnected(); }

  /** Ends the link with an occupant whom the room has removed. */
  removed(nick: string): void {
    this.members.get(nick)?.link?.end('gone');
    this.members.delete(nick);
  }

  /** Follows the room's presence. */
  sync(): void {
    if (this.state === 'starting' || this.ended) return;

    const room = this.#room, own = room?.people.get(room.nick);
    if (!room || room.problem) this.leave(room?.problem);
    else if (own?.role === 'visitor') this.leave(tr`You have no voice in this room, so you cannot take part in its call.`);
    else if (this.#confirmed && own?.call === 'preparing') this.#giveWay();
    else if (room.here && this.#session.stream.online) this.#follow(room, own?.call);
    else for (const member of this.members.values()) member.absent = undefined; // the list says nothing now
  }

  #giveWay() {
    this.#replaced = true;
    this.leave(tr`The call continues on another device.`);
  }

  #follow(room: Room, stage?: Stage) {
    const admits = stage === 'preparing' && this.#admitted;
    if (!admits && this.#admitted) return;

    const listed = participantsOf(room).filter(({ nick }) => nick !== room.nick);
    for (const occupant of listed) this.#list(occupant, !!admits);
    for (const [nick, member] of this.members) {
      if (listed.includes(member.occupant)) continue;
      member.absent ??= Date.now();
      const silenced = room.people.get(nick)?.role === 'visitor';
      if (!member.link || silenced || Date.now() - member.absent > absenceGrace) this.removed(nick);
    }

    this.#confirmed ||= stage === 'ready' && this.state === 'joined';
    if (admits) {
      this.#admitted = undefined;
      admits();
    }
    if (this.state === 'joined' && stage) for (const member of this.members.values()) this.#dial(room, member);
  }

  /** A member who prepares again has reloaded the page or changed devices, and is now the later one. */
  #list(occupant: Occupant, earlier: boolean) {
    const known = this.members.get(occupant.nick)?.occupant;
    const rejoins = known?.call === 'ready' && occupant.call === 'preparing';
    if (known && (rejoins || known.occupant !== occupant.occupant)) this.removed(occupant.nick);

    const member = this.members.get(occupant.nick) ?? { occupant, dials: earlier, attempts: 0 };
    this.members.set(occupant.nick, Object.assign(member, { occupant, absent: undefined }));
  }

  #dial(room: Room, member: Member) {
    if (member.link || member.occupant.call !== 'ready' || member.attempts >= maxAttempts) return;
    member.due ??= member.dials ? 0 : Date.now() + redialDelay.earlier;
    if (Date.now() < Math.max(member.due, this.#dialed + dialSpacing)) return;

    const { device, nick } = member.occupant, direct = room.features?.has('muc_nonanonymous') && device;
    member.attempts++;
    this.#dialed = Date.now();
    this.#open(room, member, { sid: crypto.randomUUID(), peer: direct || `${room.jid}/${nick}`, outgoing: true }).initiate(!!this.devices.tracks.camera);
    this.#sendTracks();
  }

  #open(room: Room, member: Member, options: { sid: string, peer: string, outgoing: boolean }) {
    const anonymous = options.peer.startsWith(`${room.jid}/`), own = anonymous ? `${room.jid}/${room.nick}` : this.#session.stream.jid;
    const link: CallLink = new CallLink(this.#session, { ...options, own, room: room.jid }, {
      ended: (reason) => this.#linkEnded(member, link, reason),
      screenRefused: () => this.#screenRefused(),
    });
    member.link = link;
    return link;
  }

  #linkEnded(member: Member, link: CallLink, reason: string) {
    if (member.link !== link || this.ended) return;
    member.link = undefined;
    member.due = Date.now() + (member.dials && reason !== 'success' ? redialDelay.later : redialDelay.earlier);
    if (link.established) member.attempts = 0;

    const { calls } = this.#session;
    if (reason === 'gone') void calls.loadPolicy().then(() => calls.enabled || this.leave(tr`Your administrator has turned off calls.`));
    queueMicrotask(() => this.#sendTracks()); // the others get the bandwidth
  }

  /** Takes a Jingle action of one of the links; false for any other. */
  receive(from: string, jingle: Element, reply: (error?: string) => void): boolean {
    const link = this.#links.find(({ channel }) => channel.sid === jingle.getAttribute('sid') && channel.peer === from);
    link?.receive(jingle, reply);
    return !!link;
  }

  /** Takes a session-initiate for this room's call. If both sides open a link at once, the lower ID wins. */
  offered(from: string, jingle: Element, reply: (error?: string) => void): void {
    const room = this.#room, sid = jingle.getAttribute('sid') ?? '';
    const member = [...this.members.values()].find(({ occupant: { device, nick }, absent }) => !absent && (from === device || from === `${room?.jid}/${nick}`));
    if (!room || !member || this.state !== 'joined') { reply('out-of-order'); return; }

    const own = member.link;
    if (own?.outgoing && !own.established && own.channel.sid < sid) { reply('tie-break'); return; }

    reply();
    own?.end('cancel');
    this.#open(room, member, { sid, peer: from, outgoing: false }).accept(jingle);
    this.#sendTracks();
  }

  #sendTracks() {
    if (this.ended) return;
    const links = this.#links, { tracks } = this.devices, limit = videoLimit(links.length, !!tracks.screen);
    for (const link of links) link.send({ ...tracks, limit });
    this.#session.changed();
  }

  #poll() {
    for (const link of this.#links) link.poll();
    this.sync();
    if (this.ended) return;

    const room = this.#room, now = Date.now();
    const lost = room?.here && !room.people.get(room.nick)?.call && now - this.#announced > announceInterval;
    if (lost) this.#announce(this.#stage);

    if (this.members.size && this.state === 'joined') this.#accompanied = now;
    if (now - this.#accompanied > aloneTimeout) this.leave(tr`The call ended because nobody else was in it.`);

    const shown = [...this.members].map(([nick, { link }]) => [nick, link?.speaking, link?.poor]).join();
    if (shown === this.#shown) return;
    this.#shown = shown;
    this.#session.changed();
  }
}

/** Sends a step of XEP-0482. It does not wait in the outbox, because it is wrong once the call has moved on. */
export function sayStep({ stream, rooms }: Session, to: string, step: Step, invite: Invite, body?: unknown): Promise<unknown> {
  const type = rooms.at(to) ? 'groupchat' : 'chat';
  const message = (id: string) => [xml`<message type='${type}' to='${to}' id='${id}'>${body}${stepElements(step, invite)}</message>`];
  return stream.deliver(message, to);
}
