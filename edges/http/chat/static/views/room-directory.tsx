// The room directory: the user's own rooms, then the listed ones, page by page.

import { useEffect, useMemo, useState } from 'preact/hooks';
import { matches } from '../name-match.ts';
import { tr, trn } from '../texts.ts';
import { CloseButton, Dialog, action, closeDialog, errorText, openDialog } from './dialog.tsx';
import { Face } from './face.tsx';
import { joinRoom } from './join-room.tsx';
import { newRoom } from './room-settings.tsx';
import { link, openConversation } from './router.ts';
import { useSession } from './session.ts';
import { typingPause } from './user-results.tsx';

export interface ListedRoom { jid: string, name: string, description: string, people: number, open: boolean }

export const occupants = (count: number): string => (count ? trn(count, '{} occupant', '{} occupants') : tr`No occupants`);

export function openDirectory(): void { openDialog(<Directory />); }

function useListedRooms(words: string) {
  const s = useSession();
  const query = useMemo(() => ({ listed: [] as ListedRoom[], onPeers: [] as ListedRoom[], count: 0, loading: true, problem: '' }), [words]);

  async function more() {
    Object.assign(query, { loading: true, problem: '' });
    s.changed();
    try {
      const { rooms, count } = await s.rooms.find(words, { after: query.listed.at(-1)?.jid, sorted: true });
      Object.assign(query, { listed: [...new Map([...query.listed, ...rooms].map((room) => [room.jid, room])).values()], count });
    } catch (error) { query.problem = errorText(error); }
    query.loading = false;
    s.changed();
  }

  useEffect(() => {
    const timer = setTimeout(async () => {
      void more();
      query.onPeers = await s.rooms.findOnPeers(words);
      s.changed();
    }, words ? typingPause : 0);
    return () => clearTimeout(timer);
  }, [query]);
  return { ...query, more };
}

function Directory() {
  const { rooms } = useSession();
  const [words, setWords] = useState('');
  const { listed, onPeers, count, loading, problem, more } = useListedRooms(words);
  useEffect(() => { void rooms.loadMemberships(); }, []);

  const own = [...rooms.memberships.values() as Iterable<ListedRoom>].filter(({ jid }) => !rooms.isGroupChat(jid) || !rooms.at(jid))
    .map((room) => ({ ...room, name: rooms.name(room.jid) })).filter((room) => matches(`${room.name} ${room.description} ${room.jid}`, words));
  const others = [...listed, ...onPeers].filter(({ jid }) => !rooms.memberships.has(jid));
  const partial = listed.length < count, label = tr`Search by name or description`;
  const status = loading ? tr`Loading …` : partial ? tr`Showing ${listed.length} of ${count} listed rooms.` : !own.length && !others.length && tr`No rooms found.`;
  return (
    <Dialog title={tr`Room directory`}>
      <input type="search" id="room-filter" placeholder={label} aria-label={label} autocomplete="off" autofocus onInput={(event) => setWords(event.currentTarget.value.trim())} />
      <div class="directory">
        <Section title={tr`Your rooms`} rooms={own} />
        <Section title={tr`Other rooms`} rooms={others} listed />
        <p class="mute" role="status">
          {problem || status}{' '}
          {!loading && (problem || partial) && <button type="button" class="link" data-do="more-rooms" onClick={action(more)}>{problem ? tr`Try again` : tr`Show more`}</button>}
        </p>
      </div>
      <div class="actions">
        <button type="button" class="button" data-do="make-room" onClick={action(() => newRoom(''))}>{tr`New room`}</button>
        <CloseButton />
      </div>
    </Dialog>
  );
}

function Section({ title, rooms, listed }: { title: string, rooms: ListedRoom[], listed?: boolean }) {
  const s = useSession();
  if (!rooms.length) return null;
  return (
    <section data-key={listed ? 'listed' : 'own'}>
      <h3>{title}</h3>
      <ul class="found">
        {rooms.map(({ jid, name, description, people, open }) => {
          const joined = s.rooms.joined(jid);
          const about = [listed && occupants(people), listed && !open && tr`Password or membership required`, description].filter(Boolean).join(' · ');
          const run = joined ? () => { closeDialog(); openConversation(jid); } : () => joinRoom(jid, name);
          return (
            <li key={jid}>
              <a href={link(jid)} data-do={joined ? 'go' : 'join'} data-jid={jid} onClick={action(run)}>
                <Face jid={jid} name={name} room />
                <span><b>{name}</b><small title={about}>{about || jid}</small></span>
                <small>{joined ? tr`Joined` : tr`Join`}</small>
              </a>
            </li>
          );
        })}
      </ul>
    </section>
  );
}
