// Favorites: a pinned bookmark for a room (XEP-0469), and a roster group for a user, which every client displays.

import { saveChanges } from './contact-groups.js';
import { isAlias } from './names.js';
import type { Session } from './model.d.ts';

/** The group's name is the same in every language. */
export const favoritesGroup = 'Favorites';

export const isFavorite = (s: Session, jid: string): boolean => (s.rooms.at(jid) ? s.rooms.pinned(jid) : !!s.people.roster.get(jid)?.groups.includes(favoritesGroup));

export const favorites = (s: Session): string[] => [...new Set<string>([...s.rooms.all.keys(), ...s.people.roster.keys()])].filter((jid) => isFavorite(s, jid));

/** A room's occupant and a deleted user cannot be in the roster. */
export const mayBeFavorite = (s: Session, jid: string): boolean => (s.rooms.has(jid) ? !!s.rooms.at(jid) && !s.rooms.at(jid).problem : !jid.includes('/') && !isAlias(jid));

/** A user who is not a contact is added to the roster, without a presence subscription. */
export async function setFavorite(s: Session, jid: string, favorite: boolean): Promise<void> {
  if (s.rooms.at(jid)) return s.rooms.pin(jid, favorite);
  const { name = '', groups = [] } = s.people.roster.get(jid) ?? {};
  const others = groups.filter((group: string) => group !== favoritesGroup);
  await saveChanges(s, [{ jid, name, groups: favorite ? [...others, favoritesGroup] : others }]);
}
