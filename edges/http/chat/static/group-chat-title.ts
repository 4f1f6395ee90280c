// Recognizes a group chat, and names it after its members.

import { compareNames } from './names.js';
import { tr } from './texts.ts';

interface Session {
  me: string;
  people: { name(jid: string): string };
  rooms: { at(jid: string): { members?: Map<string, string>, asked?: Iterable<string> } | undefined };
}

const namesInTitle = 3;

export const isGroupChatJID = (jid: string): boolean => /^group-chat-[0-9a-f]{24}@/.test(jid);

/** The other members of a room, including those whom the user has just invited. */
export function otherMembers(s: Session, jid: string): string[] {
  const room = s.rooms.at(jid);
  return [...new Set<string>([...room?.members?.keys() ?? [], ...room?.asked ?? []])].filter((member) => member !== s.me);
}

export function groupChatTitle(s: Session, jid: string): string {
  const names = otherMembers(s, jid).map((member): string => s.people.name(member)).sort(compareNames);
  if (!names.length) return tr`Group chat`;
  const shown = names.slice(0, namesInTitle).join(', '), others = names.length - namesInTitle;
  return others > 0 ? `${shown} +${others}` : shown;
}
