// Negotiates the media of a call: one RTCPeerConnection with an audio content and at most one video content.
// A shared screen replaces the camera in the video content, because Dino and Conversations display only one.
//
// A voice call between web chats reserves the video content with senders='none', so that a camera only replaces a track.
// Other clients would take that for a video call, so they get a content-add when the camera is turned on.
//
// ICE restart: a transport-info with new credentials and no candidates is an offer, and the first one with candidates answers it.
// Only an offer changes the receiver's credentials, so repeated and simultaneous restarts converge.

import { answerTo, fromSDP, isBundled, readContents, toSDP, writeBundle, writeContent, writeTransport } from './jingle-sdp.js';
import { limitSender } from './video-limits.ts';
import { children, ns, xml } from './xml.js';

/** @import { JingleChannel } from './jingle-channel.js' */
/** @import { Content } from './jingle-sdp.js' */
/** @typedef {'audio' | 'video'} Media */
/**
 * @typedef {object} Events
 * @property {() => Promise<RTCIceServer[] | undefined>} servers
 * @property {() => void} changed
 * @property {(reason: string, text?: string) => void} ended with a Jingle reason
 * @property {() => void} videoRejected
 */

/** @type {Media[]} */
const allMedia = ['audio', 'video'];
const maxCandidates = 200; // that wait for their content's description
const restartDelay = { initiator: 1000, responder: 5000 }; // ms without connectivity; some clients accept a restart only from the initiator
const restartInterval = 10_000; // ms until the second attempt; it doubles
const toneLength = 160; // ms
const closeDelay = 3000; // ms for the session-terminate to follow the end of DTLS

/** @type {(contents: Content[]) => string} Returns the Jingle reason for which a session is refused, if there is one. */
export const unacceptable = (contents) => {
  if (!contents.length || contents.some((c) => !c.media) || new Set(contents.map((c) => c.media)).size < contents.length) return 'unsupported-applications';
  if (contents.some((c) => !c.transport.ufrag || !c.transport.pwd)) return 'unsupported-transports';
  return contents.some((c) => !c.transport.fingerprint) ? 'security-error' : '';
};

export class JingleSession {
  /** @type {RTCPeerConnection | undefined} created only after the user has placed or answered the call */
  #pc;
  /** @type {Content[]} the peer's side. A content that it has not accepted is a placeholder. */
  #remote = [];
  /** @type {Set<string>} the names of the placeholders */
  #unaccepted = new Set();
  /** The name of the content whose content-add awaits an answer. */
  #adding = '';
  /** The name of the content to accept once its content-add is acknowledged. */
  #accepting = '';
  /** The name of the video content that was reserved at the start. */
  #reserved = '';
  #bundled = true;
  #established = false;
  #restarting = false;
  /** Whether the peer has yet to acknowledge this side's candidates of an ICE restart. */
  #announcingCandidates = false;
  #unacknowledgedCandidates = 0;
  #version = 0;
  /** @type {Set<string>} all that the peer has used */
  #ufrags = new Set();
  /** @type {{name: string, ufrag: string, candidate: string}[]} */
  #candidates = [];
  /** @type {Record<Media, MediaStreamTrack | undefined>} */
  #tracks = { audio: undefined, video: undefined };
  /** @type {import('./video-limits.ts').VideoLimit | undefined} */
  #videoLimit;
  #localStream = new MediaStream();
  #announcedMute = { audio: false, video: false };
  #queue = Promise.resolve();
  #restartTimer = 0;
  peerMuted = { audio: false, video: false };

  /**
   * @param {JingleChannel} channel
   * @param {'initiator' | 'responder'} role
   * @param {Events} on
   * @param {boolean} gateway whether the peer is the softphone gateway, which uses ICE lite, cannot restart ICE, and may change the codec
   */
  constructor(channel, role, on, gateway) {
    this.channel = channel;
    this.role = role;
    this.on = on;
    this.gateway = gateway;
  }

  get connected() {
    const transport = this.#pc?.getReceivers()[0]?.transport; // an added content may still be connecting
    return this.#pc?.connectionState === 'connected'
      || (this.#pc?.connectionState === 'connecting' && transport?.state === 'connected' && transport.iceTransport?.state === 'connected');
  }

  get audioReceiver() { return this.#transceiver(this.#content('audio')?.name ?? '')?.receiver; }

  /** @param {Media} media */
  remoteTrack(media) {
    const content = this.#content(media);
    const silent = !content || ['none', this.role].includes(content.senders) || (media === 'video' && this.peerMuted.video);
    return silent ? undefined : this.#transceiver(content.name)?.receiver.track;
  }

  /**
   * @param {boolean} video
   * @param {Promise<boolean> | boolean} reserveVideo
   */
  initiate(video, reserveVideo) {
    this.#run(async () => {
      const [pc, reserve] = await Promise.all([this.#open(), reserveVideo]);
      for (const media of video || reserve ? allMedia : ['audio']) pc.addTransceiver(media, { streams: [this.#localStream] });
      await pc.setLocalDescription();
      if (reserve) this.#reserved = this.#local()[1].name;
      this.#describe('session-initiate');
    });
  }

  /** @param {Element} jingle the session-initiate */
  accept(jingle) {
    this.#run(async () => {
      await this.#open();
      this.#bundled = isBundled(jingle);
      for (const content of readContents(jingle)) this.#store(content);
      this.#reserved = this.#remote.find((c) => c.media === 'video' && c.senders === 'none')?.name ?? '';
      await this.#applyOffer();
      const unusable = this.#local().find((c) => !c.media);
      if (unusable) throw new Error(`no common codec for content ${unusable.name}`);
      this.#describe('session-accept');
      this.#established = true;
      await this.#sendTracks();
    });
  }

  /**
   * @param {Record<Media, MediaStreamTrack | undefined>} tracks a missing or disabled one is muted
   * @param {import('./video-limits.ts').VideoLimit} [videoLimit]
   */
  setTracks(tracks, videoLimit) {
    this.#videoLimit = videoLimit;
    this.#tracks = tracks;
    this.#run(() => this.#sendTracks());
  }

  /**
   * Queues DTMF tones (RFC 4733).
   * @param {string} tones a comma is a pause
   * @returns {boolean} whether the peer has negotiated them
   */
  sendTones(tones) {
    const content = this.#content('audio'), dtmf = content && this.#transceiver(content.name)?.sender.dtmf;
    if (!dtmf || dtmf.canInsertDTMF === false || !content.attributes.some((a) => / telephone-event\//i.test(a))) return false;
    dtmf.insertDTMF(dtmf.toneBuffer + tones, toneLength);
    return true;
  }

  /**
   * Marks the video as a screen (XEP-0507), for the server's policy and compliance record, or as a camera again.
   * @param {'slides' | 'speaker'} category
   */
  async categorize(category) {
    if (category === 'slides') await this.#run(() => this.#addVideo());
    const content = this.#content('video') ?? this.#named(this.#adding);
    const description = xml`<description xmlns='${ns.rtp}' media='video'><category xmlns='urn:xmpp:jingle:apps:category:0' name='${category}'/></description>`;
    return content
      && this.channel.send('description-info', () => xml`<content creator='${content.creator}' name='${content.name}'>${description}</content>`, 3);
  }

  /**
   * @param {Element} jingle
   * @param {(error?: string) => void} reply
   */
  receive(jingle, reply) {
    this.#run(async () => {
      /** @type {string | void} */
      let error = 'bad-request';
      try { error = await this.#handle(jingle, readContents(jingle)); } finally { reply(error || undefined); }
      if (this.#accepting) this.#describe('content-accept', this.#accepting);
      this.#accepting = '';
      await this.#sendTracks();
    });
  }

  close() {
    clearTimeout(this.#restartTimer);
    this.#pc?.close();
  }

  /** @param {() => Promise<void> | void} step runs after all earlier ones */
  #run(step) {
    return this.#queue = this.#queue.then(async () => {
      if (this.channel.closed) return;
      await step();
      await this.#addCandidates();
      this.on.changed();
    }).catch((error) => {
      if (this.channel.closed) return;
      console.warn('call negotiation failed:', error.message);
      this.on.ended('failed-application');
    });
  }

  async #open() {
    const iceServers = await this.on.servers() ?? await this.on.servers(); // the first request may have been lost in a failover
    if (this.channel.closed) throw new Error('the call has ended');
    const pc = this.#pc = new RTCPeerConnection({ iceServers });
    pc.onicecandidate = ({ candidate }) => { if (candidate && / udp /i.test(candidate.candidate)) this.#run(() => this.#sendCandidate(candidate)); };
    pc.onconnectionstatechange = () => {
      const transport = pc.getReceivers()[0]?.transport; // a peer that lost its XMPP session can still close DTLS
      if (transport) transport.onstatechange = () => { if (transport.state === 'closed') setTimeout(() => this.on.ended('success'), closeDelay); };
      if (this.connected) {
        clearTimeout(this.#restartTimer);
        this.#restartTimer = 0;
      } else if (['disconnected', 'failed'].includes(pc.connectionState) && !this.#restartTimer && !this.gateway) this.#restartAfter(restartDelay[this.role]);
      this.on.changed();
    };
    return pc;
  }

  get #connection() { return /** @type {RTCPeerConnection} */ (this.#pc); }

  /** @param {string} name */
  #named(name) { return this.#remote.find((c) => c.name === name); }

  /** @param {Media} media */
  #content(media) { return this.#remote.find((c) => c.media === media && !this.#unaccepted.has(c.name)); }

  /** @param {string} name */
  #transceiver(name) { return this.#pc?.getTransceivers().find((t) => t.mid === name); }

  /** @returns {Content[]} */
  #local() {
    return fromSDP(this.#pc?.localDescription?.sdp ?? '').map((content) => {
      const { creator, senders } = this.#named(content.name) ?? { ...content, senders: content.name === this.#reserved ? 'none' : content.senders };
      return { ...content, creator, senders };
    });
  }

  // ---- offers and answers

  /**
   * @param {string} action
   * @param {string} [only] a content's name
   */
  async #describe(action, only) {
    const all = this.#local(), body = [all.filter((c) => !only || c.name === only).map(writeContent), this.#bundled && writeBundle(all)];
    const error = await this.channel.send(action, () => body);
    if (error && !only) this.on.ended('general-error', error.text);
    else if (error && action === 'content-add' && error.condition !== 'conflict') this.#run(() => this.#removed(only ?? ''));
  }

  /** @param {Content} content */
  #store(content) {
    if (this.#established && (this.#bundled || !content.transport.fingerprint)) content.transport = { ...this.#remote[0].transport };
    const at = this.#remote.findIndex((c) => c.name === content.name);
    this.#remote[at < 0 ? this.#remote.length : at] = content;
    this.#unaccepted.delete(content.name);
    this.#ufrags.add(content.transport.ufrag);
    this.#queueCandidates(content);
  }

  /** @param {Content[]} contents */
  #toSDP(contents) { return toSDP(contents, this.#bundled, ++this.#version, this.gateway); }

  /** Applies the peer's side as an offer, and answers it. */
  async #applyOffer() {
    const pc = this.#connection;
    const offer = this.#remote.map((c) => ({ ...c, transport: { ...c.transport, setup: (!this.#established && c.transport.setup) || 'actpass' } }));
    await pc.setRemoteDescription({ type: 'offer', sdp: this.#toSDP(offer) });
    for (const transceiver of pc.getTransceivers().filter((t) => t.direction === 'recvonly')) {
      transceiver.direction = 'sendrecv';
      transceiver.sender.setStreams?.(this.#localStream);
    }
    await pc.setLocalDescription();
    this.#local().forEach(({ transport }, n) => { this.#remote[n].transport.setup = transport.setup === 'active' ? 'passive' : 'active'; });
  }

  /** Applies the peer's side as an answer. Jingle answers each change on its own, so the browser's offer may be settled already. */
  async #applyAnswer() {
    const pc = this.#connection;
    if (pc.signalingState === 'stable') await pc.setLocalDescription();
    await pc.setRemoteDescription({ type: 'answer', sdp: this.#toSDP(answerTo(this.#local(), this.#remote)) });
  }

  async #settleOffer() { if (this.#connection.signalingState !== 'stable') await this.#applyAnswer(); }

  /**
   * @param {Element} jingle
   * @param {Content[]} contents
   * @returns {Promise<string | void>} an error condition
   */
  async #handle(jingle, contents) {
    const action = jingle.getAttribute('action');
    if (action === 'session-accept') return this.role === 'initiator' ? this.#accepted(contents, isBundled(jingle)) : 'out-of-order';
    if (action === 'session-info') return this.#info(jingle);
    if (action === 'transport-info') return this.#transportInfo(contents);
    if (action === 'description-info') return this.gateway ? this.#codecChanged(contents) : undefined;
    if (!action?.startsWith('content-')) return 'feature-not-implemented';
    if (!this.#established) return action === 'content-modify' ? undefined : 'out-of-order'; // the session-accept repeats the senders
    if (action === 'content-add' && this.#adding && this.role === 'initiator') return 'tie-break';
    for (const content of contents.slice(0, allMedia.length)) {
      const known = this.#named(content.name);
      if (action === 'content-add') await this.#added(content);
      else if (!known) return 'bad-request';
      else if (action === 'content-modify' && known.name === this.#reserved && content.senders !== 'none') this.#useReserved(known);
      else if (action === 'content-modify') known.senders = content.senders;
      else if (action === 'content-reject' || action === 'content-remove') await this.#removed(content.name);
      else if (action === 'content-accept' && content.name === this.#adding) {
        this.#adding = '';
        this.#store(content);
        await this.#applyAnswer();
      }
    }
    return undefined;
  }

  /**
   * @param {Content[]} contents
   * @param {boolean} bundled
   */
  async #accepted(contents, bundled) {
    if (this.#established) return;
    const reason = unacceptable(contents);
    if (reason) { this.on.ended(reason); return; }
    this.#bundled = bundled;
    for (const offered of this.#local()) {
      const content = contents.find((c) => c.name === offered.name);
      if (content) this.#store(content); else this.#placeholder(offered, contents[0]);
    }
    await this.#applyAnswer();
    this.#established = true;
    if (this.#unaccepted.size) this.on.videoRejected();
  }

  /** @param {Content[]} contents */
  async #codecChanged([content]) {
    const known = content?.media && this.#named(content.name);
    if (!known || !this.#established) return;
    Object.assign(known, { formats: content.formats, attributes: content.attributes });
    await this.#applyOffer();
  }

  // ---- tracks and the video content

  async #sendTracks() {
    if (!this.#established) return;
    if (this.#tracks.video) await this.#addVideo();
    for (const media of allMedia) {
      const content = this.#content(media), track = this.#tracks[media];
      if (!content) continue;
      const id = xml`creator='${content.creator}' name='${content.name}'`, sender = this.#transceiver(content.name)?.sender;
      const allowed = () => ['both', this.role].includes(content.senders);
      if (track && content.name === this.#reserved) this.#useReserved(content);
      if (track && !allowed() && media === 'video' && this.#announcedMute.video) { // the user has just turned it on
        content.senders = content.senders === 'none' ? this.role : 'both';
        this.channel.send('content-modify', () => xml`<content ${id} senders='${content.senders}'/>`);
      }
      const sent = (allowed() && track) || null;
      if (sender?.track !== sent) await sender?.replaceTrack(sent);
      if (sender && sent && media === 'video' && this.#videoLimit) await limitSender(sender, this.#videoLimit).catch(() => {}); // the next change tries again
      if (this.#announcedMute[media] === !track?.enabled) continue;
      this.#announcedMute[media] = !track?.enabled;
      this.channel.send('session-info', () => xml`<${this.#announcedMute[media] ? 'mute' : 'unmute'} xmlns='${ns.rtpInfo}' ${id}/>`);
    }
  }

  /**
   * Opens the reserved content in both directions, so that simultaneous changes agree. The description makes the server record video.
   * @param {Content} content
   */
  #useReserved(content) {
    if (content.senders === 'both') return;
    content.senders = 'both';
    const description = xml`<description xmlns='${ns.rtp}' media='video'/>`;
    this.channel.send('content-modify', () => xml`<content creator='${content.creator}' name='${content.name}' senders='both'>${description}</content>`);
  }

  /** @param {Element} jingle */
  #info(jingle) {
    for (const info of children(jingle, null, ns.rtpInfo).filter((el) => ['mute', 'unmute'].includes(el.localName))) {
      const name = info.getAttribute('name');
      for (const media of allMedia) if (!name || media === (this.#named(name)?.media ?? name)) this.peerMuted[media] = info.localName === 'mute';
    }
  }

  /**
   * Stands in for the answer to a content, so that ICE can restart while the other user decides.
   * @param {Content} offered
   * @param {Content} accepted
   */
  #placeholder(offered, accepted) {
    this.#store({ ...offered, creator: this.role, attributes: offered.attributes.filter((a) => !a.startsWith('ssrc')), transport: { ...accepted.transport } });
    this.#unaccepted.add(offered.name);
  }

  async #addVideo() {
    if (this.#adding || this.#content('video')) return;
    if (!this.#unaccepted.size) {
      await this.#settleOffer();
      this.#connection.addTransceiver('video', { streams: [this.#localStream] });
      await this.#connection.setLocalDescription();
      this.#placeholder(this.#local()[this.#remote.length], this.#remote[0]);
    }
    [this.#adding] = this.#unaccepted;
    this.#describe('content-add', this.#adding);
  }

  /** Undoes the own content-add. If an ICE restart has settled its offer, the placeholder remains. */
  async #withdrawVideo() {
    const name = this.#adding, transceiver = this.#transceiver(name);
    this.#adding = '';
    if (!transceiver || transceiver.currentDirection) return;
    await this.#connection.setLocalDescription({ type: 'rollback' });
    transceiver.stop();
    this.#remote.pop();
    this.#unaccepted.delete(name);
  }

  /** @param {Content} content accepting it does not turn on the camera */
  async #added(content) {
    const video = this.#content('video');
    if (video?.name === content.name) return; // a repeat
    if (content.media !== 'video' || video || this.#named(content.name)?.media === 'audio' || this.#unaccepted.size > allMedia.length) {
      this.channel.send('content-reject', () => xml`<content creator='${content.creator}' name='${content.name}'/>`);
      return;
    }
    await this.#withdrawVideo();
    await this.#settleOffer();
    this.#store(content);
    await this.#applyOffer();
    this.#accepting = content.name;
  }

  /** @param {string} name */
  async #removed(name) {
    if (name === this.#adding) await this.#withdrawVideo();
    else if (name === this.#content('video')?.name) {
      this.#unaccepted.add(name);
      await this.#transceiver(name)?.sender.replaceTrack(null);
    } else return;
    this.peerMuted.video = this.#announcedMute.video = false;
    this.on.videoRejected();
  }

  // ---- ICE

  /** @param {RTCIceCandidate} found */
  #sendCandidate({ candidate, sdpMid, usernameFragment }) {
    this.#unacknowledgedCandidates++;
    this.channel.send('transport-info', () => {
      const content = this.#local().find((c) => c.name === sdpMid && (!usernameFragment || c.transport.ufrag === usernameFragment));
      return !!content && writeTransport(content, [candidate]);
    }).then(() => this.#run(() => { if (!--this.#unacknowledgedCandidates) this.#announcingCandidates = false; }));
  }

  /** @param {Content} content */
  #queueCandidates({ name, transport: { ufrag }, candidates }) {
    this.#candidates = this.#candidates.concat(candidates.map((candidate) => ({ name, ufrag, candidate }))).slice(0, maxCandidates);
  }

  /**
   * In an ICE restart, Chromium must have Firefox's candidates before Firefox's connectivity checks arrive. Otherwise it prunes their
   * sources as peer-reflexive, and keeps sending to the old candidates, where Firefox answers checks but discards media.
   * So Firefox waits, whichever side restarts, and other browsers must not.
   */
  get #defersChecks() { return this.#announcingCandidates && /^o=mozilla/m.test(this.#connection.localDescription?.sdp ?? ''); }

  async #addCandidates() {
    for (const entry of this.#established && !this.#defersChecks ? this.#candidates.splice(0) : []) {
      const { name, ufrag, candidate } = entry, content = this.#named(name);
      if (!content || this.#unaccepted.has(name)) this.#candidates.push(entry);
      else if (!ufrag || ufrag === content.transport.ufrag) await this.#connection.addIceCandidate({ sdpMid: name, candidate }).catch(() => {});
    }
  }

  /**
   * @param {Content[]} contents
   * @returns {Promise<string | void>}
   */
  async #transportInfo(contents) {
    const renewed = contents.filter(({ name, transport: { ufrag, pwd } }) => ufrag && pwd && !this.#ufrags.has(ufrag)
      && this.#named(name) && !this.#unaccepted.has(name));
    if (renewed.length) {
      const offer = renewed.every((c) => !c.candidates.length && !['active', 'passive'].includes(c.transport.setup));
      if (offer && this.#restarting && this.role === 'initiator') return 'tie-break';
      const answer = !offer || this.#restarting; // after a tie, the responder's new credentials serve as its answer
      if (!answer) {
        await this.#settleOffer();
        await this.#refreshServers();
      }
      for (const content of this.#remote) {
        const { ufrag, pwd } = (this.#bundled ? renewed[0] : renewed.find((c) => c.name === content.name) ?? content).transport;
        Object.assign(content.transport, { ufrag, pwd });
      }
      for (const { transport } of renewed) this.#ufrags.add(transport.ufrag);
      this.#restarting = false;
      if (!answer) this.#announcingCandidates = true;
      await (answer ? this.#applyAnswer() : this.#applyOffer());
      if (!answer && !this.connected) this.#restartAfter(3 * restartInterval);
    }
    for (const content of contents) this.#queueCandidates(content);
    await this.#addCandidates(); // before the acknowledgment, which starts Firefox's checks
    return undefined;
  }

  async #refreshServers() {
    const iceServers = await this.on.servers(), pc = this.#connection;
    if (iceServers) pc.setConfiguration({ ...pc.getConfiguration(), iceServers });
  }

  /** @param {number} delay */
  #restartAfter(delay, interval = restartInterval) {
    clearTimeout(this.#restartTimer);
    const timer = this.#restartTimer = setTimeout(() => this.#run(async () => {
      if (timer !== this.#restartTimer) return;
      if (!this.channel.stream.online || !this.#established) { this.#restartAfter(restartDelay.initiator, interval); return; }
      await this.#refreshServers();
      if (timer !== this.#restartTimer) return;
      this.#restartAfter(interval, 2 * interval);
      await this.#restart();
    }), delay);
  }

  async #restart() {
    const pc = this.#connection;
    await pc.setLocalDescription(await pc.createOffer({ iceRestart: true }));
    this.#restarting = true;
    this.#announcingCandidates = true;
    const contents = this.#local().filter((c) => !this.#unaccepted.has(c.name));
    const current = () => this.#restarting && this.#local()[0].transport.ufrag === contents[0].transport.ufrag;
    this.channel.send('transport-info', () => current() && contents.map((c) => writeTransport(c, [])))
      .then((error) => { if (error?.condition === 'item-not-found') this.on.ended('gone'); });
  }
}
