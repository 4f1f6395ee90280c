// What the composer says and asks before a message mentions many users through their groups.

import { isModerator } from '../owner.js';
import { tr } from '../texts.ts';
import { confirmAction } from './dialog.tsx';
import type { Conversation, Session } from '../model.d.ts';

/** Returns how many users a text mentions, if that needs a moderator. A user in two of the groups counts twice. */
function crowd(s: Session, talk: Conversation, text: string) {
  const groups = s.groups.mentionedIn(talk.jid, text), count = groups.reduce((sum, group) => sum + group.count, 0);
  return groups.length && count > groups[0].limit ? { count, limit: groups[0].limit } : undefined;
}

export function groupMentionHint(s: Session, talk: Conversation, text: string): string | undefined {
  const large = crowd(s, talk, text);
  if (!large) return undefined;
  return isModerator(s.rooms.at(talk.jid)) ? tr`This message notifies up to ${large.count} users.`
    : tr`Only moderators can mention more than ${large.limit} users. The groups will not be notified.`;
}

/** Calls send, after a confirmation if the text needs one. */
export function confirmGroupMentions(s: Session, talk: Conversation, text: string, send: (confirmed: boolean) => void): void {
  const large = crowd(s, talk, text);
  if (!large || !isModerator(s.rooms.at(talk.jid))) { send(false); return; }

  confirmAction({
    title: tr`Notify up to ${large.count} users?`, text: tr`Your message mentions a large group. All its members in this room are notified.`,
    label: tr`Send`, name: 'mention-group-now', run: () => send(true),
  });
}
