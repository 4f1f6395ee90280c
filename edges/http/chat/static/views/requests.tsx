// What waits for the user's answer, above both tabs of the sidebar.

import type { ComponentChildren } from 'preact';
import { local } from '../message.js';
import { tr } from '../texts.ts';
import { action } from './dialog.tsx';
import { joinRoom } from './join-room.tsx';
import { confirmBlock } from './person.tsx';
import { placeCall } from './place-call.ts';
import { openConversation } from './router.ts';
import { useSession } from './session.ts';

const placeholder = '\0';

/** A translated sentence with names in bold. The template receives a placeholder for each name. */
function Sentence({ names, template }: { names: string[], template: (...names: string[]) => string }) {
  const parts = template(...names.map((_, i) => `${placeholder}${i}${placeholder}`)).split(placeholder);
  return <p>{parts.map((part, i) => (i % 2 ? <b>{names[Number(part)]}</b> : part))}</p>;
}

function Answer({ name, jid, main, run, children }: { name: string, jid: string, main?: boolean, run: () => unknown, children: ComponentChildren }) {
  return <button class={main ? 'button small main' : 'button small'} data-do={name} data-jid={jid} onClick={action(run)}>{children}</button>;
}

export function Requests() {
  const s = useSession(), { people, rooms } = s;
  const { freed } = people.awaited;
  if (!freed.length && !people.asking.size && !rooms.invitations.size) return null;
  const dismiss = (jid: string) => people.awaited.dismiss(jid);
  return (
    <ul class="asking" aria-label={tr`Requests`}>
      {freed.map((jid) => (
        <li key={jid} data-key={`free ${jid}`}>
          <Sentence names={[people.name(jid)]} template={(name) => tr`${name} is now available.`} />
          <div class="row">
            <Answer name="seize" jid={jid} main run={() => { openConversation(jid); return dismiss(jid); }}>{tr`Send message`}</Answer>
            {s.calls.hasRoomFor(jid) && s.calls.canCall(jid) && <Answer name="call-free" jid={jid} run={() => Promise.all([dismiss(jid), placeCall(s, jid, false)])}>{tr`Voice call`}</Answer>}
            <Answer name="forgo" jid={jid} run={() => dismiss(jid)}>{tr`Close`}</Answer>
          </div>
        </li>
      ))}
      {[...people.asking].map(([jid, reason]) => (
        <li key={jid} data-key={`ask ${jid}`}>
          <Sentence names={[people.name(jid)]} template={(name) => tr`${name} would like to add you as a contact.`} />
          {reason && <p class="faint">{reason}</p>}
          <div class="row">
            <Answer name="accept" jid={jid} main run={() => people.accept(jid)}>{tr`Accept`}</Answer>
            <Answer name="decline" jid={jid} run={() => people.decline(jid)}>{tr`Decline`}</Answer>
            {s.blocking.supported && <Answer name="block" jid={jid} run={() => confirmBlock(s, jid)}>{tr`Block`}</Answer>}
          </div>
        </li>
      ))}
      {[...rooms.invitations].map(([jid, invitation]) => (
        <li key={jid} data-key={`invite ${jid}`}>
          <Sentence names={[people.inviterName(invitation), invitation.name || local(jid)]} template={(name, room) => tr`${name} invites you to ${room}.`} />
          {invitation.reason && <p class="faint">{invitation.reason}</p>}
          <div class="row">
            <Answer name="join" jid={jid} main run={() => joinRoom(jid, invitation.name)}>{tr`Join`}</Answer>
            <Answer name="refuse" jid={jid} run={() => rooms.dismissInvitation(jid)}>{tr`Decline`}</Answer>
          </div>
        </li>
      ))}
    </ul>
  );
}
