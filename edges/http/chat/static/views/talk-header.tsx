import { isAlias } from '../names.js';
import { isPhone } from '../phone-numbers.ts';
import { tr } from '../texts.ts';
import { CallButtons } from './call-panel.tsx';
import { cardOpen, toggleCard } from './card-state.ts';
import { action } from './dialog.tsx';
import { holdersLine } from './duties.tsx';
import { Face } from './face.tsx';
import { Icon, Tool } from './icon.tsx';
import { searchMessages } from './message-search.tsx';
import { addPeople } from './new-conversation.tsx';
import { PinsButton } from './pins.tsx';
import type { Conversation, Session } from '../model.d.ts';

/** A private chat with a room's occupant has no JID that could be invited. */
const canAddPeople = (s: Session, { jid, room }: Conversation): boolean => (
  room ? s.rooms.isGroupChat(jid) && !s.rooms.at(jid)?.problem : jid !== s.me && !jid.includes('/') && !isAlias(jid) && !isPhone(jid) && !s.blocking.entry(jid)
    && !s.duties.at(jid));

export function TalkHeader({ s, talk }: { s: Session, talk: Conversation }) {
  const { jid } = talk, name = s.name(jid), room = s.rooms.at(jid), state = talk.room ? undefined : s.people.state(jid);
  const duty = s.duties.ofRoom(jid), topic = duty ? holdersLine(duty) : room?.topic;
  return <>
    <a class="tool back" href="#" aria-label={tr`All conversations`}><Icon name="back" /></a>
    <Face jid={jid} name={name} room={talk.room} state={state} picture={s.people.picture(jid)} />
    <div><h1 class="clip">{name}</h1><p class="clip">{talk.room ? room?.problem ?? topic : jid === s.me ? tr`Notes to yourself` : state?.line ?? (isPhone(jid) ? tr`Phone` : jid)}</p></div>
    <CallButtons s={s} talk={talk} />
    {canAddPeople(s, talk) && <Tool icon="add-people" label={tr`Add people`} data-do="add-people" aria-haspopup="dialog" onClick={action(() => addPeople(jid))} />}
    <PinsButton s={s} talk={talk} />
    <Tool icon="search" label={talk.room ? tr`Search in this room` : tr`Search in this conversation`} title={tr`Search messages`}
      data-do="search-here" onClick={action(() => searchMessages({ conversation: jid }))} />
    <Tool icon={talk.room ? 'people' : 'panel'} label={talk.room ? tr`Room details` : tr`Details of ${name}`} title={talk.room ? tr`Room details` : tr`Details`}
      data-do="card" aria-pressed={cardOpen.value} onClick={action(toggleCard)} />
  </>;
}
