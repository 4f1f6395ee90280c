// Call messages (XEP-0353), and the conversation entry that results from those of one call.

import { isPhone, phoneLabel } from './phone-numbers.ts';
import { tr } from './texts.js';
import { child, children, ns, textOf } from './xml.js';

/** @import { Message } from './timeline.js' */
/** @typedef {{code: string, text: string}} Failure The softphone gateway's reason, and its English text. */
/** @typedef {{number: string, name: string}} Party */
/**
 * @typedef {object} CallSignal
 * @property {string} action
 * @property {string} id
 * @property {string[]} media
 * @property {string} reason
 * @property {Failure} [failure]
 * @property {string} [name] the sender's (XEP-0172)
 * @property {string} [callee] the name of the number that the user has called
 * @property {string} [duty] JID of the duty that was called
 * @property {Party} [forwarder] who forwarded a telephone call
 * @property {Party} [party] who was on it at its end, if that is another number
 * @property {number} [seconds] the duration of a telephone call; NaN if it is not given
 */
/** @typedef {'ringing' | 'answered' | 'ended' | 'failed' | 'declined' | 'busy' | 'missed' | 'crossed'} Outcome */

export const ringTimeout = 60_000;
const abandoned = 3 * ringTimeout; // ms after which a call is missed although its caller never retracted it
const maxName = 64; // characters
const failures = /^(failed-|unsupported-|security-error|general-error|incompatible-parameters|media-error)/;

/** @type {(el: Element) => string} The condition in the reason of a Jingle action or a call message. */
export const reasonOf = (el) => children(child(el, 'reason', ns.jingle), null, ns.jingle).find((c) => c.localName !== 'text')?.localName ?? '';

/** @type {(parent: Element | null | undefined) => Failure | undefined} Reads a reason, a stanza error or a session-info. */
export const failureOf = (parent) => {
  const el = child(parent, 'failure', ns.softphone);
  if (el) return { code: el.getAttribute('code') ?? '', text: textOf(parent, 'text') || el.textContent };
  return child(parent, 'transferred', ns.transfer) ? { code: 'transferred', text: '' } : undefined;
};

/** @type {(name?: string | null) => string} */
const cleanName = (name) => (name ?? '').replace(/\p{Bidi_Control}/gu, '').trim().slice(0, maxName);

/** @type {(message: Element) => CallSignal | undefined} */
export const readCall = (message) => {
  const [el] = children(message, null, ns.calls), id = el?.getAttribute('id');
  if (!id || ['groupchat', 'error'].includes(message.getAttribute('type') ?? '')) return undefined;
  const media = children(el, 'description', ns.rtp).map((d) => d.getAttribute('media'));
  /** @type {(name: string) => Party | undefined} */
  const partyIn = (name) => {
    const party = isPhone(message.getAttribute('from') ?? '') && child(el, name, ns.softphone);
    return party ? { number: party.getAttribute('number') ?? '', name: cleanName(party.getAttribute('name')) } : undefined;
  };
  return {
    action: el.localName, id, media, reason: child(el, 'tie-break') ? 'tie-break' : reasonOf(el), failure: failureOf(child(el, 'reason', ns.jingle)),
    name: cleanName(textOf(message, 'nick', ns.nick)),
    callee: cleanName(child(el, 'callee', ns.softphone)?.getAttribute('name')),
    duty: child(message, 'duty', 'urn:muster:duty:0')?.getAttribute('jid') ?? undefined,
    forwarder: partyIn('diverted'),
    party: partyIn('party'),
    seconds: Number(child(el, 'duration', ns.softphone)?.getAttribute('seconds') ?? NaN),
  };
};

/** @type {(ms: number) => string} */
export const duration = (ms) => {
  const seconds = Math.max(0, Math.floor(ms / 1000)), hours = Math.floor(seconds / 3600);
  return [...hours ? [hours] : [], Math.floor(seconds / 60) % 60, seconds % 60].map((n, at) => String(n).padStart(at ? 2 : 1, '0')).join(':');
};

/** @type {(call: CallSignal) => string} */
export const callName = ({ media }) => (media.includes('video') ? tr`Video call` : tr`Voice call`);

/** @type {(call?: CallSignal) => string} */
export const forwardedBy = (call) => (call?.forwarder ? tr`Forwarded by ${phoneLabel(call.forwarder.number, call.forwarder.name)}` : '');

/** @type {(party: Party) => string} */
export const lastPartyText = ({ number, name }) => tr`Last party: ${phoneLabel(number, name)}`;

/** @type {(m: Message) => boolean} */
export const isMissed = ({ mine, outcome }) => !mine && (outcome === 'missed' || outcome === 'busy');

/**
 * The outcome of a call to a number. The gateway proceeds before the number rings, so only a finish means that it was answered.
 * @type {(updates: Message[]) => [Outcome, string?]}
 */
const dialed = (updates) => {
  const calls = updates.flatMap((m) => m.call ?? []), end = calls.find((c) => c.action === 'reject') ?? calls.find((c) => c.action === 'retract');
  const { seconds } = calls.find((c) => c.action === 'finish' && Number.isFinite(c.seconds)) ?? {};
  if (calls.some((c) => c.action === 'finish')) return ['ended', seconds === undefined ? tr`Answered` : duration(1000 * seconds)];
  if (!end) return ['ringing'];
  if (end.reason === 'busy') return ['busy', tr`Busy`];
  if (end.reason === 'decline') return ['declined', tr`Declined`];
  return ['', 'cancel', 'timeout', 'success'].includes(end.reason) ? ['missed', tr`No answer`] : ['failed', tr`Failed`];
};

/**
 * @param {Message} propose
 * @param {Message[]} updates in archive order
 * @returns {{outcome: Outcome, detail?: string, text: string, handled: boolean, calleeName?: string, party?: Party}} handled: the user answered or declined, so it is not unread
 */
export function summarizeCall({ call, from, mine, time, to }, updates) {
  const answers = updates.filter((m) => !m.mine !== !mine && ['proceed', 'reject'].includes(m.call?.action ?? ''));
  const proceed = answers.find((m) => m.call?.action === 'proceed'), finish = updates.find((m) => m.call?.action === 'finish');
  const retracted = updates.some((m) => !m.mine === !mine && m.call?.action === 'retract');
  const party = updates.findLast((m) => m.call?.party)?.call?.party;
  /** @type {(outcome: Outcome, detail?: string) => {outcome: Outcome, detail?: string, text: string, handled: boolean, party?: Party}} */
  const entry = (outcome, detail) => ({
    outcome, detail, party, handled: answers.some((m) => m.call?.reason !== 'busy'),
    text: [call && callName(call), detail, forwardedBy(call), party && lastPartyText(party)].filter(Boolean).join(' · '),
  });
  if (mine && isPhone(to ?? '')) {
    return { ...entry(...dialed(updates)), calleeName: proceed?.call?.name || call?.callee || updates.find((m) => m.call?.callee)?.call?.callee };
  }
  if (proceed && finish) return failures.test(finish.call?.reason ?? '') ? entry('failed', tr`Failed`) : entry('ended', duration(finish.time - proceed.time));
  const elsewhere = isPhone(from ?? '') && updates.some((m) => !m.mine && m.call?.action === 'retract' && m.call.reason === 'success');
  if (elsewhere) return { ...entry('answered', tr`Answered on another phone`), handled: true };
  if (updates.some((m) => m.call?.reason === 'tie-break')) return entry('crossed', tr`You called each other at the same time`);
  if (answers[0] !== proceed) return answers[0].call?.reason === 'busy' ? entry('busy', mine ? tr`Busy` : tr`Missed`) : entry('declined', tr`Declined`);
  if (proceed && !retracted) return entry('answered', tr`Answered`);
  return retracted || finish || Date.now() - time > abandoned ? entry('missed', mine ? tr`No answer` : tr`Missed`) : entry('ringing');
}
