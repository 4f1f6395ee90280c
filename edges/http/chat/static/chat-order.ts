// Which conversations the sidebar lists, and in which order.

import { favorites, isFavorite } from './favorites.ts';
import { compareNames } from './names.js';
import type { Conversation, Session } from './model.d.ts';

export const isUnread = (s: Session, jid: string): boolean => !!s.talks.all.get(jid)?.unread || s.preferences.markedUnread(jid);

/** A conversation that needs the user's attention is always listed. */
export const mayClose = (s: Session, talk: Conversation): boolean => !isUnread(s, talk.jid) && !talk.draft && !s.talks.refused(talk.jid) && !isFavorite(s, talk.jid);

/** The JIDs of the favorites by name, and those of the other conversations, latest first. */
export function listedChats(s: Session): { favorite: string[], recent: string[] } {
  const favorite = favorites(s).map((jid) => [jid, s.name(jid)]).sort((a, b) => compareNames(a[1], b[1])).map(([jid]) => jid);
  const talks = (s.talks.recent() as Conversation[]).filter((talk) => talk === s.open || !s.preferences.closed(talk) || !mayClose(s, talk));
  const lastUnread = talks.findLastIndex((talk) => isUnread(s, talk.jid));
  const demoted = new Set(talks.slice(0, lastUnread + 1).filter((talk) => talk.room && !talk.latest && !isUnread(s, talk.jid)));
  const ordered = [...talks.slice(0, lastUnread + 1).filter((talk) => !demoted.has(talk)), ...demoted, ...talks.slice(lastUnread + 1)];
  const marked = s.preferences.marked().filter((jid) => !s.rooms.has(jid));
  const recent = new Set([...ordered.map((talk) => talk.jid), ...marked]);
  for (const jid of favorite) recent.delete(jid);
  return { favorite, recent: [...recent] };
}

/** Sorts JIDs as an earlier list had them. New ones come last. */
export function keepOrder(jids: string[], earlier: string[]): string[] {
  const positions = new Map(earlier.map((jid, i) => [jid, i]));
  return jids.toSorted((a, b) => (positions.get(a) ?? earlier.length) - (positions.get(b) ?? earlier.length));
}
