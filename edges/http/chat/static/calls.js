// The calls of a session: decides what rings, and routes stanzas to the one call that a page has at a time.

import { Call } from './call.js';
import { readCall, ringTimeout } from './call-log.js';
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
  /** @type {Call | undefined} the latest call, which may have ended */
  latest;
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
  }

  get active() { return this.latest?.ended ? undefined : this.latest; }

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
    if (this.active) return;
    const call = this.latest = this.#create({ id: crypto.randomUUID(), peer: jid, outgoing: true, video });
    if (call instanceof PhoneCall) call.calleeName = name;
    this.session.changed();
    await Promise.all([this.loadPolicy(), call.gateway && this.softphone.load()]);
    if (!this.session.stream.online) call.close(tr`Not connected to the server.`);
    else if (!this.enabled) call.close(tr`Your administrator has turned off calls.`);
    else if (call.gateway && !this.softphone.usable) call.close(tr`The softphone is no longer available to you. Contact your administrator.`);
    else await call.place();
  }

  /** The user logs out or closes the page. An incoming call keeps ringing on the other devices. */
  leave() { if (this.active?.state === 'ringing') this.active.close(); else this.active?.hangUp(); }

  /** @param {Element[]} services the domain's service discovery items, as read at login */
  discovered(services) { if (callsSupported()) this.softphone.load(services); }

  async online() {
    const call = this.active;
    this.#connectedAt = Date.now();
    call?.reconnected();
    if (!this.enabled) this.loadPolicy(); // otherwise each call reads it
    if (this.softphone.allowed) this.softphone.load(); // a report of voice messages may have been missed
    if (call?.state !== 'ringing') return;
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
    if (!signal) return;
    if (signal.action === 'propose') {
      if (!child(el, 'x', ns.mucUser)) await this.#proposed(from, signal, stamp(el));
      return;
    }
    if (signal.action !== 'ringing') this.#remember(from, signal.id);
    const call = this.active;
    if (signal.id !== call?.id) return;
    if (signal.action === 'reject' && signal.reason === 'tie-break' && bare(from) === call.jid) await this.#lostTie(call, from);
    else call.signalled(from, signal);
  }

  /** @param {Element} iq with a Jingle action */
  request(iq) {
    const { stream } = this.session, call = this.active;
    const jingle = child(iq, 'jingle'), from = iq.getAttribute('from') ?? '', id = jingle?.getAttribute('sid');
    const reply = (/** @type {string | undefined} */ error = undefined) => acknowledge(stream, iq, error);
    if (!id || iq.getAttribute('type') !== 'set') reply('bad-request');
    else if (call && call.id === id && from === call.channel.peer) call.receive(jingle, reply);
    else if (call && call.id === id && call.state === 'calling' && bare(from) === call.jid) reply('out-of-order'); // its proceed is still under way
    else if (jingle.getAttribute('action') !== 'session-initiate' || call?.id === id) reply('unknown-session');
    else if (!this.#isUser(bare(from))) reply('service-unavailable');
    else {
      reply();
      const contents = readContents(jingle), reason = unacceptable(contents) || (this.#known(from, id) && 'cancel');
      if (reason) new JingleChannel(stream, id, from).terminate(reason);
      else this.#incoming(from, id, contents.some((c) => c.media === 'video' && c.senders !== 'none'), jingle);
    }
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
  async #proposed(from, { id, media }, sent) {
    if (!media.length || !resource(from) || !this.#isUser(bare(from)) || (sent && Date.now() - sent > ringTimeout)) return;
    if (sent || Date.now() - this.#connectedAt < backlogPeriod) {
      const entry = await this.#archived(bare(from), id);
      if (entry?.outcome !== 'ringing' || Date.now() - entry.time > ringTimeout || this.session.stream.state === 'ended') return;
    }
    if (!this.#known(from, id)) this.#incoming(from, id, media.includes('video'));
  }

  /** @type {(from: string, id: string, video: boolean, offer?: Element) => void} */
  #incoming(from, id, video, offer) {
    const { session, active: own } = this, call = this.#create({ id, peer: from, outgoing: false, video });
    const crossed = !!own && !call.gateway && own.jid === call.jid && ['starting', 'calling'].includes(own.state);
    // An automatic response would tell a stranger that the user is online.
    const trusted = call.gateway || !isExternal(call.jid) || ['from', 'both'].includes(session.people.roster.get(call.jid)?.subscription);
    this.#remember(from, id);
    call.ring(offer);
    if (crossed && own.state === 'calling' && own.id < id && !offer) { call.end('tie-break'); return; }
    if (crossed) own.end('tie-break');
    else if (own?.channel.peer === from && own.state === 'reconnecting') own.end('connectivity-error');
    else if (own || session.mood === 'dnd') {
      if (offer || (own && trusted)) call.end('busy'); else call.close();
      return;
    }
    this.latest = call;
    this.loadPolicy();
    if (crossed) call.answer(own.video); else if (trusted) call.announceRinging();
  }
}
