// References to archived messages, and links made of them. They hold no content: each use asks the archive, which
// applies access rights, ethical walls, retention and retractions.

import { unsupported } from './conversation-sync.js';
import type { Conversation, Session } from './model.d.ts';
import { isExternalRoom } from './names.js';
import { tr } from './texts.ts';
import { hasContent, type Message } from './timeline.js';

/** sid is an ID in the room's archive, or else in the user's. */
export interface Reference { room?: string, sid: string }

/** A message and the JID of its conversation. */
export interface Located { jid: string, m: Message }

export const linkPrefix = '#message?';
const linkTolerance = 60_000; // ms by which the archives of two clusters may disagree about a message's time
const refusals = ['item-not-found', 'forbidden', 'registration-required', 'not-authorized', 'not-acceptable', 'policy-violation', 'gone'];

export const unavailableText = (): string => tr`This message was deleted or has expired, or you do not have access to it.`;

/** Returns the current version of a message, or undefined if the user cannot have it. It rejects if that is unknown. */
export async function resolve(s: Session, { room, sid }: Reference): Promise<Located | undefined> {
  const found = await fromArchive(s, { room, sid }).catch(async (error) => {
    if (refusals.includes(error.condition)) return undefined;

    const talk = room && s.talks.all.get(room);
    const lacksQueryByID = unsupported(error) || error.condition === 'bad-request';
    const m = talk && lacksQueryByID && await s.talks.fetch(talk, sid);
    if (!m) throw error;
    return { jid: talk.jid, m };
  });
  if (!found) return undefined;

  // A federated archive may apply neither retractions nor corrections.
  const displayed = s.talks.all.get(found.jid)?.find(sid);
  if (found.m.gone || displayed?.gone) return undefined;
  return room && isExternalRoom(room) && displayed?.edited ? { jid: found.jid, m: displayed } : found;
}

async function fromArchive(s: Session, { room, sid }: Reference): Promise<Located | undefined> {
  const { results: [result] } = await s.archive.page({ room, ids: [sid], max: 1 });
  if (!result) return undefined;

  const found = s.talks.parse(result.el, result), elsewhere = room && found?.jid !== room;
  if (result.sid !== sid || elsewhere) throw Object.assign(new Error(tr`This message could not be loaded.`), { condition: 'bad-request' });
  return found;
}

export async function referenceTo(talk: Conversation, m: Message): Promise<Reference> {
  if (!m.sid) { // the sender of a chat message learns its ID only from the archive
    talk.history.interrupt();
    await talk.history.catchUp();
  }

  if (!m.sid) throw talk.history.error ?? new Error(tr`This message is not in the message history, so it cannot be saved or linked.`);
  return { room: talk.room ? talk.jid : undefined, sid: m.sid };
}

/** Returns a displayed message as the archive has it now. */
export async function archivedVersion(s: Session, talk: Conversation, m: Message): Promise<Message> {
  const found = await resolve(s, await referenceTo(talk, m));
  if (!found) throw new Error(unavailableText());
  return found.m;
}

/** The two users of a chat have different archive IDs, so its link has the time and the sender's ID instead. */
export async function linkTo(s: Session, talk: Conversation, m: Message): Promise<string> {
  const { sid = '', time, origin, id } = await archivedVersion(s, talk, m);
  const fields = new URLSearchParams(talk.room ? { room: talk.jid, id: sid } : { time: String(time), id: origin || id });
  return `${location.origin}${location.pathname}${linkPrefix}${fields}`;
}

/** Returns what the fragment of a link refers to; undefined if it is malformed or belongs to the chat of others. */
export async function readLink(s: Session, fragment: string): Promise<Reference | undefined> {
  const fields = new URLSearchParams(fragment.slice(linkPrefix.length));
  const room = fields.get('room'), id = fields.get('id') ?? '', time = fields.get('time') ?? '', own = fields.get('own');

  if (own) return { sid: own }; // in an email, which only this user gets
  if (room) return id && /^[^\s@/]+@[^\s@/]+$/.test(room) ? { room, sid: id } : undefined;
  if (!/^\d{12,13}$/.test(time)) return undefined;

  const exact = await findInChats(s, id, Number(time), 1);
  return exact || !id ? exact : findInChats(s, id, Number(time), linkTolerance);
}

async function findInChats(s: Session, id: string, time: number, tolerance: number): Promise<Reference | undefined> {
  for (let after: string | undefined; ;) {
    const page = await s.archive.page({ start: time - tolerance, end: time + tolerance, after });
    for (const result of page.results) {
      const m = s.talks.parse(result.el, result)?.m;
      if (m && hasContent(m) && (m.origin || m.id) === id) return { sid: result.sid };
    }

    if (page.complete) return undefined;
    after = page.last;
  }
}
