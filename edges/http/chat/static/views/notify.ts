// Alerts for events other than messages.

import { withText } from '../alerts.ts';
import { isGroupChatJID } from '../group-chat-title.ts';
import { isExternal } from '../names.js';
import { tr } from '../texts.ts';
import { currentSession } from './session.ts';

/** The handlers for the session's events. */
export const alertEvents = {
  asked(invitation: { room: string, by: string, sid?: string }): void {
    const s = currentSession.peek();
    if (isGroupChatJID(invitation.room) && !isExternal(invitation.by)) return; // the page joins, and the unread messages alert
    s?.alerts.interrupt({ kind: 'invitation', jid: invitation.room, id: invitation.sid, title: s.people.inviterName(invitation), body: tr`Invites you to a room` });
  },
  free(jid: string, id: string): void {
    const s = currentSession.peek();
    s?.alerts.show({ kind: 'other', jid, id, title: s.name(jid), body: tr`Available` });
  },
  announced({ id, text, subject }: { id: string, text: string, subject: string }): void {
    currentSession.peek()?.alerts.show({ kind: 'other', id, title: tr`Announcement`, body: withText() ? text || subject : tr`Open the chat to read it.` });
  },
};

/** Shows the notification of a ringing or missed call, unless the user is looking at the page. */
export function notifyCall({ jid, id, name, duty }: { jid: string, id: string, name: string, duty?: string }, step: 'ringing' | 'missed', text: string): void {
  const s = currentSession.peek();
  if (s?.watching()) closeCallNotification(jid);
  else {
    const due = () => step === 'missed' || [...s?.calls.live ?? []].some((call) => call.id === id && call.state === 'ringing');
    s?.alerts.interrupt({ kind: 'call', jid, id: `${step} ${id}`, title: name, body: text, requireInteraction: step === 'ringing' }, due, duty);
  }
}

export const closeCallNotification = (jid: string): void => currentSession.peek()?.alerts.close(jid, 'call');

/** Call this when the user does something that makes notifications useful, such as sending a message. */
export const spoke = (): void => currentSession.peek()?.alerts.suggest();
