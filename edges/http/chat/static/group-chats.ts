// Group chats: unnamed, members-only MUC rooms. The server recognizes a new one by its JID.

import { otherMembers } from './group-chat-title.ts';
import type { Session } from './model.d.ts';
import { isExternal } from './names.js';
import { requireConnection } from './stream.js';
import { ns, xml } from './xml.js';

/** Returns the JID of the group chat with exactly these other members, and creates it if there is none. */
export async function groupChatWith(s: Session, members: string[]): Promise<string> {
  const { rooms } = s;
  const existing = [...rooms.all.keys()].find((jid: string) => {
    const others = rooms.isGroupChat(jid) && !rooms.at(jid).problem ? otherMembers(s, jid) : [];
    return others.length === members.length && members.every((member) => others.includes(member));
  });
  if (existing) return existing;

  requireConnection(s.stream);
  const id = [...crypto.getRandomValues(new Uint8Array(12))].map((byte) => byte.toString(16).padStart(2, '0')).join('');
  const jid = `group-chat-${id}@${s.services.rooms}`;
  try {
    await rooms.enter(jid, { make: { closed: true, listed: false }, tracked: true });
  } catch (error) {
    rooms.leave(jid);
    throw error;
  }
  await Promise.all([rooms.invite(jid, members), rooms.save(jid)]);
  return jid;
}

/** Leaves a group chat and ends the membership, so that the others no longer see the user in its title. */
export async function leaveGroupChat(s: Session, jid: string): Promise<void> {
  const members = new Map<string, string>(s.rooms.at(jid)?.members);
  const others = [...members.keys()].filter((member) => member !== s.me);
  const lastOwner = members.get(s.me) === 'owner' && !others.some((member) => members.get(member) === 'owner');
  const successor = others.find((member) => !isExternal(member));
  await s.rooms.quit(jid);
  if (!members.has(s.me) || (lastOwner && !successor)) return; // a room needs an owner
  if (lastOwner) await s.stream.set(xml`<query xmlns='${ns.mucAdmin}'><item affiliation='owner' jid='${successor}'/></query>`, jid);
  await s.stream.set(xml`<query xmlns='${ns.register}'><remove/></query>`, jid);
}
