// A call with a telephone number, through the softphone gateway. docs/xmpp.md describes the protocol.
//
// The gateway proceeds at once, and accepts the session for early media, so neither means that the number has answered.

import { failureOf, type CallSignal, type Failure } from './call-log.js';
import { Call, type State } from './call.js';
import { bare } from './message.js';
import { phoneLabel } from './phone-numbers.ts';
import { tr } from './texts.ts';
import { child, ns, xml } from './xml.js';

const answerTimeout = 200_000; // ms; the gateway ends an unanswered call earlier
const mediaTimeout = 15_000; // ms without connectivity; the gateway cannot restart ICE

export const emergencyNotice = (): string => tr`Emergency numbers cannot be called from here. Use a phone.`;

const failureTexts = new Map([
  ['emergency', emergencyNotice],
  ['emergency-failed', () => tr`The emergency call did not get through. Use a phone.`],
  ['not-allowed', () => tr`You are not allowed to call this number.`],
  ['invalid-number', () => tr`This number is invalid or unknown. Check it and try again.`],
  ['too-many-calls', () => tr`Too many calls are in progress. Try again later.`],
  ['busy', () => tr`Busy`],
  ['declined', () => tr`Declined`],
  ['no-answer', () => tr`No answer`],
  ['unavailable', () => tr`The phone system is unavailable. Try again later, or use a phone.`],
  ['incompatible', () => tr`The phone system does not support this call’s audio format or encryption. Contact your administrator.`],
  ['media-failed', () => tr`The call ended because no audio connection to the server was possible.`],
  ['server-stopped', () => tr`The call ended because its server stopped. Call again.`],
  ['revoked', () => tr`The call ended because you are no longer allowed to use the softphone.`],
  ['transfer-failed', () => tr`The call could not be transferred.`],
  ['transferred', () => tr`The call was transferred.`],
]);

const failureText = ({ code, text }: Failure) => failureTexts.get(code)?.() ?? text;

export class PhoneCall extends Call {
  override gateway = true;
  /** Whether the gateway plays the phone system's tones or announcements before the answer. */
  earlyMedia = false;
  transferring = false;
  /** The name of the user whose number was clicked. */
  calleeName = '';
  /** The call that the user means to transfer to this one's party. */
  consultsFor?: PhoneCall;
  /** Who is on the call now, if the phone system has named a party since it began. */
  party?: { number: string, name: string };

  constructor(...[session, options]: ConstructorParameters<typeof Call>) {
    super(session, { ...options, video: false });
    this.answered = !this.outgoing;
    this.reconnectTimeout = mediaTimeout;
    if (this.outgoing) this.connectTimeout = answerTimeout;
  }

  override get name(): string {
    if (this.party) return phoneLabel(this.party.number, this.party.name);
    return this.calleeName ? phoneLabel(this.jid, this.calleeName) : this.session.calls.softphone.label(this.jid, this.id);
  }

  override get phase(): State { return !this.answered && ['connecting', 'connected'].includes(this.state) ? 'calling' : this.state; }

  override get ringback(): boolean { return this.phase === 'calling' && this.alerting && !this.earlyMedia; }

  override explain(reason: string, failure?: Failure): string {
    if (reason === 'gone' && !failure) return tr`The server ended the call, or stopped. Call again.`;
    if (reason === 'connectivity-error' && !failure) return tr`The call ended because the connection to the server was lost. Call again.`;
    return failureText(failure ?? { code: reason === 'failed-transport' ? 'media-failed' : '', text: '' }) || super.explain(reason);
  }

  override extras(action: string): unknown {
    const callee = this.calleeName && xml`<callee xmlns='${ns.softphone}' name='${this.calleeName}'/>`; // for the history
    if (action === 'propose' || action === 'proceed') return xml`<renegotiates xmlns='${ns.softphone}'/>${callee}`;
    return action === 'finish' && this.since > 0 && xml`<duration xmlns='${ns.softphone}' seconds='${Math.floor((Date.now() - this.since) / 1000)}'/>`;
  }

  override signalled(from: string, signal: CallSignal): void {
    const { action, reason, failure } = signal, dialed = this.outgoing && bare(from) === this.jid; // both can overtake the session-terminate
    if (dialed && action === 'reject') this.close(this.explain(reason || 'decline', failure));
    else if (dialed && action === 'finish' && this.since) this.end('success', this.explain(reason, failure)); // the own finish stores the duration
    else super.signalled(from, signal);
  }

  override receive(jingle: Element, reply: (error?: string) => void): void {
    const action = jingle.getAttribute('action');
    if (action === 'session-info') this.#info(jingle);
    if (action === 'session-accept') {
      this.earlyMedia = !!child(jingle, 'early', ns.softphone);
      this.answered ||= !this.earlyMedia;
    }
    super.receive(jingle, reply);
  }

  #info(jingle: Element) {
    const has = (name: string) => !!child(jingle, name, ns.rtpInfo), failure = failureOf(jingle);
    const party: Element | null = child(jingle, 'party', ns.softphone);
    if (party) this.party = { number: party.getAttribute('number') ?? '', name: party.getAttribute('name') ?? '' };
    if (has('ringing')) this.earlyMedia = false;
    if (child(jingle, 'early', ns.softphone)) this.earlyMedia = true;
    this.alerting ||= has('ringing');
    this.answered ||= has('active');
    if (failure) {
      this.transferring = false;
      this.devices.problem = failureText(failure);
    }
  }

  /** Whether tones can be sent, which includes menus that play before the answer. */
  get takesTones(): boolean { return this.state === 'connected' && !this.held; }

  get transferable(): boolean { return this.since > 0 && !this.ended && !this.transferring; }

  override async hold(held: boolean): Promise<void> {
    const error = await this.channel.send('session-info', () => xml`<${held ? 'hold' : 'unhold'} xmlns='${ns.rtpInfo}'/>`, 3);
    if (!error) this.devices.hold(held);
    this.devices.problem = !error ? '' : held ? tr`The call could not be put on hold. The other party may still hear you.` : tr`The call could not be resumed. Try again.`;
    this.session.changed();
  }

  /**
   * Starts a transfer (XEP-0251): a blind one to a JID, or an attended one to the party of another call.
   * It rejects if that is refused; a later failure is shown in the call.
   */
  async transfer(to: string | PhoneCall): Promise<void> {
    const target = typeof to === 'string' ? xml`to='${to}'` : xml`to='${to.channel.peer}' from='${this.session.stream.jid}' sid='${to.id}'`;
    this.transferring = true; // the outcome can arrive before the acknowledgement
    this.devices.problem = '';
    const error = await this.channel.send('session-info', () => xml`<transfer xmlns='${ns.transfer}' ${target}/>`, 1);
    if (error) this.transferring = false;
    this.session.changed();
    if (error && !this.ended) throw new Error(failureText(failureOf(error.element) ?? { code: 'transfer-failed', text: '' }));
  }
}
