// The card of a user group, and the dialog that writes to a contact group.

import { useEffect, useState } from 'preact/hooks';
import { toStyling } from '../formatting.js';
import { isAlias } from '../names.js';
import { isPhone } from '../phone-numbers.ts';
import { tr, trn } from '../texts.ts';
import type { GroupMember, UserGroup } from '../user-groups.ts';
import { groupLabel } from './contact-dialogs.tsx';
import { action, CloseButton, closeDialog, Dialog, errorText, Form, openDialog } from './dialog.tsx';
import { link, openConversation } from './router.ts';
import { useSession } from './session.ts';
import { UserResult, useListedPresence } from './user-results.tsx';

const pageSize = 100;
const maxWithPresence = 1000; // members of a shared roster group
const maxFollowed = 5000;
const maxRecipients = 100;

function GroupCard({ group: { id, name } }: { group: UserGroup }) {
  const s = useSession(), follows = s.groups.follows(id);
  const [loaded, setLoaded] = useState<{ members?: GroupMember[], oversized?: boolean, tooLarge?: boolean, problem?: string }>({});
  const [limit, setLimit] = useState(pageSize);
  const { members, oversized, tooLarge, problem } = loaded, shown = members?.slice(0, limit) ?? [];
  useListedPresence(shown.map(({ jid }) => jid));

  async function load() {
    const group = await s.groups.members(id);
    for (const member of group.members) if (member.name) s.people.names.set(member.jid, member.name);
    setLoaded(group);
  }
  useEffect(() => { load().catch((error) => setLoaded({ problem: errorText(error) })); }, []);

  const frozen = follows ? tr`This group has more than ${maxFollowed} members. Its entries in your contacts are no longer updated.`
    : tr`This group has more than ${maxFollowed} members, too many to follow.`;
  const count = members ? trn(members.length, '{} member', '{} members') : tr`Loading …`;
  const summary = oversized ? tr`This group has more than ${maxWithPresence} members. This list is incomplete, and following the group gives you no presence.` : count;
  return (
    <Dialog title={name}>
      <p class="mute" role="status">{problem ?? (tooLarge ? frozen : summary)}</p>
      {!follows && members && !tooLarge && <p class="mute">{tr`A group that you follow appears in your contacts and stays current. Its members are not told.`}</p>}
      <ul class="found group-members" id="group-members">
        {shown.map((member) => (
          <li key={member.jid}>
            <a href={link(member.jid)} data-do="go" data-jid={member.jid} onClick={action(() => { closeDialog(); openConversation(member.jid); })}><UserResult user={member} /></a>
          </li>
        ))}
      </ul>
      <div class="actions">
        {(members?.length ?? 0) > limit && <button type="button" class="button" data-do="more-results" onClick={() => setLimit(limit + pageSize)}>{tr`Show more`}</button>}
        <CloseButton />
        {follows ? <button type="button" class="button" data-do="unfollow" onClick={action(() => s.groups.follow(id, false))}>{tr`Unfollow`}</button>
          : members && !tooLarge && <button type="button" class="button main" data-do="follow" onClick={action(() => s.groups.follow(id, true))}>{tr`Follow`}</button>}
      </div>
    </Dialog>
  );
}

export function openGroupCard(group: UserGroup): void { openDialog(<GroupCard group={group} />); }

/** The messages wait in the outbox like any other, and each chat shows its own state. */
export function BroadcastDialog({ group, jids }: { group: string, jids: string[] }) {
  const s = useSession(), title = tr`Message ${groupLabel(group)}`;
  const recipients = jids.filter((jid) => jid !== s.me && !isPhone(jid) && !isAlias(jid) && !s.blocking.entry(jid));
  if (recipients.length > maxRecipients) {
    return (
      <Dialog title={title}>
        <p>{tr`One message can go to at most ${maxRecipients} contacts. Use a room for announcements to reach more.`}</p>
        <div class="actions"><CloseButton /></div>
      </Dialog>
    );
  }

  function send(data: FormData) {
    const text = toStyling(String(data.get('text')).trim());
    if (!text) throw new Error(tr`Write a message first.`);
    for (const jid of recipients) s.talks.say(s.talks.get(jid), { text });
  }

  return (
    <Dialog title={title}>
      <Form data-do="broadcast-now" submit={trn(recipients.length, 'Send to {} contact', 'Send to {} contacts')} onSubmit={send}>
        <p class="mute">{tr`Each contact gets the message in a separate chat and does not see the other recipients. The limit is ${maxRecipients} contacts.`}</p>
        <div class="field"><textarea id="broadcast-text" name="text" rows={4} aria-label={title} required autofocus /></div>
      </Form>
    </Dialog>
  );
}
