// Translations of what the server says about duties in English.

import { endTime } from './format.ts';
import { tr } from './texts.ts';
import { child } from './xml.js';

interface Presence { word?: string, line?: string, until?: number, absent?: boolean }

const holderStatus = /^([^:]+): (.*?)(?: \(until \d+ \w+ \d\d:\d\d [^)]*\).*)?$/;

export const withShiftEnd = (text: string, until?: number): string => (until ? tr`${text} until ${endTime(until)}` : text);

/** A duty's presence is "STATE: HOLDER (until TIME)", with the time in the server's zone. */
export function dutyPresence<State extends Presence>(state: State): State {
  const [, label, holder] = holderStatus.exec(state.line?.replace(`${state.word}, `, '') ?? '') ?? [];
  const labels: Record<string, string | undefined> = {
    Available: tr`Available`, Away: tr`Away`, 'Do not disturb': tr`Do not disturb`, 'On the phone': tr`On the phone`, 'In a meeting': tr`In a meeting`,
    Busy: tr`Busy`, 'Out of office': tr`Out of office`, Offline: tr`Offline`,
  };
  const word = labels[label] ?? label;
  if (holder) return { ...state, word, line: withShiftEnd(`${word}: ${holder}`, state.until), absent: false };
  return state.absent ? { ...state, line: tr`Nobody is on duty`, absent: false } : state;
}

/** The text of a conversation's escalation, or of a duty's message to a member. */
export function dutyNotice(el: Element): { notice: 'escalated' | 'duty', text: string } | undefined {
  const fromRoom = el.getAttribute('type') === 'groupchat' && !el.getAttribute('from')?.includes('/');
  const escalated = fromRoom && child(el, 'escalated', 'urn:muster:rooms');
  if (escalated) {
    const cause = escalated.getAttribute('vacant') === 'true' ? tr`Nobody is on duty.` : tr`Nobody has answered yet.`;
    const effect = escalated.getAttribute('alerted') === 'true' ? tr`The duty's group has been notified.` : tr`No member of the duty's group could be notified.`;
    return { notice: 'escalated', text: `${cause} ${effect}` };
  }

  switch (child(el, 'bot', 'urn:muster:bot:0')?.getAttribute('duty')) {
    case 'on': return { notice: 'duty', text: tr`You are on duty now.` };
    case 'off': return { notice: 'duty', text: tr`You are off duty now.` };
    case 'unanswered': return { notice: 'duty', text: tr`A question has not been answered in time. Whoever holds this duty can read it.` };
    case 'vacant': return { notice: 'duty', text: tr`A question is waiting, and nobody is on duty. Take the duty over to read it.` };
    default: return undefined;
  }
}
