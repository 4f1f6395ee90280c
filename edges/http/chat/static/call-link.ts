// The Jingle session with one other participant of a group call.

import { isWebChat } from './call.js';
import { reasonOf } from './call-log.js';
import { iceServers } from './ice-servers.js';
import { JingleChannel } from './jingle-channel.js';
import { readContents } from './jingle-sdp.js';
import { JingleSession, unacceptable } from './jingle-session.js';
import type { Stream } from './stream.js';
import type { VideoLimit } from './video-limits.ts';
import { child } from './xml.js';

const connectTimeout = 45_000, reconnectTimeout = 90_000; // ms
const speechLevel = 0.02; // of full scale
const speechHold = 1000; // ms for which a pause still counts as speaking
const qualityInterval = 3000; // ms
const poorLoss = 0.05, poorRoundTrip = 0.5; // share of audio packets; seconds

export interface Sent { microphone?: MediaStreamTrack, camera?: MediaStreamTrack, screen?: MediaStreamTrack, limit: VideoLimit }

interface Session { stream: Stream, domain: string, changed(): void }

/** own is the JID by which the peer knows this device. */
interface Options { sid: string, peer: string, own: string, room: string, outgoing: boolean }

interface Events { ended(reason: string): void, screenRefused(): void }

export class CallLink {
  readonly channel: JingleChannel;
  readonly media: JingleSession;
  readonly outgoing: boolean;
  /** Whether media has ever flowed. */
  established = false;
  /** Whether the peer's video is a screen. */
  presenting = false;
  #lossy = false;
  #spoke = 0;
  #heard?: number;
  #measured = { at: 0, lost: 0, received: 0 };
  #sent?: Sent;
  /** The screen that the server was told of, and whether it has allowed it. */
  #screen?: { track: MediaStreamTrack, allowed: boolean };
  #deadline: number | undefined = Date.now() + connectTimeout;
  #session: Session;
  #on: Events;

  constructor(session: Session, { sid, peer, own, room, outgoing }: Options, on: Events) {
    this.#session = session;
    this.#on = on;
    this.outgoing = outgoing;
    this.channel = new JingleChannel(session.stream, sid, peer, { room, own });
    this.media = new JingleSession(this.channel, outgoing ? 'initiator' : 'responder', {
      servers: () => iceServers(session),
      ended: (reason) => this.end(reason),
      changed: () => this.#changed(),
      videoRejected: () => {}, // the others still get it
    }, false);
  }

  get speaking(): boolean { return Date.now() - this.#spoke < speechHold; }

  get poor(): boolean { return this.established && (this.#lossy || !this.media.connected); }

  initiate(video: boolean): void { this.media.initiate(video, !video && isWebChat(this.#session.stream, this.channel.peer)); }

  accept(offer: Element): void {
    const reason = unacceptable(readContents(offer));
    if (reason) this.end(reason); else this.media.accept(offer);
  }

  receive(jingle: Element, reply: (error?: string) => void): void {
    const action = jingle.getAttribute('action');
    if (action === 'session-initiate') { reply(); return; } // a repeat
    if (action === 'session-terminate') {
      reply();
      this.#close(reasonOf(jingle) || 'success');
      return;
    }

    const category: Element | null = child(child(child(jingle, 'content'), 'description'), 'category');
    if (category) this.presenting = category.getAttribute('name') === 'slides';
    this.media.receive(jingle, reply);
  }

  /** A screen is sent only after the server has seen its label, for the policy and the compliance record. */
  send(sent: Sent): void {
    this.#sent = sent;
    const screen = this.established ? sent.screen : undefined;
    if (screen !== this.#screen?.track) void this.#label(screen);

    const video = sent.screen ? this.#screen?.allowed && sent.screen : sent.camera;
    this.media.setTracks({ audio: sent.microphone, video: video || undefined }, sent.limit);
  }

  async #label(track?: MediaStreamTrack) {
    const screen = track && { track, allowed: false };
    this.#screen = screen;
    const error = await this.media.categorize(screen ? 'slides' : 'speaker');
    if (!screen || screen !== this.#screen || !this.#sent) return;

    screen.allowed = error?.condition !== 'not-allowed';
    if (screen.allowed) this.send(this.#sent); else this.#on.screenRefused();
  }

  /** Tells the server that a new XMPP session continues the link, and finds out whether the peer has ended it. */
  async reconnected(): Promise<void> {
    if (!this.established) return;
    const error = await this.channel.send('session-info', () => '');
    if (error?.condition === 'item-not-found') this.end('gone');
  }

  /** Call this several times a second. */
  poll(): void {
    if (Date.now() > (this.#deadline ?? Infinity)) { this.end(this.established ? 'connectivity-error' : 'failed-transport'); return; }

    const receiver = this.media.audioReceiver, { audioLevel = 0, rtpTimestamp } = receiver?.getSynchronizationSources()[0] ?? {};
    const fresh = rtpTimestamp !== this.#heard; // a client may send nothing during silence
    this.#heard = rtpTimestamp;
    if (fresh && audioLevel > speechLevel && this.media.connected && !this.media.peerMuted.audio) this.#spoke = Date.now();
    if (receiver && Date.now() - this.#measured.at > qualityInterval) this.#measure(receiver).catch(() => {}); // it may close meanwhile
  }

  async #measure(receiver: RTCRtpReceiver) {
    const before = this.#measured;
    before.at = Date.now();
    const all = [...(await receiver.getStats()).values()];
    const { packetsLost: lost = 0, packetsReceived: received = 0 } = all.find(({ type }) => type === 'inbound-rtp') ?? {};
    const roundTrip = all.find(({ type, nominated }) => type === 'candidate-pair' && nominated)?.currentRoundTripTime ?? 0;

    const expected = lost - before.lost + received - before.received;
    this.#lossy = lost - before.lost > poorLoss * expected || roundTrip > poorRoundTrip;
    this.#measured = { at: before.at, lost, received };
  }

  end(reason: string): void {
    if (this.channel.closed) return;
    this.channel.terminate(reason);
    this.media.close();
    this.#on.ended(reason);
  }

  #close(reason: string) {
    this.channel.closed = true;
    this.media.close();
    this.#on.ended(reason);
  }

  #changed() {
    const first = this.media.connected && !this.established;
    if (this.media.connected) this.#deadline = undefined; else this.#deadline ??= Date.now() + reconnectTimeout;
    this.established ||= first;
    if (first && this.#sent) this.send(this.#sent);
    this.#session.changed();
  }
}
