// Ends the download of a file that the user has uploaded. This precedes the retraction of its message, so that no
// failure in between leaves a deleted message with a file that still downloads.

import { near } from './files.js';
import { MessageSearch } from './message-search.ts';
import type { Conversation, Session } from './model.d.ts';
import type { Message } from './timeline.js';
import { child, xml } from './xml.js';

const searchTimeout = 10_000; // ms, after which the other uses of a file count as unknown
const clockSkew = 60_000; // ms between the cluster and the server of a room

const request = (url: string) => xml`<withdraw xmlns='urn:muster:files:0' url='${url}'/>`;

/**
 * Returns when the user uploaded a file. It is 'gone' if it no longer downloads, and 'foreign' if it belongs to another
 * user or server.
 */
export async function uploadTime(s: Session, url: string): Promise<number | 'gone' | 'foreign'> {
  try {
    return Date.parse(child(await s.stream.get(request(url)), 'withdraw').getAttribute('uploaded'));
  } catch (error) {
    const { condition } = error as { condition?: string };
    if (condition === 'forbidden') return 'foreign';
    if (condition !== 'item-not-found') throw error;
  }

  const local = near(url, s); // the cluster also serves the files of its peers
  const response = local && await fetch(local, { method: 'HEAD', cache: 'no-store' }).catch(() => undefined);
  return response && response.status === 404 ? 'gone' : 'foreign';
}

/** Returns the conversations in which another message of the user links to m's file, and whether all were searched. */
export async function otherUses(s: Session, talk: Conversation, m: Message, uploaded: number): Promise<{ jids: string[], complete: boolean }> {
  const words = new URL(m.file.url).pathname.split('/', 3).join('/');
  const search = new MessageSearch(s, { words, sender: s.me, start: uploaded - clockSkew });
  const timer = setTimeout(() => search.stop(), searchTimeout);
  await search.more();
  clearTimeout(timer);

  const isSame = (other: Message) => (m.sid ? other.sid === m.sid : other.id === m.id);
  const links = (other: Message) => other !== m && other.mine && `${other.text} ${other.file?.url}`.includes(words);
  const archived = search.hits.filter(({ jid, message }) => jid !== talk.jid || !isSame(message));
  const loaded = [...s.talks.all.values()].filter(({ messages }) => messages.some(links)); // unsent or not archived
  return { jids: [...new Set([...archived, ...loaded].map(({ jid }) => jid))], complete: !search.hasMore && !search.failed.length };
}

export async function withdraw(s: Session, url: string): Promise<void> {
  await s.stream.set(request(url));
}
