// The details card beside the open conversation.

import { tr } from '../texts.ts';
import { cardOpen, toggleCard } from './card-state.ts';
import { action } from './dialog.tsx';
import { Tool } from './icon.tsx';
import { useContainer } from './mount.tsx';
import { RoomCard } from './room-card.tsx';
import { useSession } from './session.ts';
import { UserCard } from './user-card.tsx';

export function Card() {
  const s = useSession(), talk = cardOpen.value ? s.open : null;
  useContainer({ hidden: !talk, ariaLabel: talk ? tr`About ${s.name(talk.jid)}` : '' });
  return talk && <>
    <Tool icon="close" class="back" label={tr`Back to the conversation`} data-do="card" onClick={action(toggleCard)} />
    {talk.room ? <RoomCard key={talk.jid} talk={talk} /> : <UserCard key={talk.jid} talk={talk} />}
  </>;
}
