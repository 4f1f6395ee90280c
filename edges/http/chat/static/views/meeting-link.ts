// Posts a meeting link, and opens one with the user's own token, which the server issues at the click. No message contains one.

import { tr } from '../texts.ts';
import { action } from './dialog.tsx';
import { currentSession } from './session.ts';
import type { Conversation, Session } from '../model.d.ts';

const sealed = /[?&]muster-meeting=[\da-f]+(#|$)/;
const middleButton = 1;

export async function postMeeting(s: Session, talk: Conversation): Promise<void> {
  const url = await s.commands.createMeeting(talk.jid);
  s.talks.say(talk, { text: tr`Join my meeting: ${url}` });
}

function open(event: MouseEvent, url: string): void {
  const s = currentSession.peek(), talk = s?.open;
  if (!s || !talk || event.button > middleButton || !s.commands.offers('meeting.join')) return;
  action(async () => {
    const tab = window.open('', '_blank'); // browsers allow it only during the click
    if (!tab) throw new Error(tr`Allow pop-up windows for this site, and try again.`);
    tab.opener = null;
    try {
      const result = await s.commands.submit('meeting.join', { url, conversation: talk.jid });
      tab.location.replace(result.url[0]);
    } catch (error) {
      tab.close();
      throw error;
    }
  }, tr`The meeting could not be opened`)(event);
}

/** The event handlers of a link; none unless it is a meeting link. */
export function meetingHandlers(url: string): Record<string, (event: MouseEvent) => void> {
  const handle = (event: MouseEvent) => open(event, url);
  return sealed.test(url) ? { onClick: handle, onAuxClick: handle } : {};
}
