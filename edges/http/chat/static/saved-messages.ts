// The user's saved messages: references in a private PEP node (XEP-0223), which is read whenever it is needed.

import type { Reference } from './message-references.ts';
import type { Session } from './model.d.ts';
import { publishItem } from './pep.js';
import { tr } from './texts.ts';
import { child, children, ns, xml } from './xml.js';

const node = 'urn:muster:chat:saved';
const maxSaved = 1000; // references, which fit into one answer of the server

/** With a number instead of "max", a server with a lower limit refuses an item instead of dropping the oldest. */
const nodeOptions = { 'pubsub#persist_items': 'true', 'pubsub#max_items': String(maxSaved), 'pubsub#access_model': 'whitelist' };

export const savedID = ({ room, sid }: Reference): string => (room ? `${room}/${sid}` : sid);

function ignoreMissing(error: { condition?: string }): void {
  if (error.condition !== 'item-not-found') throw error;
}

/** Returns the references, the most recently saved first. */
export async function listSaved(s: Session): Promise<Reference[]> {
  const answer = await s.stream.get(xml`<pubsub xmlns='${ns.pubsub}'><items node='${node}'/></pubsub>`).catch(ignoreMissing);

  return children(child(child(answer, 'pubsub'), 'items'), 'item').flatMap((item) => {
    const saved = child(item, 'saved', ns.chat), sid = saved?.getAttribute('id');
    return sid ? { room: saved.getAttribute('room') ?? undefined, sid } : [];
  });
}

export async function save(s: Session, reference: Reference): Promise<void> {
  const { room, sid } = reference, id = savedID(reference);
  const others = (await listSaved(s)).filter((other) => savedID(other) !== id);
  if (others.length >= maxSaved) throw new Error(tr`Your list of saved messages is full. Remove some of them first.`);

  const item = xml`<saved xmlns='${ns.chat}' id='${sid}'${room && xml` room='${room}'`}/>`;
  await publishItem(s.stream, node, id, item, nodeOptions, { 'pubsub#send_last_published_item': 'never' });
}

export async function unsave(s: Session, reference: Reference): Promise<void> {
  const request = xml`<pubsub xmlns='${ns.pubsub}'><retract node='${node}'><item id='${savedID(reference)}'/></retract></pubsub>`;
  await s.stream.set(request).catch(ignoreMissing);
}
