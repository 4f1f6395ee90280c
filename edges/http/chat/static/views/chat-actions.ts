// What the user can do with a conversation as a whole, in its row's menu and on its card.

import { isUnread, mayClose } from '../chat-order.ts';
import { isFavorite, mayBeFavorite, setFavorite } from '../favorites.ts';
import { notificationLevel, roomDefault } from '../notification-level.js';
import { tr } from '../texts.ts';
import { replaceConversation } from './router.ts';
import type { Conversation, Session } from '../model.d.ts';

export interface ChatAction { name: 'favorite' | 'mute' | 'mark-unread' | 'mark-read' | 'close-chat', icon: string, label: string, run: () => Promise<unknown> }

export const isMuted = (s: Session, jid: string): boolean => notificationLevel(s, jid) === 'never';

/** A room is muted by its notification level. Unmuting restores the default for its kind. */
function mute(s: Session, jid: string, muted: boolean) {
  if (!s.rooms.at(jid)) return s.preferences.mute(jid, muted);
  return s.rooms.save(jid, muted ? 'never' : roomDefault(s.rooms.at(jid).features));
}

async function markRead(s: Session, jid: string) {
  const talk = s.talks.all.get(jid);
  if (talk?.unread) await s.talks.markRead(talk);
  if (s.preferences.markedUnread(jid)) await s.preferences.markUnread(jid, false);
}

/** One conversation's failure does not stop the others. */
export async function markAllRead(s: Session, jids: string[]): Promise<void> {
  const failures: unknown[] = [];
  for (const jid of jids) await markRead(s, jid).catch((error: unknown) => failures.push(error));
  if (failures.length) throw failures[0];
}

export function chatActions(s: Session, jid: string): ChatAction[] {
  const talk = s.talks.all.get(jid) as Conversation | undefined;
  const favorite = isFavorite(s, jid), muted = isMuted(s, jid);
  const leave = () => { if (s.open?.jid === jid) replaceConversation(); };
  const all: (ChatAction | false | undefined)[] = [
    mayBeFavorite(s, jid) && { name: 'favorite', icon: 'star', label: favorite ? tr`Remove from favorites` : tr`Add to favorites`, run: () => setFavorite(s, jid, !favorite) },
    !s.rooms.at(jid)?.problem && { name: 'mute', icon: muted ? 'bell' : 'bell-off', label: muted ? tr`Unmute` : tr`Mute`, run: () => mute(s, jid, !muted) },
    !isUnread(s, jid) && { name: 'mark-unread', icon: 'mail', label: tr`Mark as unread`, run: () => { leave(); return s.preferences.markUnread(jid, true); } },
    isUnread(s, jid) && { name: 'mark-read', icon: 'check', label: tr`Mark as read`, run: () => markRead(s, jid) },
    talk && mayClose(s, talk) && { name: 'close-chat', icon: 'close', label: tr`Close chat`, run: () => { leave(); return s.preferences.close(talk); } },
  ];
  return all.filter((entry) => !!entry);
}
