// Mounts the open conversation and the call panel, and connects them to the router and the session's events.

import { moveCompositions } from '../composition.ts';
import { CallPanel } from './call-panel.tsx';
import { showProblem } from './dialog.tsx';
import { startFileDrop } from './file-drop.ts';
import { fieldOf } from './message-field.ts';
import { selection, windowOf } from './message-window.ts';
import { mount } from './mount.tsx';
import { onRoute, replaceConversation } from './router.ts';
import { currentSession, session } from './session.ts';
import type { Conversation } from '../model.d.ts';
import { Talk } from './talk.tsx';

mount('#call', CallPanel);
mount('#talk', Talk);
startFileDrop();
onRoute(({ talk, jumping }) => {
  selection.value = undefined;
  if (!talk) return;
  windowOf(session(), talk).open(jumping);
  if (matchMedia('(pointer: fine)').matches) focusComposer();
});

export function focusComposer(): void {
  const s = session();
  selection.value = undefined;
  if (s.open) fieldOf(s, s.open).focus();
}

/** Keeps what is being written, and the cursor, when chat partners are renamed. */
function renamed(moves: Map<Conversation, Conversation>) {
  const s = currentSession.peek();
  if (!s) return;
  const to = s.open && moves.get(s.open), old = s.open && fieldOf(s, s.open);
  const cursor = old?.focused ? [old.selectionStart, old.selectionEnd] : undefined;
  moveCompositions(s, moves);
  if (!to) return;
  replaceConversation(to.jid);
  if (cursor) fieldOf(s, to).focus(...cursor);
}

/** The session's events that concern the open conversation. */
export const talkEvents = {
  composed(talk: Conversation): void {
    const s = currentSession.peek();
    if (s?.open === talk) windowOf(s, talk).toEnd();
  },
  rejected: (text: string): void => showProblem(text),
  renamed,
};
