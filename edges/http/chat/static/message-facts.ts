// What the views derive from a message.

import { emojiKey } from './emoji.ts';
import type { Message } from './timeline.js';
import { tr } from './texts.ts';
import type { Conversation, Session } from './model.d.ts';

export interface Reaction { emoji: string, names: string[], own: boolean }

const pendingDelay = 1500; // ms after which an unacknowledged message is shown as pending

export const isPending = (s: Session, m: Message): boolean => m.state === 'waiting' && (!s.stream.online || Date.now() - m.time > pendingDelay);

export const isPinned = (s: Session, talk: Conversation, m: Message): boolean => !m.gone && !!s.rooms.at(talk.jid)?.pins?.has(m.sid);

export const authorName = (s: Session, talk: Conversation, m: { mine?: boolean, from?: string }): string => (
  m.mine ? tr`You` : talk.room ? s.people.occupantName(m.from, m) : s.name(talk.jid));

/** The ID by which a reply, reaction or retraction refers to a message. */
export const referenceID = (talk: Conversation, m: Message): string => (talk.room && m.sid) || m.origin || m.id;

export function reactionsOf(s: Session, talk: Conversation, m: Message): Reaction[] {
  const all = new Map<string, Reaction>();
  for (const [author, emojis] of m.gone ? [] : m.reactions ?? []) {
    for (const [key, emoji] of new Map(emojis.map((e) => [emojiKey(e), e]))) {
      const reaction = all.get(key) ?? { emoji, names: [], own: false };
      reaction.names.push(authorName(s, talk, { mine: author === 'me', from: m.reactors?.get(author) }));
      reaction.own ||= author === 'me';
      all.set(key, reaction);
    }
  }
  return [...all.values()];
}
