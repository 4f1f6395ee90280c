// Tells apart room members who have the same name, in the mention picker and in the mention that it inserts.

import { findMentions, type Member } from './mentions.js';
import { fold } from './name-match.ts';

/** Clients append a number to a nickname that is taken. */
const baseName = ({ name }: Member) => fold(name).replace(/ \(?\d+\)?$/, '');

/** Whether another user has a member's name. One user may be in the room under several nicknames. */
export function hasNamesake(member: Member, members: Member[]): boolean {
  const name = baseName(member);
  return members.some((other) => (other.jid || other.target) !== (member.jid || member.target) && baseName(other) === name);
}

/**
 * The word after the @ that mentions this member and no other: the name, else the username, else the JID.
 * A name in a text notifies every user who has it. In a room that hides JIDs, the nickname is the only choice.
 */
export function mentionWord(member: Member, members: Member[]): string {
  const { name, jid, target } = member;
  if (target !== jid) return name;
  const unique = (word: string) => {
    const [found] = findMentions(`@${word}`, members);
    return found?.targets.size === 1 && found.targets.has(target);
  };
  return [...hasNamesake(member, members) ? [] : [name], jid.split('@')[0], jid].find(unique) ?? name;
}
