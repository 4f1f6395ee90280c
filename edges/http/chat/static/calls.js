// The calls of a session: decides what rings, and routes stanzas to them.
//
// A page has up to two calls, if one is a telephone call. The second one rings or is on hold, so the parties never hear each other.
// A group call leaves room for no other.

import { Call } from './call.js';
import { readCall, ringTimeout } from './call-log.js';
import { GroupCalls } from './group-calls.ts';
import { JingleChannel, acknowledge } from './jingle-channel.js';
import { readContents } from './jingle-sdp.js';
import { unacceptable } from './jingle-session.js';
import { bare, resource, stamp } from './message.js';
import { isAlias, isExternal } from './names.js';
import { PhoneCall } from './phone-call.ts';
import { isPhone, numberOf } from './phone-numbers.ts';
import { Softphone } from './softphone.ts';
import { tr } from './texts.js';
import { child, children, ns, textOf, xml } from './xml.js';

/** @import { CallSignal } from './call-log.js' */
/** @import { Message } from './timeline.js' */

const maxRemembered = 500; // call IDs
const backlogPeriod = 5000; // ms after connecting in which a stanza may come from the session's queue

export const callsSupported = () => !!globalThis.RTCPeerConnection && !!navigator.mediaDevices;

export class Calls {
  /** @type {Call[]} the one that the user turned to last comes first. An ended call stays until another begins. */
  #all = [];
  /** Holding and resuming run one at a time. */
  #switching = Promise.resolve();
  enabled = true;
  screenSharing = true;
  /** @type {Set<string>} calls that must not start ringing, as "bare JID of the sender, space, ID" */
  #seen = new Set();
  #connectedAt = -Infinity;

  /** @param {any} session */
  constructor(session) {
    this.session = session;
    /** @type {Softphone} */
    this.softphone = new Softphone(session);
    /** @type {GroupCalls} */
    this.group = new GroupCalls(session);
  }

  /** The calls that have not ended. */
  get live() { return this.#all.filter((call) => !call.ended); }

  /** Those, and then the ended calls that have a note for the user. */
  get listed() { return [...this.live, ...this.#all.filter((call) => call.ended && call.note)]; }

  /** The call that the user hears, unless it is on hold. */
  get active() { return this.live.at(0); }

  /** Whether there is a call of any kind. */
  get engaged() { return !!(this.active ?? this.group.active); }

  /** The active call, or else one that has ended. */
  get latest() { return this.listed.at(0) ?? this.#all.at(0); }

  get ringing() { return this.live.find((call) => call.state === 'ringing'); }

  /** Whether there is room for a telephone call. */
  get lineFree() { return !this.group.active && this.live.length < 2 && this.live.every((call) => call.since > 0); }

  /** @type {(jid: string) => boolean} Whether the calls in progress leave room to call a JID. */
  hasRoomFor(jid) { return isPhone(jid) ? this.lineFree : !this.engaged; }

  /** @type {(jid: string) => boolean} */
  canCall(jid) { return this.#canRing(jid) && (!isPhone(jid) || (this.softphone.usable && !!numberOf(jid))); }

  /** @param {string} jid */
  #canRing(jid) { return this.enabled && this.#isUser(jid) && !isAlias(jid) && !this.session.blocking.entry(jid); }

  /** Reads the administrator's switches. The server enforces them. */
  async loadPolicy() {
    const { stream, domain } = this.session;
    const answer = await stream.get(xml`<query xmlns='${ns.info}'/>`, domain).catch(() => undefined);
    if (answer) this.takePolicy(answer);
  }

  /** @param {Element} answer the domain's service discovery information */
  takePolicy(answer) {
    const features = children(child(answer, 'query'), 'feature').map((f) => f.getAttribute('var'));
    this.enabled = !features.includes('urn:muster:calls:disabled');
    this.screenSharing = !features.includes('urn:muster:calls:screen-sharing-disabled');
    this.session.changed();
  }

  /**
   * @param {string} jid
   * @param {boolean} video
   * @param {string} [name] of the user who has a telephone number
   */
  async place(jid, video, name = '') {
    if (!this.hasRoomFor(jid)) return;
    const first = this.active, call = this.#create({ id: crypto.randomUUID(), peer: jid, outgoing: true, video });
    this.#all = [call, ...this.live];
    if (call instanceof PhoneCall) call.calleeName = name;
    this.session.changed();
    await Promise.all([this.loadPolicy(), call.gateway && this.softphone.load(), first && this.hold(first, true)]);
    if (!this.session.stream.online) call.close(tr`Not connected to the server.`);
    else if (!this.enabled) call.close(tr`Your administrator has turned off calls.`);
    else if (call.gateway && !this.softphone.usable) call.close(tr`The softphone is no longer available to you. Contact your administrator.`);
    else if (this.#talksBesides(call)) call.close(tr`The call could not be placed`);
    else await call.place();
  }

  /** @type {(call: Call, held: boolean) => Promise<void>} Only the active call can be resumed. A failure is shown in the call. */
  hold(call, held) {
    return this.#inTurn(async () => {
      const allowed = held || call === this.active;
      if (allowed && call.held !== held) await call.hold(held);
    });
  }

  /** @type {(call: Call, camera: boolean) => Promise<void>} Puts another call on hold first. If that fails, this one keeps ringing. */
  async answer(call, camera) {
    if (call !== this.active) await this.switchTo(call);
    if (call === this.active) await call.answer(camera);
  }

  /** @type {(call: Call) => Promise<void>} Puts the active call on hold, and resumes this one. */
  switchTo(call) {
    return this.#inTurn(async () => {
      const { active } = this;
      if (call.ended) return;
      if (active !== call && active?.since && !active.held) await active.hold(true);
      if (call.ended || this.#talksBesides(call)) return;

      this.#all = [call, ...this.#all.filter((other) => other !== call)];
      this.session.changed();
      if (call.held) await call.hold(false);
    });
  }

  /** The user logs out or closes the page. An incoming call keeps ringing on the other devices. */
  leave() {
    this.group.leave();
    for (const call of this.live) {
      if (call.state === 'ringing') call.close(); else call.hangUp();
    }
  }

  /** @param {Element[]} services the domain's service discovery items, as read at login */
  discovered(services) { if (callsSupported()) this.softphone.load(services); }

  async online() {
    const call = this.ringing;
    this.#connectedAt = Date.now();
    for (const each of this.live) each.reconnected();
    this.group.active?.reconnected();
    if (!this.enabled) this.loadPolicy(); // otherwise each call reads it
    if (this.softphone.allowed) this.softphone.load(); // a report of voice messages may have been missed
    if (!call) return;
    const entry = await this.#archived(call.jid, call.id); // carbon copies may have been missed
    if (entry && entry.outcome !== 'ringing' && call.state === 'ringing') call.close();
  }

  /** Rings for calls that began before this session. Call it once the conversations and the user's own presence are loaded. */
  async ringWaiting() {
    const { talks, people, me } = this.session;
    // The archive also has the proposals that the server withholds during do-not-disturb.
    if ([...people.devices.get(me)?.values() ?? []].some((device) => device.show === 'dnd')) return;
    await Promise.all([...talks.all.values()].filter((talk) => !talk.room && this.#canRing(talk.jid)).map((talk) => {
      const m = [...talk.messages, talk.summary?.preview].findLast((entry) => entry?.call && !entry.mine);
      return m && !this.#known(m.from, m.call.id) && this.#proposed(m.from, m.call, m.time);
    }));
  }

  /** @param {Element} el a live message or a carbon copy, never one from the archive */
  async message(el) {
    const from = el.getAttribute('from') ?? this.session.me, signal = readCall(el), error = child(el, 'error');
    if (error && error.getAttribute('type') !== 'wait') this.active?.bounced(el.getAttribute('id'), textOf(error, 'text', ns.stanzas));
    this.softphone.message(el);
    this.group.message(el);
    if (!signal) return;
    if (signal.action === 'propose') {
      if (!child(el, 'x', ns.mucUser)) await this.#proposed(from, signal, stamp(el));
      return;
    }
    if (signal.action !== 'ringing') this.#remember(from, signal.id);
    const call = this.#find(signal.id, from);
    if (!call) return;
    if (signal.action === 'reject' && signal.reason === 'tie-break' && bare(from) === call.jid) await this.#lostTie(call, from);
    else call.signalled(from, signal);
  }

  /** @param {Element} iq with a Jingle action */
  request(iq) {
    if (this.group.request(iq)) return;

    const { stream } = this.session;
    const jingle = child(iq, 'jingle'), from = iq.getAttribute('from') ?? '', id = jingle?.getAttribute('sid');
    const call = this.#find(id, from);
    const reply = (/** @type {string | undefined} */ error = undefined) => acknowledge(stream, iq, error);
    if (!id || iq.getAttribute('type') !== 'set') reply('bad-request');
    else if (call && from === call.channel.peer) call.receive(jingle, reply);
    else if (call && call.state === 'calling' && bare(from) === call.jid) reply('out-of-order'); // its proceed is still under way
    else if (jingle.getAttribute('action') !== 'session-initiate' || call) reply('unknown-session');
    else if (!this.#isUser(bare(from))) reply('service-unavailable');
    else {
      reply();
      const contents = readContents(jingle), reason = unacceptable(contents) || (this.#known(from, id) && 'cancel');
      if (reason) new JingleChannel(stream, id, from).terminate(reason);
      else this.#incoming(from, id, contents.some((c) => c.media === 'video' && c.senders !== 'none'), jingle);
    }
  }

  /** @type {(id: string | null | undefined, from: string) => Call | undefined} Callers choose the IDs, so two calls can share one. */
  #find(id, from) {
    const found = this.live.filter((call) => call.id === id);
    return found.find((call) => call.jid === bare(from)) ?? found[0];
  }

  /** @param {Call} call */
  #talksBesides(call) { return this.live.some((other) => other !== call && !other.held); }

  /** @param {() => Promise<void>} step */
  #inTurn(step) {
    const done = this.#switching.then(step);
    this.#switching = done.catch(() => {});
    return done;
  }

  /** @type {(options: ConstructorParameters<typeof Call>[1]) => Call} */
  #create(options) { return new (isPhone(options.peer) ? PhoneCall : Call)(this.session, options); }

  /** @param {string} jid */
  #isUser(jid) { return callsSupported() && jid !== this.session.me && !resource(jid) && !this.session.rooms.has(jid); }

  /** @type {(from: string, id: string) => void} */
  #remember(from, id) {
    const [oldest] = this.#seen.add(`${bare(from)} ${id}`);
    if (this.#seen.size > maxRemembered) this.#seen.delete(oldest);
  }

  /** @type {(from: string, id: string) => boolean} */
  #known(from, id) { return [bare(from), this.session.me].some((jid) => this.#seen.has(`${jid} ${id}`)); }

  /** @type {(jid: string, id?: string) => Promise<Message | undefined>} Returns an incoming call, by default the latest, up to date with the archive. */
  async #archived(jid, id) {
    const talk = this.session.talks.get(jid);
    talk.history.interrupt();
    await talk.history.catchUp();
    return talk.messages.findLast((/** @type {Message} */ m) => m.call && !m.mine && (!id || m.call.id === id));
  }

  /** @type {(own: Call, from: string) => Promise<void>} Answers the call that won a tie although it did not ring here, as during do-not-disturb. */
  async #lostTie(own, from) {
    const { call, outcome } = await this.#archived(own.jid) ?? {};
    if (own.state !== 'calling') return;
    // The rejection can overtake the winner's proposal, which then replaces this call when it arrives.
    if (call && outcome === 'ringing' && call.id < own.id) this.#incoming(from, call.id, call.media.includes('video'));
  }

  /**
   * @param {string} from
   * @param {CallSignal} signal
   * @param {number} [sent] when, if it was delayed
   */
  async #proposed(from, { id, media, duty }, sent) {
    if (!media.length || !resource(from) || !this.#isUser(bare(from)) || (sent && Date.now() - sent > ringTimeout)) return;
    if (sent || Date.now() - this.#connectedAt < backlogPeriod) {
      const entry = await this.#archived(bare(from), id);
      if (entry?.outcome !== 'ringing' || Date.now() - entry.time > ringTimeout || this.session.stream.state === 'ended') return;
    }
    if (!this.#known(from, id)) this.#incoming(from, id, media.includes('video'), undefined, duty);
  }

  /** @type {(from: string, id: string, video: boolean, offer?: Element, duty?: string) => void} */
  #incoming(from, id, video, offer, duty) {
    const { session, active: own } = this, call = this.#create({ id, peer: from, outgoing: false, video });
    const crossed = !!own && !call.gateway && own.jid === call.jid && ['starting', 'calling'].includes(own.state);
    // An automatic response would tell a stranger that the user is online.
    const trusted = call.gateway || !isExternal(call.jid) || ['from', 'both'].includes(session.people.roster.get(call.jid)?.subscription);
    const busy = this.engaged && !(this.softphone.callWaiting && this.lineFree && (own?.gateway || call.gateway));
    this.#remember(from, id);
    call.duty = duty;
    call.ring(offer);
    if (crossed && own.state === 'calling' && own.id < id && !offer) { call.end('tie-break'); return; }
    if (crossed) own.end('tie-break');
    else if (own?.channel.peer === from && own.state === 'reconnecting') own.end('connectivity-error');
    else if (busy || session.mood === 'dnd') {
      if (offer || (this.engaged && trusted)) call.end('busy'); else call.close();
      return;
    }
    this.#all = [...this.live, call];
    this.loadPolicy();
    if (crossed) call.answer(own.video); else if (trusted) call.announceRinging();
  }
}
