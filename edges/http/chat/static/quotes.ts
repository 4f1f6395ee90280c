// Loads the original of a reply from the archive. The text that a reply quotes for other clients is not shown, because
// the original may have been deleted since.

import type { Conversation, Session } from './model.d.ts';
import { isTemporary } from './retry.ts';
import type { Message } from './timeline.js';

const retryDelay = 30_000; // ms

/** By timeline and reference: whether the search has ended without a message. */
const searches = new WeakMap<object, Map<string, boolean>>();

/** A reply in a chat names the ID that the sender gave the original. */
async function archiveID(s: Session, talk: Conversation, id: string, reply: Message): Promise<string | undefined> {
  if (talk.room) return id;

  for (let before = reply.sid ?? ''; ;) {
    const page = await s.archive.page({ person: talk.jid, origin: id, before, max: 1 });
    if (page.results.length || page.complete) return page.results[0]?.sid;
    before = page.first;
  }
}

async function load(s: Session, talk: Conversation, id: string, reply: Message, missing: Map<string, boolean>) {
  try {
    const sid = await archiveID(s, talk, id, reply), found = sid && await s.talks.fetch(talk, sid);
    if (sid && !found && talk.history.error) throw talk.history.error;
    missing.set(id, !found);
  } catch (error) {
    if (error instanceof TypeError) reportError(error);
    if (isTemporary(error)) setTimeout(() => missing.delete(id), retryDelay);
  }
  s.changed();
}

/** Returns the original of a reply: null if the archive lacks it, and undefined while that is unknown. */
export function originalOf(s: Session, talk: Conversation, reply: Message): Message | null | undefined {
  const id = reply.reply?.id ?? '', loaded = talk.find(id);
  if (loaded || !id) return loaded ?? null;

  const missing = searches.get(talk.timeline) ?? new Map<string, boolean>();
  searches.set(talk.timeline, missing);
  if (!missing.has(id) && s.stream.online && talk.history.current) {
    missing.set(id, false);
    void load(s, talk, id, reply, missing);
  }
  return missing.get(id) ? null : undefined;
}
