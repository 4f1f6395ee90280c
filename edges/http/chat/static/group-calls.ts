// The group calls of a session: decides which ones are offered and which one rings, and routes stanzas to the one that is joined.

import type { Call } from './call.js';
import { ringTimeout } from './call-log.js';
import type { Conversations } from './conversations.js';
import { isDutyRoom } from './duty-rooms.ts';
import { GroupCall, participantsOf, sayStep, type Session as CallSession } from './group-call.ts';
import { acknowledge } from './jingle-channel.js';
import { bare, resource } from './message.js';
import { readInvite, stageIn, stepIn, type Invite } from './muji.ts';
import { isExternal } from './names.js';
import { refusal } from './stream.js';
import type { Message } from './timeline.js';
import { child, children, ns } from './xml.js';

const handoverTimeout = 15_000; // ms for the other user of a one-to-one call to follow into the group call
const elsewhereTimeout = 3_600_000; // ms for which a call in another room is offered
const removals = ['301', '307', '321', '322']; // status codes of XEP-0045

type Session = CallSession & {
  mood: string,
  talks: Conversations,
  rooms: { isGroupChat(jid: string): boolean },
  people: { roster: Map<string, { subscription?: string }> },
  calls: { active?: Call, live: Call[] },
};

/** An invitation in a conversation. duty is the conversation if it is with a duty, which rings during quiet hours too. */
export interface Offer extends Invite { conversation: string, m: Message, duty?: string }

export class GroupCalls {
  /** The call that is joined, or else the last one. */
  latest?: GroupCall;
  ringing?: Offer;
  /** The JIDs of the conversations that may have a call. */
  #watched = new Set<string>();
  /** Invitations that no longer ring in this page. */
  #silenced = new WeakSet<Message>();
  #syncing = false;
  #timer = 0;
  #session: Session;

  constructor(session: Session) { this.#session = session; }

  get active(): GroupCall | undefined { return this.latest?.ended ? undefined : this.latest; }

  /** Whether the user can join a call in a room now. */
  canJoin(jid: string): boolean {
    const { calls, rooms } = this.#session, room = rooms.at(jid);
    const silent = room && (!room.here || room.people.get(room.nick)?.role === 'visitor');
    return !!globalThis.RTCPeerConnection && calls.enabled && !silent && !this.active && !calls.active;
  }

  /** Starts the call of a room, or joins it if it has begun. */
  start(jid: string, video: boolean): Promise<void> {
    const running = participantsOf(this.#session.rooms.at(jid)).length > 0, known = running ? this.#lastOffer(jid) : undefined;
    const id = known?.room === jid ? known.id : crypto.randomUUID();
    return this.#join(jid, { id, room: jid, video }, !running);
  }

  answer(offer: Offer, video: boolean): Promise<void> {
    this.#silenced.add(offer.m);
    return this.#join(offer.conversation, { id: offer.id, room: offer.room, video }, false);
  }

  /** Stops the ringing, also on the user's other devices. */
  async decline(offer: Offer): Promise<void> {
    this.#silenced.add(offer.m);
    this.#session.changed();
    await sayStep(this.#session, offer.conversation, 'reject', offer);
  }

  /** Moves a one-to-one call into a group chat. The other user's page recognizes the invitation by the call's ID, and follows. */
  async extend(call: Call, jid: string): Promise<void> {
    if (call.ended) return;
    await this.#join(jid, { id: call.id, room: jid, video: !!call.devices.tracks.camera }, true, call);
    if (this.active) setTimeout(() => call.hangUp(), handoverTimeout);
  }

  async #join(conversation: string, invite: Invite, starts: boolean, replaced?: Call) {
    if (this.active || (this.#session.calls.active && !replaced)) return;
    replaced?.devices.stop('screen'); // it was shared with one person

    const call = new GroupCall(this.#session, conversation, invite, replaced?.devices);
    this.latest = call;
    this.#session.changed();
    await call.join(invite.video, starts);
  }

  /** Leaves the call, and a one-to-one call that it was about to replace. */
  leave(): void {
    const { active } = this;
    for (const call of this.#session.calls.live) if (call.devices === active?.devices) call.hangUp();
    active?.leave();
  }

  /** Takes a presence before its room does. True if it is the refusal of a call, which does not concern the room. */
  took(presence: Element): boolean {
    const from = presence.getAttribute('from') ?? '', type = presence.getAttribute('type');
    if (type === 'error') return !!this.latest?.refused(presence.getAttribute('id'), refusal(presence) as { condition?: string, text?: string });
    if (stageIn(presence) && this.#session.rooms.at(bare(from))) this.#watched.add(bare(from));

    const codes = children(child(presence, 'x', ns.mucUser), 'status').map((status: Element) => status.getAttribute('code') ?? '');
    const removed = type === 'unavailable' && codes.some((code: string) => removals.includes(code));
    if (removed && bare(from) === this.active?.invite.room) this.active?.removed(resource(from));
    return false;
  }

  /** Takes a live message. */
  message(el: Element): void { if (readInvite(el)) this.#watched.add(bare(el.getAttribute('from'))); }

  /** Takes a Jingle action that belongs to a group call; false for any other. */
  request(iq: Element): boolean {
    const jingle: Element = child(iq, 'jingle'), from = iq.getAttribute('from') ?? '', { active } = this;
    const reply = (error?: string) => acknowledge(this.#session.stream, iq, error);
    if (!jingle || iq.getAttribute('type') !== 'set') return false;
    if (active?.receive(from, jingle, reply)) return true;

    const room = child(jingle, 'muji', ns.muji)?.getAttribute('room');
    if (!room || jingle.getAttribute('action') !== 'session-initiate') return false;
    if (active && room === active.invite.room) active.offered(from, jingle, reply); else reply('out-of-order');
    return true;
  }

  /** The recent invitation of a conversation to a call in another room, of which no presence tells. */
  elsewhere(jid: string): Offer | undefined {
    const offer = this.#watched.has(jid) ? this.#lastOffer(jid) : undefined;
    return offer && offer.room !== jid && !this.#followedBy(offer, (m) => !!stepIn(m.el, 'retract')) ? offer : undefined;
  }

  #lastOffer(conversation: string): Offer | undefined {
    const talk = this.#session.talks.all.get(conversation), known = [talk?.summary?.preview, ...talk?.messages ?? []];
    const m = known.findLast((each) => readInvite(each?.el)), invite = readInvite(m?.el);
    return m && invite && { ...invite, conversation, m, duty: isDutyRoom(conversation) ? conversation : undefined };
  }

  /** Whether the conversation has a matching message from the invitation on. */
  #followedBy({ conversation, m }: Offer, matches: (m: Message) => boolean) {
    const timeline = this.#session.talks.all.get(conversation)?.timeline;
    return !!timeline?.since(m).some(matches);
  }

  /** The session calls it at every change. */
  sync(): void {
    if (this.#syncing) return;
    this.#syncing = true;
    try {
      this.active?.sync();
      this.#ring();
    } finally {
      this.#syncing = false;
    }
  }

  #ring() {
    const { calls, mood } = this.#session;
    const offers = [...this.#watched].flatMap((jid) => this.#openOffer(jid) ?? []);
    const call = calls.active, continued = call && offers.find((offer) => this.#continues(offer, call));
    if (continued) void this.#follow(continued, call);

    const offer = mood === 'dnd' ? undefined : offers.find(({ conversation }) => this.canJoin(conversation));
    if (offer?.m === this.ringing?.m) return;
    this.ringing = offer;
    clearTimeout(this.#timer);
    if (offer) this.#timer = setTimeout(() => this.#session.changed(), offer.m.time + ringTimeout - Date.now() + 1);
  }

  /** The invitation that waits for the user's answer. An ordinary room does not ring, nor does a stranger. */
  #openOffer(jid: string): Offer | undefined {
    const { rooms, people } = this.#session, room = rooms.at(jid);
    const rings = room ? rooms.isGroupChat(jid) || isDutyRoom(jid) : !isExternal(jid) || ['from', 'both'].includes(people.roster.get(jid)?.subscription ?? '');
    const offer = this.#lastOffer(jid), age = Date.now() - (offer?.m.time ?? 0), running = participantsOf(room).length > 0;
    const offeredElsewhere = offer?.room !== jid && age < elsewhereTimeout;
    if (!running && !offeredElsewhere) this.#watched.delete(jid);
    if (!offer || !rings || age > ringTimeout || offer.m.mine || this.#silenced.has(offer.m)) return undefined;

    const present = room?.people.get(room.nick)?.call, over = offer.room === jid && !running;
    const settled = (m: Message) => !!(stepIn(m.el, 'retract') ?? (m.mine && (stepIn(m.el, 'accept') ?? stepIn(m.el, 'reject'))));
    if (present) this.#silenced.add(offer.m);
    return present || over || this.#followedBy(offer, settled) ? undefined : offer;
  }

  /** Whether an invitation is the other user's continuation of a one-to-one call. */
  #continues({ id, room, conversation, m }: Offer, call: Call) {
    const { rooms } = this.#session, sender = rooms.at(conversation)?.people.get(resource(m.from));
    const ordinary = call.since > 0 && !call.gateway && !call.held && this.#session.calls.live.length === 1;
    return ordinary && id === call.id && room === conversation && rooms.inCluster(room) && sender?.jid === call.jid && !this.active;
  }

  async #follow(offer: Offer, call: Call) {
    this.#silenced.add(offer.m);
    await this.#join(offer.conversation, { id: offer.id, room: offer.room, video: false }, false, call);
    if (this.active) call.hangUp();
  }
}
