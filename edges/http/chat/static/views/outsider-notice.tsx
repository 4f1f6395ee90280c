// Above a room's composer: a mentioned contact is not in the room.

import { useRef } from 'preact/hooks';
import { findMentions, roomMembers, type Member } from '../mentions.js';
import { mayInvite } from '../owner.js';
import { tr } from '../texts.ts';
import { action } from './dialog.tsx';
import type { Conversation, Session } from '../model.d.ts';

const maxNamed = 3;

/** The contacts and chat partners whom a text mentions by a name that nobody in the room has. */
function outsidersIn(s: Session, talk: Conversation, text: string): string[] {
  const room = s.rooms.at(talk.jid);
  if (!room?.here || !/[@＠]/.test(text)) return [];

  const members = roomMembers(s, room).filter(({ jid, present }) => present || !room.asked?.has(jid));
  const inside = new Set([s.me, ...members.map(({ jid }) => jid)]);
  const chats = [...s.talks.all.values()].filter((other) => !other.room).map((other) => other.jid);
  const known = new Set<string>([...s.people.roster.keys(), ...chats].filter((jid) => /^[^/]+@[^/]+$/.test(jid) && !inside.has(jid)));
  const outsiders: Member[] = [...known].map((jid) => ({ name: s.name(jid), jid, target: jid, present: false }));
  const self: Member = { name: room.nick, target: s.me, present: true };
  const mentioned = findMentions(text, [self, ...members, ...outsiders]).map(({ targets }) => [...targets]);
  return [...new Set(mentioned.filter((targets) => targets.every((target) => known.has(target))).flat())].slice(0, maxNamed);
}

/** After the message is sent, the notice stays until the user types again. */
export function OutsiderNotice({ s, talk, text }: { s: Session, talk: Conversation, text: string }) {
  const typed = useRef(''), room = s.rooms.at(talk.jid);
  if (text) typed.current = text;

  const lastSent = text ? undefined : talk.messages.findLast((m) => m.mine)?.text;
  const certain = room?.features?.has('muc_nonanonymous') && !room.list;
  return (
    <div class="recipient" role="status">
      {outsidersIn(s, talk, text || (lastSent === typed.current.trim() ? typed.current : '')).map((jid) => {
        const name = s.name(jid), absent = certain ? tr`${name} is not in this room and will not see this message.` : tr`${name} does not seem to be in this room.`;
        return room.asked?.has(jid) ? <p key={jid}>{tr`${name} is invited.`}</p> : (
          <p key={jid}>
            <span>{absent}</span>
            {mayInvite(room) && (
              <button type="button" class="link" data-do="invite-mentioned" data-jid={jid} onClick={action(() => s.rooms.invite(talk.jid, [jid]))}>{tr`Invite`}</button>
            )}
          </p>
        );
      })}
    </div>
  );
}
