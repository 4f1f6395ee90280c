// The sidebar's tab Contacts: the roster by group.

import { favoritesGroup } from '../favorites.ts';
import { tr, trn } from '../texts.ts';
import { GroupDialog, groupLabel } from './contact-dialogs.tsx';
import { action, openDialog } from './dialog.tsx';
import { openSearch } from './finder.tsx';
import { BroadcastDialog, openGroupCard } from './group-card.tsx';
import { Icon, Tool } from './icon.tsx';
import { PersonLink } from './person.tsx';
import { useSession } from './session.ts';
import { VisibleList, type Position, type Ranges } from './visible-rows.tsx';

interface RosterGroup { group: string, jids: string[], online: number }

function Group({ group, jids, online, ranges }: RosterGroup & { ranges: Ranges }) {
  const s = useSession(), { people } = s;
  const collapsed: string[] = s.settings.collapsed ?? [], expanded = !collapsed.includes(group);
  const followed = s.groups.followed.find(({ name }) => name === group);
  const lacksPresence = followed && (followed.oversized || !jids.some((jid) => people.subscribed(jid)));
  const count = lacksPresence ? trn(jids.length, '{} member', '{} members') : tr`${online} of ${jids.length} online`;
  const toggle = () => s.set({ collapsed: expanded ? [...collapsed, group] : collapsed.filter((name) => name !== group) });
  const row = (jid: string, position: Position) => (
    <li key={jid} data-key={jid} {...position}>
      <PersonLink jid={jid} name={people.name(jid)} state={people.state(jid)} note={people.roster.get(jid)?.ask ? tr`Request pending` : undefined} />
    </li>
  );
  return <>
    <div class="contact-group" data-key={`group ${group}`}>
      <h2>
        <button data-do="toggle-group" data-group={group} aria-expanded={expanded} onClick={toggle}>
          <Icon name="latest" /><span class="clip">{groupLabel(group)}</span><span>{count}</span>
        </button>
      </h2>
      {jids.length > 0 && <Tool icon="mail" label={tr`Message ${groupLabel(group)}`} data-do="broadcast" data-group={group} onClick={() => openDialog(<BroadcastDialog group={group} jids={jids} />)} />}
      {followed && <Tool icon={followed.oversized ? 'bad' : 'people'} label={tr`Show the group ${group}`} data-do="group-card" data-group={group} onClick={() => openGroupCard(followed)} />}
      {group && !followed && <Tool icon="pen" label={tr`Edit ${groupLabel(group)}`} data-do="edit-group" data-group={group} onClick={() => openDialog(<GroupDialog group={group} />)} />}
    </div>
    {expanded && <VisibleList class="roster" name={`people ${group}`} items={jids} ranges={ranges} row={row} />}
  </>;
}

export function ContactList({ ranges }: { ranges: Ranges }) {
  const s = useSession();
  const filled = s.people.groups() as RosterGroup[];
  const empty = s.groups.followed.filter(({ name }) => !filled.some(({ group }) => group === name)).map(({ name }) => ({ group: name, jids: [], online: 0 }));
  const groups = [...filled, ...empty].toSorted((a, b) => Number(b.group === favoritesGroup) - Number(a.group === favoritesGroup));
  if (!groups.length) {
    return s.ready && <div class="empty-list"><p>{tr`Contacts that you add appear here with their presence.`}</p><button class="button small" data-do="leap" onClick={action(openSearch)}>{tr`Find a colleague`}</button></div>;
  }
  return <>
    {groups.map((group) => <Group key={group.group} {...group} ranges={ranges} />)}
    <button class="new-group" data-do="edit-group" onClick={() => openDialog(<GroupDialog group="" />)}><Icon name="plus" />{tr`New group`}</button>
  </>;
}
