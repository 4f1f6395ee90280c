// What the views derive from a message.

import { emojiKey } from './emoji.ts';
import type { Message } from './timeline.js';
import { tr } from './texts.ts';
import type { Conversation, Session } from './model.d.ts';

export interface Reaction { emoji: string, names: string[], own: boolean }

export const isPending = (s: Session, m: Message): boolean => m.state === 'waiting' && s.talks.overdue(m.time);

/** Names the update of a message that is pending. */
export function pendingUpdateText(s: Session, { update }: Message): string | undefined {
  if (!update || !isPending(s, update)) return undefined;
  if (update.retracts) return tr`Deletion pending, will be sent automatically`;
  return update.reacts ? tr`Reaction pending, will be sent automatically` : tr`Edit pending, will be sent automatically`;
}

/** Only the error's text distinguishes this from an overloaded server. */
export const storageIsFull = (s: Session, jid: string): boolean => (
  /offline storage is full/.test(s.talks.outbox.reason(jid) ?? ''));

export function pendingText(s: Session, jid: string): string {
  if (storageIsFull(s, jid)) return tr`Pending: the offline storage of ${s.name(jid)} is full. Sending is retried while this page is open.`;

  const reason = s.talks.outbox.reason(jid), text = tr`Pending, will be sent automatically`;
  return reason ? `${text} (${reason})` : text;
}

export const isPinned = (s: Session, talk: Conversation, m: Message): boolean => !m.gone && !!s.rooms.at(talk.jid)?.pins?.has(m.sid);

export const authorName = (s: Session, talk: Conversation, m: { mine?: boolean, from?: string, occupant?: string, time?: number }): string => (
  m.mine ? tr`You` : talk.room ? s.people.occupantName(m.from, m) : s.name(talk.jid));

/** The ID by which a reply, reaction or retraction refers to a message. */
export const referenceID = (talk: Conversation, m: Message): string => (talk.room && m.sid) || m.origin || m.id;

export function reactionsOf(s: Session, talk: Conversation, m: Message): Reaction[] {
  const all = new Map<string, Reaction>();
  for (const [author, emojis] of m.gone ? [] : m.reactions ?? []) {
    for (const [key, emoji] of new Map(emojis.map((e) => [emojiKey(e), e]))) {
      const reaction = all.get(key) ?? { emoji, names: [], own: false };
      reaction.names.push(authorName(s, talk, { mine: author === 'me', from: m.reactors?.get(author), occupant: /^id (.*)/.exec(author)?.[1], time: m.time }));
      reaction.own ||= author === 'me';
      all.set(key, reaction);
    }
  }
  return [...all.values()];
}
