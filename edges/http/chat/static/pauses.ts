// Pauses of alerts. The server has the one rule for them, so the page only stores the user's choices and asks.

import { bare } from './message.js';
import type { Stream } from './stream.js';
import { child, children, ns, xml } from './xml.js';

const attentionNamespace = 'urn:xmpp:attention:0'; // XEP-0224
const answerTime = 3000; // ms, after which an alert follows this page's own status

/** day is 1 for Monday to 7, and the times are HH:MM. A period that does not end later than it begins ends on the next day. */
export interface QuietPeriod { day: number, from: string, to: string }

export interface AlertChoices { zone: string, quiet: QuietPeriod[], silentInCalls: boolean, silentInMeetings: boolean, noAttention: boolean }

export interface Pause {
  until?: number;
  /** Whether this user may notify the other one anyway. */
  interruptible?: boolean;
  /** In the user's own pause, the senders who have just been allowed to interrupt it. */
  granted: string[];
}

interface Session {
  mood: string;
  stream: Stream;
  alerts: { attention(jid: string): void };
  changed(): void;
}

export const localZone = (): string => Intl.DateTimeFormat().resolvedOptions().timeZone;

export function readAlertChoices(item?: Element): AlertChoices {
  const el = child(item, 'alerts', ns.chat), on = (name: string) => el?.getAttribute(name) === 'true';
  const period = (quiet: Element) => ({ day: Number(quiet.getAttribute('day')), from: quiet.getAttribute('from') ?? '', to: quiet.getAttribute('to') ?? '' });
  return {
    zone: el?.getAttribute('zone') ?? '', quiet: children(el, 'quiet').map(period),
    silentInCalls: on('silent-in-calls'), silentInMeetings: on('silent-in-meetings'), noAttention: on('no-attention'),
  };
}

export function alertsItem({ zone, quiet, silentInCalls, silentInMeetings, noAttention }: AlertChoices): unknown {
  const flags = xml` silent-in-calls='${String(silentInCalls)}' silent-in-meetings='${String(silentInMeetings)}' no-attention='${String(noAttention)}'`;
  return xml`<alerts xmlns='${ns.chat}' zone='${zone}'${flags}>${quiet.map(({ day, from, to }) => xml`<quiet day='${day}' from='${from}' to='${to}'/>`)}</alerts>`;
}

export class Pauses {
  /** By recipient: the outcome of this page's last request to notify anyway. */
  readonly requests = new Map<string, { id: string, rejected?: boolean }>();

  readonly #session: Session;

  constructor(session: unknown) { this.#session = session as Session; }

  /** The user's own pause; undefined if alerts are wanted. Without an answer, Do not disturb decides. A duty's conversation can be exempt. */
  own(conversation?: string): Promise<Pause | undefined> {
    return this.#ask(undefined, conversation).catch(() => (this.#session.mood === 'dnd' ? { granted: [] } : undefined));
  }

  /** Another user's pause; undefined if there is none, or the server does not tell. */
  of(jid: string): Promise<Pause | undefined> { return this.#ask(jid).catch(() => undefined); }

  async #ask(jid?: string, conversation?: string): Promise<Pause | undefined> {
    const question = xml`<alerts xmlns='${ns.chat}'${conversation && xml` conversation='${conversation}'`}/>`;
    const el = child(await this.#session.stream.request('get', question, jid, answerTime), 'alerts', ns.chat);
    if (el?.getAttribute('paused') !== 'true') return undefined;
    return {
      until: Date.parse(el.getAttribute('until') ?? '') || undefined,
      interruptible: el.getAttribute('interruptible') === 'true',
      granted: children(el, 'attention').map((grant: Element) => grant.getAttribute('from') ?? ''),
    };
  }

  async notifyAnyway(jid: string): Promise<void> {
    const request = (id: string) => [xml`<message type='headline' id='${id}' to='${jid}'><attention xmlns='${attentionNamespace}'/></message>`];
    const outcome = await this.#session.stream.deliver(request, jid).then((id) => ({ id }), (error) => {
      if (!error.element) throw error;
      return { id: '', rejected: true };
    });

    this.requests.set(jid, outcome);
    this.#session.changed();
  }

  /** Handles a request for attention, or the rejection of this page's. Returns whether nothing else is in the message. */
  took(el: Element): boolean {
    const jid: string = bare(el.getAttribute('from') ?? ''), request = this.requests.get(jid), type = el.getAttribute('type');
    if (type === 'error' && request && request.id === el.getAttribute('id')) {
      request.rejected = true;
      this.#session.changed();
      return true;
    }

    if (type !== 'headline' || !child(el, 'attention', attentionNamespace)) return false;
    void this.own().then((pause) => { if (pause?.granted.includes(jid)) this.#session.alerts.attention(jid); });
    return !child(el, 'body');
  }
}
