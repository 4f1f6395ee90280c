// Opens xmpp: links in the chat.

import { tr } from '../texts.ts';
import { readXMPPLink } from '../xmpp-uri.ts';
import { action } from './dialog.tsx';
import { offerToJoin } from './join-room.tsx';
import { openConversation } from './router.ts';
import { session } from './session.ts';

export function openXMPPLink(text: string): void {
  const s = session(), target = readXMPPLink(text);
  if (!target) throw new Error(tr`This link is invalid, or names no user or room.`);

  const { jid, join, body } = target, room = join || s.rooms.has(jid);
  if (room && !s.rooms.at(jid)) { offerToJoin(jid); return; }
  if (body && !s.talks.get(jid, room).draft.endsWith(body)) s.talks.restoreDraft(jid, body);
  openConversation(jid);
}

/** The browser asks the user, and does not tell the page the answer. */
export function LinkHandlerButton() {
  const register = () => navigator.registerProtocolHandler('xmpp', `${location.origin}${location.pathname}#%s`);
  return 'registerProtocolHandler' in navigator && (
    <section><button class="button" data-do="handle-links" onClick={action(register)}>{tr`Open xmpp: links in this chat`}</button></section>
  );
}
