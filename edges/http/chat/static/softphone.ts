// What the softphone gateway offers to this user: the right to call, emergency numbers and voice messages.

import type { Conversation } from './conversation.js';
import type { Conversations } from './conversations.js';
import { dialable, gatewayOf, isPhone, numberOf, phoneLabel } from './phone-numbers.ts';
import type { Stream } from './stream.js';
import type { Message } from './timeline.js';
import { child, children, ns, textOf, xml } from './xml.js';

const maxAge = 300_000; // ms after which the offer is requested again
const maxRecent = 30; // calls in the list, and conversations that are loaded for it

interface Session { calls: { enabled: boolean }, domain: string, stream: Stream, talks: Conversations, changed(): void }

export interface Voicemail { waiting: boolean, count: number }

const isTrue = (value?: string | null) => value === '1' || value === 'true';

const partyName = (m?: Message) => (m?.mine ? m.calleeName || m.call?.callee : m?.call?.name) ?? '';

export class Softphone {
  /** The user's own number. */
  number = '';
  emergencyRouted = false;
  callWaiting = false;
  voicemailPilot = '';
  /** count is 0 if the phone system reports only that messages are waiting. */
  voicemail: Voicemail = { waiting: false, count: 0 };
  /** Whether the administrator lets the user use it. */
  allowed = false;
  #emergencyNumbers: string[] = [];
  #requested = 0;
  #session: Session;

  constructor(session: Session) { this.#session = session; }

  get #gateway() { return gatewayOf(this.#session.domain); }

  /** Whether the user may place calls. The page is rendered again when that changes. */
  get usable(): boolean {
    if (this.#requested && Date.now() - this.#requested > maxAge && this.#session.stream.online) void this.load();
    return this.allowed && this.#session.calls.enabled;
  }

  /** Never rejects. After a failure, the previous offer stays; the server enforces the current one. */
  async load(services?: Element[]): Promise<void> {
    const { stream, domain } = this.#session;
    this.#requested = Date.now();
    try {
      const items: Element[] = services ?? children(child(await stream.get(xml`<query xmlns='${ns.items}'/>`, domain), 'query'), 'item');
      const listed = items.some((item) => item.getAttribute('jid') === this.#gateway); // else the server would look for a remote domain
      this.#take(listed ? child(await stream.get(xml`<query xmlns='${ns.info}'/>`, this.#gateway), 'query') : null);
    } catch (error) {
      if (error instanceof TypeError) reportError(error);
    }
  }

  #take(info: Element | null) {
    const fields: Element[] = children(child(info, 'x', ns.data), 'field');
    const values = (name: string): string[] => children(fields.find((f) => f.getAttribute('var') === name), 'value').map((v: Element) => v.textContent);
    this.allowed = isTrue(values('allowed')[0]);
    this.number = values('number')[0] ?? '';
    this.#emergencyNumbers = values('emergency-numbers');
    this.emergencyRouted = isTrue(values('emergency-routed')[0]);
    this.callWaiting = isTrue(values('call-waiting')[0]);
    this.voicemailPilot = dialable(values('voicemail-pilot')[0] ?? '');
    this.voicemail = { waiting: isTrue(values('voicemail-waiting')[0]), count: Number(values('voicemail-new')[0]) || 0 };
    this.#session.changed();
  }

  /** Takes a live message, which may report voice messages. */
  message(el: Element): void {
    const report: Element | null = child(el, 'voicemail', ns.softphone);
    if (!report || el.getAttribute('from') !== this.#gateway) return;
    this.voicemail = { waiting: isTrue(report.getAttribute('waiting')), count: Number(report.getAttribute('new')) || 0 };
  }

  jidOf(number: string): string { return `${number}@${this.#gateway}`; }

  /** Whether the gateway will refuse a number as an emergency number. It knows further spellings. */
  refusesEmergency(number: string): boolean { return !this.emergencyRouted && this.#emergencyNumbers.includes(number.replace(/#$/, '')); }

  /** The number of a user's line (XEP-0100); '' if the gateway names none. It rejects if the lookup fails. */
  async lineOf(jid: string): Promise<string> {
    try {
      const answer = await this.#session.stream.set(xml`<query xmlns='jabber:iq:gateway'><prompt>${jid}</prompt></query>`, this.#gateway);
      return numberOf(textOf(child(answer, 'query'), 'jid'));
    } catch (error) {
      if ((error as { condition?: string }).condition === 'item-not-found') return '';
      throw error;
    }
  }

  /** The loaded calls with a number, latest last. */
  #entries(jid: string): Message[] {
    const talk = this.#session.talks.all.get(jid);
    return [talk?.summary?.preview, ...talk?.messages ?? []].filter((m): m is Message => !!m?.call);
  }

  entry(jid: string, id: string): Message | undefined { return this.#entries(jid).findLast((m) => m.call?.id === id); }

  /**
   * A number with the name in one call, or by default with its latest name. An incoming call has only the name that came with it.
   * All callers without a number share one JID, so it takes none of their names.
   */
  label(jid: string, id?: string): string {
    const entry = id ? this.entry(jid, id) : undefined, incoming = entry && !entry.mine;
    if (incoming || !numberOf(jid)) return phoneLabel(jid, partyName(entry));
    return phoneLabel(jid, partyName(entry) || partyName(this.#entries(jid).findLast(partyName)));
  }

  /** The conversations with numbers, latest first. */
  conversations(): Conversation[] { return this.#session.talks.recent().filter((talk) => isPhone(talk.jid)).slice(0, maxRecent); }

  /** The latest calls in those conversations that are loaded, latest first. */
  recentCalls(): { jid: string, m: Message }[] {
    const all = this.conversations().flatMap(({ jid, messages }) => messages.filter((m) => m.call && !m.gone).map((m) => ({ jid, m })));
    return all.sort((a, b) => b.m.time - a.m.time).slice(0, maxRecent);
  }
}
