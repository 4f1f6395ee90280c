import { useLayoutEffect, useState } from 'preact/hooks';
import { compareNames } from '../names.js';
import { notificationLevel } from '../notification-level.js';
import type { Occupant, OccupantList } from '../occupant-list.js';
import { isOwner, mayInvite, mayManage, maySetTopic } from '../owner.js';
import { stateOf, states } from '../people.js';
import { tr } from '../texts.ts';
import { ns } from '../xml.js';
import { announcementSettings } from './announcement-settings.tsx';
import { CardButton, ChatButtons, Files } from './card-parts.tsx';
import { action } from './dialog.tsx';
import { Icon } from './icon.tsx';
import { leaveRoom } from './join-room.tsx';
import { addPeople } from './new-conversation.tsx';
import { PersonLink } from './person.tsx';
import { manageMembers } from './room-members.tsx';
import { editTopic, roomSettings } from './room-settings.tsx';
import { useSession } from './session.ts';
import type { Conversation, Presence } from '../model.d.ts';
import { useVisibleRanges, VisibleList, type Position } from './visible-rows.tsx';
import { manageWebhooks } from './webhooks.tsx';

const absentListed = 50;

function Occupants({ jid }: { jid: string }) {
  const s = useSession(), room = s.rooms.at(jid), ranges = useVisibleRanges('.card-side');
  const list: OccupantList | undefined = room.list; // of a large room
  const sortName = (p: Occupant): string => s.people.knownName(room.accounts?.jidOf(p.occupant)) || p.nick;
  const occupants: Occupant[] = list?.items.map((p) => room.people.get(p.nick) ?? p) ?? [...room.people.values()].sort((a, b) => compareNames(sortName(a), sortName(b)));

  useLayoutEffect(() => { if (room.here) list?.load(); }, [list, room.here]);

  function presence({ jid: user, nick, show }: Occupant): Presence {
    return (user && s.people.state(user)) || (room.people.has(nick) ? stateOf(show) : { icon: 'people', look: '' });
  }

  function row(p: Occupant, position: Position) {
    const name = s.people.occupantName(`${jid}/${p.nick}`), state = presence(p);
    return (
      <li key={p.nick} data-key={p.nick} {...position}>
        {p.jid && p.jid !== s.me ? <PersonLink jid={p.jid} name={name} state={state} />
          : <a><Icon name={state.icon} class={`mark ${state.look}`} /><b class="clip">{name}</b>{p.nick === room.nick && <span>{tr`You`}</span>}</a>}
      </li>
    );
  }

  return (
    <section aria-labelledby="here" data-key="here">
      <h3 id="here">{tr`Occupants`} <span class="faint">{list ? list.count : occupants.length}</span></h3>
      {list && <>
        <p class="note">{list.failed ? tr`Could not load the occupants.` : tr`In a large room, this list is not updated automatically.`}</p>
        <CardButton name="occupants" data-key="refresh" run={() => list.load()}>{tr`Refresh`}</CardButton>
      </>}
      <VisibleList class="roster" name="occupants" items={occupants} ranges={ranges} row={row} />
      {list?.next && <CardButton name="occupants" data-key="more" data-after={list.next} run={() => list.load(list.next)}>{tr`Show more`}</CardButton>}
      {mayInvite(room) && <CardButton name="invite" icon="plus" run={() => addPeople(jid)}>{tr`Add people`}</CardButton>}
    </section>
  );
}

function AbsentMembers({ jid }: { jid: string }) {
  const s = useSession();
  const absent = s.rooms.absent(jid).map((p) => ({ ...p, name: s.name(p.jid) })).sort((a, b) => compareNames(a.name, b.name));
  for (const p of absent.slice(0, 100)) s.people.lookup.request(p.jid); // the member list lacks names that only LDAP has
  return absent.length > 0 && (
    <section aria-labelledby="absent" data-key="absent">
      <h3 id="absent">{tr`Absent members`} <span class="faint">{absent.length}</span></h3>
      <ul class="roster">
        {absent.slice(0, absentListed).map((p) => (
          <li key={p.jid} data-key={p.jid}><PersonLink jid={p.jid} name={p.name} state={s.people.state(p.jid) ?? states.off} note={p.asked ? tr`Invited` : undefined} /></li>
        ))}
        {absent.length > absentListed && <li class="faint" data-key="more"><a>{tr`${absent.length - absentListed} more`}</a></li>}
      </ul>
    </section>
  );
}

function NotificationLevel({ jid }: { jid: string }) {
  const s = useSession();
  const [saving, setSaving] = useState<string>();

  async function save(level: string) {
    setSaving(level);
    try {
      await s.rooms.save(jid, level);
    } finally {
      setSaving((latest) => (latest === level ? undefined : latest));
    }
  }

  return (
    <label class="field">
      <span><b>{tr`Notify me`}</b></span>
      <select id="notify" value={saving ?? notificationLevel(s, jid)} onChange={action((e) => save(e.currentTarget.value))}>
        <option value="mention">{tr`When I am mentioned`}</option>
        <option value="all">{tr`For every message`}</option>
        <option value="never">{tr`Never`}</option>
      </select>
    </label>
  );
}

export function RoomCard({ talk }: { talk: Conversation }) {
  const s = useSession(), { jid } = talk, room = s.rooms.at(jid);
  if (!room) return null;
  if (room.problem) return <><section class="reach"><h3>{s.name(jid)}</h3><p>{room.problem}</p></section><Files talk={talk} /></>;
  const groupChat = s.rooms.isGroupChat(jid);
  const author = room.topicBy && s.people.name(`${jid}/${room.topicBy}`);
  return <>
    <section class="reach" data-key="topic">
      <h3>{room.topic || s.name(jid)}</h3>
      {room.topic && author && <p>{tr`Set by ${author}.`}</p>}
      {room.closed && <p>{groupChat ? tr`Group chat` : tr`Invite-only room`}</p>}
      {maySetTopic(room) && <CardButton name="topic" icon="pen" run={() => editTopic(jid)}>{room.topic ? tr`Change topic` : tr`Set topic`}</CardButton>}
    </section>
    <Occupants jid={jid} />
    {!room.list && <AbsentMembers jid={jid} />}
    <Files talk={talk} />
    <section data-key="level"><NotificationLevel jid={jid} /><ChatButtons jid={jid} names={['favorite']} /></section>
    <section data-key="actions">
      {isOwner(room) && <CardButton name="room-settings" icon="sliders" run={() => roomSettings(jid)}>{tr`Room settings`}</CardButton>}
      {isOwner(room) && room.features?.has(ns.acknowledge) && !groupChat && (
        <CardButton name="announcement-settings" icon="bell" run={() => announcementSettings(jid)}>{tr`Announcements`}</CardButton>
      )}
      {mayManage(room) && <CardButton name="members" icon="people" run={() => manageMembers(jid)}>{tr`Manage members`}</CardButton>}
      {isOwner(room) && s.commands.offers('webhook.owner-list') && <CardButton name="webhooks" icon="plus" data-jid={jid} run={() => manageWebhooks(jid)}>{tr`Webhooks`}</CardButton>}
      <CardButton name="leave-room" icon="leave" run={() => leaveRoom(jid)}>{groupChat ? tr`Leave group chat` : tr`Leave room`}</CardButton>
    </section>
  </>;
}
