// Shows the link to a message, and opens the message that a link or a reference names.

import { readLink, resolve, unavailableText, type Reference } from '../message-references.ts';
import { tr } from '../texts.ts';
import { Dialog, Field, Form } from './dialog.tsx';
import { offerToJoin } from './join-room.tsx';
import { showMessage } from './message-window.ts';
import { deferOpen } from './router.ts';
import { session } from './session.ts';

export function LinkDialog({ url }: { url: string }) {
  return (
    <Dialog title={tr`Link to this message`}>
      <Form submit={tr`Copy link`} onSubmit={() => navigator.clipboard.writeText(url)}>
        <Field id="message-link" label={tr`Only users who can read this conversation can open the link.`} value={url} readOnly
          onFocus={(event) => event.currentTarget.select()} />
      </Form>
    </Dialog>
  );
}

/** A room is not contacted before the user agrees to join it. */
export async function openReference(reference: Reference, open = deferOpen({ jumping: true })): Promise<void> {
  const s = session(), { room, sid } = reference;
  if (room && !s.rooms.at(room)) {
    offerToJoin(room, () => s.open?.jid === room && showMessage(room, sid));
    return;
  }

  const found = await resolve(s, reference);
  if (!found) throw new Error(unavailableText());
  if (open(found.jid)) await showMessage(found.jid, sid);
}

export async function openMessageLink(fragment: string): Promise<void> {
  const open = deferOpen({ jumping: true }), reference = await readLink(session(), fragment);
  if (!reference) throw new Error(unavailableText());

  await openReference(reference, open);
}
