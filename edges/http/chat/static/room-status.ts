// The user's availability in rooms (XEP-0045 section 7.7). The status text stays with the contacts.

import { xml } from './xml.js';

/** `mood` is what the room was last sent, and `call` the element that keeps the user in its call. */
interface Room { jid: string, nick: string, here?: boolean, mood?: string, call?: unknown, list?: unknown, people: Map<string, { role?: string }> }

interface Source {
  status: { mood: string, choice: { show: string } },
  rooms: { all: Map<string, Room>, inCluster(jid: string): boolean },
  stream: { send(stanza: unknown): unknown },
}

const maxIdleAudience = 100; // occupants; idleness changes too often to tell more of them

const moodFor = (s: Source, room: Room) => (s.rooms.inCluster(room.jid) ? s.status.mood : 'free');

/** The children of a presence that is being sent to a room. The mark has the server apply the user's privacy rules. */
export function statusFor(s: Source, room: Room): unknown {
  room.mood = moodFor(s, room);
  return room.mood !== 'free' && xml`<show>${room.mood}</show><status-copy xmlns='urn:muster:rooms'/>`;
}

/** Updates the rooms that show an earlier availability. */
export function updateRoomStatus(s: Source): void {
  for (const room of s.rooms.all.values()) {
    if (!room.here || room.mood === moodFor(s, room)) continue;

    const notBroadcast = room.list && room.people.get(room.nick)?.role !== 'moderator';
    const crowded = room.list || room.people.size > maxIdleAudience;
    const onlyIdle = crowded && room.mood === 'free' && s.status.choice.show === 'auto';
    if (!notBroadcast && !onlyIdle) s.stream.send(xml`<presence to='${room.jid}/${room.nick}'>${statusFor(s, room)}${room.call}</presence>`);
  }
}
