// The search for users and rooms, which also leads to the message search.

import { useEffect, useState } from 'preact/hooks';
import { isSearchText } from '../message-search.ts';
import { tr } from '../texts.ts';
import type { UserGroup } from '../user-groups.ts';
import { Face } from './face.tsx';
import { Combobox, closeFinder, command, finderIsOpen, openFinder, type Option } from './finder-dialog.tsx';
import { openGroupCard } from './group-card.tsx';
import { joinRoom } from './join-room.tsx';
import { searchMessages } from './message-search.tsx';
import { newConversation, roomCommands } from './new-conversation.tsx';
import { occupants, type ListedRoom } from './room-directory.tsx';
import { openConversation } from './router.ts';
import { useSession } from './session.ts';
import { UserResult, fits, typingPause, useListedPresence, useUserResults, type FoundUser } from './user-results.tsx';

const firstGroups = 3; // the others follow the directory's users

export function openSearch(): void { openFinder(<Finder />); }

export function searchFor(words: string): void { openFinder(<Finder initial={words} />); }

export function toggleSearch(): void { if (finderIsOpen()) closeFinder(); else openSearch(); }

const go = (jid: string) => () => { closeFinder(); openConversation(jid); };

function useListedRooms(words: string): ListedRoom[] {
  const s = useSession();
  const [found, setFound] = useState({ words: '', rooms: [] as ListedRoom[] });
  useEffect(() => {
    let current = true;
    const take = ({ rooms }: { rooms: ListedRoom[] }) => { if (current) setFound({ words, rooms }); };
    const timer = setTimeout(() => { if (words && s.stream.online) s.rooms.find(words).then(take, () => {}); }, typingPause);
    return () => { current = false; clearTimeout(timer); };
  }, [words]);
  return found.words === words ? found.rooms : [];
}

function Finder({ initial = '' }: { initial?: string }) {
  const s = useSession(), { rooms } = s;
  const [text, setText] = useState(initial);
  const words = text.trim(), results = useUserResults(words, { withSelf: true }), listed = useListedRooms(words);
  useEffect(() => { void rooms.loadMemberships(); }, []);

  const user = (found: FoundUser): Option => ({ key: found.jid, name: 'go', jid: found.jid, content: <UserResult user={found} />, run: go(found.jid) });
  const room = (jid: string, name: string, about: string): Option => ({
    key: jid, name: rooms.at(jid) ? 'go' : 'join', jid, run: rooms.at(jid) ? go(jid) : () => joinRoom(jid, name),
    content: <><Face jid={jid} name={name} room /><span><b>{name}</b><small>{about}</small></span><small class="clip">{rooms.isGroupChat(jid) ? tr`Group chat` : tr`Room`}</small></>,
  });
  const group = (found: UserGroup): Option => ({
    ...command('group-card', 'people', found.name, s.groups.follows(found.id) ? tr`Group that you follow` : tr`Group`, () => { closeFinder(); openGroupCard(found); }), key: found.id,
  });
  const own = [...new Set<string>([...rooms.all.keys(), ...rooms.memberships.keys()])].filter((jid) => fits(words, s.name(jid), jid));
  const about = (joined?: { list?: { count: number }, people: Map<string, unknown> }) => (joined ? occupants(joined.list?.count ?? joined.people.size) : tr`You are a member`);
  const all = [
    ...results.users.slice(0, results.known).map(user),
    ...own.map((jid) => room(jid, s.name(jid), about(rooms.at(jid)))),
    ...results.groups.slice(0, firstGroups).map(group),
    ...results.users.slice(results.known).map(user),
    ...results.groups.slice(firstGroups).map(group),
    ...listed.filter(({ jid }) => !own.includes(jid)).map(({ jid, name, people }) => room(jid, name, occupants(people))),
  ];
  const shown = all.slice(0, results.limit), { typedJID } = results;
  useListedPresence(shown.flatMap(({ jid }) => jid ?? []).filter((jid) => !rooms.has(jid)));

  const options = [
    ...shown,
    ...typedJID && !shown.some(({ jid }) => jid === typedJID) ? [user({ jid: typedJID })] : [],
    ...results.showMore(all.length),
    ...isSearchText(words) ? [command('search', 'search', tr`Search messages for “${words}”`, tr`All conversations`, () => searchMessages({ words }))] : [],
    ...words ? [] : [command('new-group-chat', 'pen', tr`New group chat`, tr`Write to several people`, newConversation)],
    ...roomCommands(words),
  ];
  return <Combobox label={tr`Search users, rooms and messages`} value={text} onInput={setText} options={options} status={results.status} />;
}
