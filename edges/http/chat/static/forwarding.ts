// Forwards a message as a copy that names its first author, to whom the server applies ethical walls. A file is
// uploaded again, so that the copy does not depend on the original.

import { fileName } from './file-labels.ts';
import { near } from './files.js';
import { iso } from './format.ts';
import { archivedVersion, unavailableText } from './message-references.ts';
import { bare, resource } from './message.js';
import type { Conversation, Session } from './model.d.ts';
import { tr } from './texts.ts';
import type { Message } from './timeline.js';
import { child, ns } from './xml.js';

/** The author's JID, unless a room hid it at that time. A moderator must not pass on what only moderators see. */
function authorJID(s: Session, talk: Conversation, m: Message): string | undefined {
  if (talk.room && !(m.type === 'groupchat' && s.rooms.at(talk.jid)?.accounts?.showedJIDs(m.time))) return undefined;
  if (m.mine) return s.me;
  if (!talk.room) return resource(talk.jid) ? undefined : talk.jid;
  return bare(child(child(m.el, 'x', ns.mucUser), 'item')?.getAttribute('jid')) || undefined;
}

function originOf(s: Session, talk: Conversation, m: Message): NonNullable<Message['forwarded']> {
  const name = talk.room ? s.people.occupantName(m.from, m) : s.name(m.mine ? s.me : talk.jid);
  return m.forwarded ?? { from: authorJID(s, talk, m), name, stamp: iso(m.time) };
}

/** Returns a file of this cluster or, through it, of a peer cluster; undefined for that of another server. */
async function download(s: Session, url: string): Promise<Blob | undefined> {
  const own = near(url, s), source = own ?? near(location.origin + new URL(url).pathname, s);
  if (!source) return undefined;

  const response = await fetch(source, { cache: 'no-store' }).catch(() => undefined);
  if (!own && response?.status === 404) return undefined;
  if (!response?.ok) throw new Error(tr`The file could not be downloaded, so it was not forwarded. It may have been deleted.`);

  const { upload } = s.services;
  if (!upload || Number(response.headers.get('Content-Length')) > upload.max) {
    await response.body?.cancel();
    throw new Error(tr`The file cannot be forwarded, because uploads are off or it is too large.`);
  }

  return response.blob();
}

export async function forward(s: Session, source: Conversation, displayed: Message, target: Conversation): Promise<void> {
  const m = displayed.sid ? await archivedVersion(s, source, displayed) : displayed;
  if (m.gone) throw new Error(unavailableText());

  const forwarded = originOf(s, source, m);
  const quoted = m.forwarded ? m.text : m.text?.replace(/^/gm, '> '); // names in a quotation alert no one
  const text = m.text ? { text: quoted, forwarded, heading: tr`Forwarded from ${forwarded.name}` } : undefined;

  const copy = m.file && await download(s, m.file.url);
  if (copy) {
    s.uploads.add(target, new File([copy], fileName(m.file), { type: m.file.kind || copy.type }), text, forwarded);
    return;
  }

  if (m.file) s.talks.say(target, { file: { ...m.file, name: fileName(m.file) }, forwarded });
  if (text) s.talks.say(target, text);
}
