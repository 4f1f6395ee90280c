// One call on this device, from ringing (XEP-0353) to its end.
//
// The caller decides which device gets the call: it sends the session-initiate to the first that proceeds.
// The page's proceed names no OMEMO device, so Conversations sends its DTLS fingerprint unencrypted.

import { CallDevices } from './call-devices.js';
import { failureOf, reasonOf, ringTimeout } from './call-log.js';
import { iceServers } from './ice-servers.js';
import { JingleChannel } from './jingle-channel.js';
import { readContents } from './jingle-sdp.js';
import { JingleSession, unacceptable } from './jingle-session.js';
import { bare, resource } from './message.js';
import { tr } from './texts.js';
import { child, children, ns, parse, xml } from './xml.js';

/** @import { CallSignal, Failure } from './call-log.js' */
/** @typedef {'starting' | 'calling' | 'ringing' | 'connecting' | 'connected' | 'reconnecting' | 'ended'} State */

const probeInterval = 3000;
const identityTimeout = 3000; // ms; without an answer, video is added as for any other client

/** The web chat's name in service discovery. */
export const clientName = 'Muster chat';

/** @type {(stream: any, device: string) => Promise<boolean>} */
export const isWebChat = async (stream, device) => {
  const answer = await stream.request('get', xml`<query xmlns='${ns.info}'/>`, device, identityTimeout).catch(() => undefined);
  return children(child(answer, 'query'), 'identity').some((el) => el.getAttribute('name') === clientName);
};

/** @type {(reason: string) => unknown} */
const because = (reason) => (reason === 'tie-break' ? [because('expired'), xml`<tie-break/>`] : xml`<reason xmlns='${ns.jingle}'><${reason}/></reason>`);

export class Call {
  /** @type {State} */
  state = 'starting';
  /** @type {JingleSession | undefined} */
  media;
  /** Whether the other party is the softphone gateway. */
  gateway = false;
  /** False until the number that the gateway calls has answered. */
  answered = true;
  connectTimeout = 90_000;
  reconnectTimeout = 90_000;
  /** When media first connected after the answer. */
  since = 0;
  /** Whether a device of the other user is ringing. */
  alerting = false;
  /** Whether the user has pressed Answer and the browser is opening the devices. */
  answering = false;
  /** Whether the other party has put the call on hold. */
  peerHeld = false;
  /** @type {string | undefined} JID of the duty for which it rings */
  duty;
  /** Why it ended, if the user should be told. */
  note = '';
  /** @type {Element | undefined} the session-initiate that was received */
  #offer;
  /** Whether it began with a session-initiate. Its call messages then stay in this page. */
  #direct = false;
  /** Whether another device of the user has responded too. */
  #contested = false;
  /** @type {Set<string>} */
  #declinedBy = new Set();
  /** @type {MediaStreamTrack | undefined} the screen, once the server has allowed it */
  #screen;
  #timer = 0;
  #messageID = '';

  /**
   * @param {any} session
   * @param {{id: string, peer: string, outgoing: boolean, video: boolean}} options peer is a bare JID until a device has answered
   */
  constructor(session, { id, peer, outgoing, video }) {
    this.session = session;
    this.id = id;
    this.jid = bare(peer);
    this.outgoing = outgoing;
    this.video = video;
    this.channel = new JingleChannel(session.stream, id, peer);
    this.devices = new CallDevices(session.settings, () => this.#tracksChanged());
  }

  get ended() { return this.state === 'ended'; }

  /** Whether the user has put the call on hold. */
  get held() { return this.devices.held; }

  /** @returns {string} the other party's */
  get name() { return this.session.name(this.jid); }

  /** The state as the user sees it. */
  get phase() { return this.state; }

  get ringback() { return this.state === 'calling'; }

  /**
   * Why the call ended, if the user should be told.
   * @type {(reason: string, failure?: Failure) => string}
   */
  explain(reason) {
    if (['', 'success', 'cancel', 'tie-break'].includes(reason)) return '';
    if (reason === 'busy') return tr`Busy`;
    if (reason === 'decline') return tr`Declined`;
    if (reason === 'timeout' || reason === 'expired') return tr`No answer`;
    if (reason === 'gone') return tr`The server ended the call, or the other user is no longer available.`;
    if (reason === 'connectivity-error') return tr`The call ended because the connection was lost.`;
    if (reason === 'failed-transport') return tr`No network path to the other user was found. Ask your administrator to check the TURN server.`;
    return tr`The call failed (${reason}).`;
  }

  /** @type {(action: string) => unknown} Further content of a call message. */
  extras() { return ''; }

  async place() {
    if (!await this.devices.start('microphone')) { this.close(this.devices.problem); return; }
    this.video &&= await this.devices.start('camera');
    if (this.ended) return;
    this.#enter('calling', ringTimeout, () => this.end('timeout'));
    this.#messageID = this.#propose();
  }

  /** @param {Element} [offer] the session-initiate of a caller that does not use call messages */
  ring(offer) {
    this.#enter('ringing', offer ? ringTimeout : 2 * ringTimeout, () => (offer ? this.end('timeout') : this.close()));
    if (!offer) return;
    this.#offer = offer;
    this.#direct = true;
    this.#createMedia();
    this.#propose();
  }

  announceRinging() {
    const ringing = xml`<ringing xmlns='${ns.calls}' id='${this.id}'/><no-store xmlns='${ns.hints}'/>`;
    if (this.#direct) this.channel.send('session-info', () => xml`<ringing xmlns='${ns.rtpInfo}'/>`, 1);
    else this.session.stream.send(xml`<message type='chat' to='${this.channel.peer}'>${ringing}</message>`);
  }

  /** @param {boolean} camera */
  async answer(camera) {
    if (this.state !== 'ringing' || this.answering) return;
    this.answering = true;
    const ready = await this.devices.start('microphone');
    if (ready && camera) await this.devices.start('camera');
    this.answering = false;
    this.session.changed();
    if (!ready || this.ended) return; // without a microphone it keeps ringing, also on the other devices
    this.#connect();
    this.#signal('proceed');
    if (this.#offer) this.media?.accept(this.#offer); else this.#probe();
  }

  async shareScreen() {
    if (!await this.devices.start('screen')) return;
    const track = this.devices.tracks.screen, { calls } = this.session;
    await calls.loadPolicy();
    const refused = !calls.screenSharing || (await this.media?.categorize('slides'))?.condition === 'not-allowed';
    if (track !== this.devices.tracks.screen) return;
    if (refused) {
      this.devices.problem = tr`Your administrator has turned off screen sharing.`;
      this.devices.stop('screen');
    } else this.#screen = track;
    this.#tracksChanged();
  }

  /** @param {boolean} held it takes effect in this page, whether or not the other client knows hold */
  async hold(held) {
    this.devices.hold(held);
    this.channel.send('session-info', () => xml`<${this.held ? 'hold' : 'unhold'} xmlns='${ns.rtpInfo}'/>`);
  }

  hangUp() { this.end(this.state === 'ringing' ? 'decline' : this.phase === 'calling' ? 'cancel' : 'success'); }

  /**
   * Ends the call and tells the other side.
   * @param {string} reason a Jingle reason
   */
  end(reason, note = this.state === 'ringing' ? '' : this.explain(reason)) {
    if (this.ended) return;
    if (this.#offer || (this.outgoing && this.media)) this.channel.terminate(reason);
    if (this.state === 'calling' || (this.state === 'ringing' && reason === 'timeout')) this.#signal('retract', because(reason));
    else if (this.state === 'ringing') this.#signal('reject', because(reason));
    else if (this.state !== 'starting' && (this.#offer || !this.#contested)) this.#signalEnd(reason);
    this.close(note);
  }

  /** Ends the call on this device only. */
  close(note = '') {
    if (this.ended) return;
    this.channel.closed = true;
    this.note = note;
    this.#enter('ended');
    this.media?.close();
    this.devices.release();
  }

  /**
   * Takes a call message with this call's ID.
   * @param {string} from
   * @param {CallSignal} signal
   */
  signalled(from, signal) {
    const { action, reason, failure } = signal;
    if (bare(from) === this.session.me) {
      if (this.outgoing || from === this.session.stream.jid || !['accept', 'proceed', 'reject'].includes(action)) return;
      if (this.state === 'ringing') this.close(); else this.#contested = true;
    } else if (this.state === 'calling' && bare(from) !== this.jid && this.session.duties?.at(this.jid)) {
      this.#signalledByHolder(from, signal);
    } else if (this.state === 'calling' && bare(from) === this.jid) {
      if (action === 'ringing') this.alerting = true;
      if (action === 'reject') this.close(this.explain(reason || 'decline'));
      if (action !== 'proceed' || !resource(from)) return;
      this.channel.peer = from;
      this.#connect();
      this.media?.initiate(this.video, !this.video && !this.gateway && isWebChat(this.session.stream, from));
    } else if (from === this.channel.peer && (action === 'finish' || (action === 'retract' && !this.outgoing))) {
      this.close(action === 'finish' && this.state !== 'ringing' ? this.explain(reason, failure) : '');
    }
  }

  /** @type {Call['signalled']} Only a duty's holders know the ID of a call to it. The call continues with the first who answers. */
  #signalledByHolder(from, signal) {
    if (signal.action === 'ringing') this.alerting = true;
    if (signal.action === 'reject') this.#declinedBy.add(bare(from));

    const allDeclined = signal.action === 'reject' && this.#declinedBy.size >= (this.session.duties?.at(this.jid)?.holders.length ?? 0);
    if (allDeclined) this.close(this.explain(signal.reason || 'decline'));
    if (signal.action !== 'proceed' || !resource(from)) return;

    this.jid = bare(from);
    this.signalled(from, signal);
  }

  /**
   * @param {string | null} id of a message that was refused for good
   * @param {string} text
   */
  bounced(id, text) { if (id === this.#messageID && this.state === 'calling') this.close(text || tr`The call could not be placed`); }

  /**
   * Takes a Jingle action from the other party's full JID.
   * @param {Element} jingle
   * @param {(error?: string) => void} reply
   */
  receive(jingle, reply) {
    const action = jingle.getAttribute('action');
    if (child(jingle, 'hold', ns.rtpInfo)) this.peerHeld = true;
    if (child(jingle, 'unhold', ns.rtpInfo)) this.peerHeld = false;
    if (child(jingle, 'active', ns.rtpInfo)) this.peerHeld = false;

    if (action === 'session-terminate') {
      reply();
      const reason = /^[a-z-]{1,32}$/.exec(reasonOf(jingle))?.[0] ?? 'success', proceeded = !['ringing', 'calling'].includes(this.state);
      if (proceeded && (this.#offer || this.outgoing)) this.#signalEnd(reason); // Dino sends none
      else if (this.#direct) this.#signal('retract');
      this.close(this.state === 'ringing' ? '' : this.explain(reason, failureOf(child(jingle, 'reason', ns.jingle))));
    } else if (!this.media) reply('out-of-order');
    else if (action !== 'session-initiate') this.media.receive(jingle, reply);
    else if (this.outgoing) reply('out-of-order');
    else {
      reply();
      if (this.#offer) return; // a repeat
      this.#offer = jingle;
      const reason = unacceptable(readContents(jingle));
      if (reason) this.end(reason); else this.media.accept(jingle);
    }
  }

  /** Tells the server that a new XMPP session continues the call, and finds out whether the other side has ended it. */
  async reconnected() {
    if (!this.#offer && !(this.outgoing && this.media)) return;
    if ((await this.channel.send('session-info', () => ''))?.condition !== 'item-not-found') return;
    if (this.gateway) this.end('gone'); else if (this.since) this.end('success');
  }

  /**
   * @param {State} state
   * @param {() => void} [expired]
   */
  #enter(state, timeout = 0, expired) {
    this.state = state;
    clearTimeout(this.#timer);
    if (expired) this.#timer = setTimeout(expired, timeout);
    this.session.changed();
  }

  #connect() {
    this.#enter('connecting', this.connectTimeout, () => this.end('failed-transport'));
    this.#createMedia();
    this.#tracksChanged();
  }

  /** No message tells a device that another one answered first, so it asks the caller. */
  #probe() {
    setTimeout(async () => {
      if (this.ended || this.#offer) return;
      const error = this.#contested ? await this.channel.send('session-info', () => xml`<active xmlns='${ns.rtpInfo}'/>`, 1) : undefined;
      if (error?.condition === 'item-not-found' && !this.#offer) this.close(tr`The call was answered or declined on another device.`); else this.#probe();
    }, probeInterval);
  }

  #createMedia() {
    this.media ??= new JingleSession(this.channel, this.outgoing ? 'initiator' : 'responder', {
      servers: () => iceServers(this.session),
      ended: (reason, text) => this.end(reason, text || undefined),
      changed: () => {
        if (this.ended) return;
        if (this.media?.connected) {
          if (this.answered) this.since ||= Date.now();
          this.#enter('connected');
        } else if (this.state === 'connected') {
          this.#enter('reconnecting', this.reconnectTimeout, () => this.end('connectivity-error'));
          if (this.gateway) this.reconnected(); // its node may have stopped
        } else this.session.changed();
      },
      videoRejected: () => {
        if (this.devices.tracks.camera || this.devices.tracks.screen) this.devices.problem = tr`The other user did not accept video.`;
        this.devices.stop('camera');
        this.devices.stop('screen');
      },
    }, this.gateway);
  }

  #tracksChanged() {
    const { microphone, camera, screen } = this.devices.tracks;
    if (this.#screen && this.#screen !== screen) {
      this.#screen = undefined;
      this.media?.categorize('speaker');
    }
    this.media?.setTracks({ audio: microphone, video: this.#screen ?? camera });
    this.session.changed();
  }

  #propose() { return this.#signal('propose', ['audio', this.video && 'video'].map((m) => m && xml`<description xmlns='${ns.rtp}' media='${m}'/>`)); }

  /** @param {string} reason */
  #signalEnd(reason) { this.#signal(this.answered ? 'finish' : 'retract', because(reason)); }

  /**
   * Sends a call message. Dino accepts a proceed only at its full JID.
   * @param {string} action
   * @param {unknown} [content]
   * @returns {string} its ID
   */
  #signal(action, content) {
    const { talks, me } = this.session, id = crypto.randomUUID(), body = xml`<${action} xmlns='${ns.calls}' id='${this.id}'>${content}${this.extras(action)}</${action}>`;
    if (this.#direct) {
      const [from, to] = action === 'propose' || action === 'retract' ? [this.jid, me] : [me, this.jid];
      talks.take(parse(String(xml`<message xmlns='${ns.client}' type='chat' from='${from}' to='${to}' id='${id}'>${body}</message>`)));
    } else {
      const markable = action === 'propose' && xml`<markable xmlns='${ns.markers}'/>`; // or calling would mark the conversation as read
      const hints = xml`<origin-id xmlns='${ns.sid}' id='${id}'/><store xmlns='${ns.hints}'/>${markable}`;
      talks.send(talks.get(this.jid), id, String(xml`<message type='chat' to='${this.channel.peer}' id='${id}'>${body}${hints}</message>`));
    }
    return id;
  }
}
