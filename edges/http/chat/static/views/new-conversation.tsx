// Picks several users: for a new chat or group chat, or to add them to a conversation.

import { useState } from 'preact/hooks';
import { otherMembers } from '../group-chat-title.ts';
import { groupChatWith } from '../group-chats.ts';
import { isAlias } from '../names.js';
import { isPhone } from '../phone-numbers.ts';
import { tr } from '../texts.ts';
import { action, attempt } from './dialog.tsx';
import { Combobox, closeFinder, command, openFinder, type Option } from './finder-dialog.tsx';
import { Icon } from './icon.tsx';
import { withProgress } from './progress.tsx';
import { openDirectory } from './room-directory.tsx';
import { newRoom } from './room-settings.tsx';
import { deferOpen, openConversation } from './router.ts';
import { session, useSession } from './session.ts';
import { UserResult, useListedPresence, useUserResults, type FoundUser } from './user-results.tsx';

export function newConversation(): void {
  openFinder(<UserPicker label={tr`Search for one or more people`} submit={(count) => (count > 1 ? tr`Start group chat` : tr`Start chat`)} onSubmit={startChat} commands={roomCommands} />);
}

/** Invites users to a room or a group chat. For a one-to-one chat it starts a group chat, so the history stays private. */
export function addPeople(jid: string): void {
  const s = session();
  if (!s.rooms.at(jid)) {
    openFinder(<UserPicker label={tr`Search for people to add`} note={tr`This starts a group chat with ${s.name(jid)}. Your earlier messages are not shared.`}
      exclude={[jid]} submit={() => tr`Start group chat`} onSubmit={(jids) => startChat([jid, ...jids])} />);
    return;
  }
  const invite = (jids: string[]) => s.rooms.invite(jid, jids);
  openFinder(s.rooms.isGroupChat(jid)
    ? <UserPicker label={tr`Search for people to add`} note={tr`The people you add can read the earlier messages of this group chat.`}
        exclude={otherMembers(s, jid)} submit={() => tr`Add people`} onSubmit={invite} />
    : <UserPicker label={tr`Search for people to invite to ${s.name(jid)}`} submit={() => tr`Invite`} onSubmit={invite} />);
}

async function startChat(jids: string[]): Promise<void> {
  if (jids.length === 1) { openConversation(jids[0]); return; }
  const open = deferOpen();
  open(await withProgress(tr`Starting the group chat …`, groupChatWith(session(), jids)));
}

export function roomCommands(words: string): Option[] {
  const instead = (open: () => void) => () => { closeFinder(); open(); };
  return [
    ...words ? [] : [command('directory', 'people', tr`Room directory`, tr`Browse your rooms and all listed rooms`, instead(openDirectory))],
    command('make-room', 'plus', words ? tr`Create room “${words}”` : tr`New room`, tr`A named conversation for a team or a topic`, instead(() => newRoom(words))),
  ];
}

interface Props {
  label: string;
  note?: string;
  exclude?: string[];
  /** The button's label for a number of picked users. */
  submit: (count: number) => string;
  onSubmit: (jids: string[]) => unknown;
  /** Further options while no user is picked. */
  commands?: (words: string) => Option[];
}

export function UserPicker({ label, note, exclude = [], submit, onSubmit, commands }: Props) {
  const s = useSession();
  const [text, setText] = useState('');
  const [picked, setPicked] = useState<string[]>([]);
  const words = text.trim(), results = useUserResults(words);
  const eligible = ({ jid }: FoundUser) => !picked.includes(jid) && !exclude.includes(jid) && !jid.includes('/') && !isAlias(jid) && !isPhone(jid) && !s.rooms.has(jid);
  const mayBeDirect = !!commands && !picked.length; // a duty joins no group chat or room
  const offered = (user: FoundUser) => eligible(user) && (mayBeDirect || !s.duties.at(user.jid));
  const all = results.users.filter(offered), shown = all.slice(0, results.limit), { typedJID } = results;
  if (typedJID && offered({ jid: typedJID }) && !shown.some(({ jid }) => jid === typedJID)) shown.push({ jid: typedJID });
  useListedPresence(shown.map(({ jid }) => jid));

  function pick(jid: string) {
    if (s.duties.at(jid)) {
      closeFinder();
      openConversation(jid);
      return;
    }

    setPicked([...picked, jid]);
    setText('');
    s.people.lookup.request(jid);
  }
  const unpick = (jid: string) => { setPicked(picked.filter((other) => other !== jid)); document.getElementById('seek')?.focus(); };
  const finish = () => { closeFinder(); return onSubmit(picked); };
  function onKey(key: string, navigated: boolean) {
    if (text || !picked.length) return false;
    if (key === 'Backspace') setPicked(picked.slice(0, -1));
    else if (key === 'Enter' && !navigated) void attempt(finish);
    else return false;
    return true;
  }

  const options = [
    ...shown.map((user): Option => ({ key: user.jid, name: 'pick', jid: user.jid, content: <UserResult user={user} />, run: () => pick(user.jid) })),
    ...results.showMore(all.length),
    ...picked.length ? [] : commands?.(words) ?? [],
  ];
  return (
    <Combobox label={label} value={text} onInput={setText} onKey={onKey} options={options} status={results.status}>
      {note && <p class="row faint">{note}</p>}
      <div class="picked" aria-live="polite">
        {picked.map((jid) => (
          <button key={jid} type="button" class="button small" title={jid} aria-label={tr`Remove ${s.name(jid)}`} onClick={action(() => unpick(jid))}>
            <span class="clip">{s.name(jid)}</span><Icon name="close" />
          </button>
        ))}
        {picked.length > 0 && <button type="button" class="button small main" data-do="picked" onClick={action(finish)}>{submit(picked.length)}</button>}
      </div>
    </Combobox>
  );
}
