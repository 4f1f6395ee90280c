// The message search, with its filters.

import { useEffect, useMemo, useState } from 'preact/hooks';
import { glyph } from '../file-labels.ts';
import { briefly, fullDate } from '../format.ts';
import { isSearchText, MessageSearch, type Hit } from '../message-search.ts';
import { compareNames } from '../names.js';
import { tr } from '../texts.ts';
import type { Message } from '../timeline.js';
import { action } from './dialog.tsx';
import { Face } from './face.tsx';
import { Combobox, closeFinder, command, openFinder, type Option } from './finder-dialog.tsx';
import { Icon } from './icon.tsx';
import { showMessage } from './message-window.ts';
import { useSession } from './session.ts';
import type { Session } from '../model.d.ts';

const typingPause = 300; // ms before a search starts
const maxSenders = 1000; // in the filter

interface Props { words?: string, conversation?: string, files?: boolean }

/** Opens the search, in all conversations unless one is given. */
export function searchMessages(props: Props = {}): void { openFinder(<Messages {...props} />); }

/** The users who may have written in a conversation, or in any. The senders of hits come first. */
function senders(s: Session, hits: Hit[], conversation: string): string[] {
  const members = (jid: string): string[] => [...s.rooms.at(jid)?.members?.keys() ?? []];
  const others = conversation ? (s.rooms.at(conversation) ? members(conversation) : [conversation])
    : [...s.talks.recent().flatMap((talk) => (talk.room ? members(talk.jid) : [talk.jid])), ...s.people.roster.keys()];
  return [...new Set<string>([...hits.flatMap((hit) => hit.sender ?? []), ...others])].filter((jid) => jid !== s.me && /^[^/]+@[^/]+$/.test(jid)).slice(0, maxSenders);
}

/** Options for JIDs, sorted by name. Namesakes show their JIDs. */
function choices(s: Session, jids: string[]) {
  const all = [...new Set(jids)].filter(Boolean).map((jid) => ({ jid, name: s.name(jid) as string })).sort((a, b) => compareNames(a.name, b.name));
  return all.map(({ jid, name }, i) => <option key={jid} value={jid}>{[all[i - 1]?.name, all[i + 1]?.name].includes(name) ? `${name} (${jid})` : name}</option>);
}

const localTime = (day: string, time: string) => Date.parse(`${day}T${time}`) || undefined;

function Messages(props: Props) {
  const s = useSession();
  const [text, setText] = useState(props.words ?? '');
  const [filter, setFilter] = useState({ conversation: props.conversation ?? '', sender: '', from: '', to: '' });
  const [files, setFiles] = useState(!!props.files);
  const words = text.trim(), { conversation, sender, from, to } = filter;
  useEffect(() => { for (const jid of conversation ? [conversation] : s.rooms.all.keys()) s.rooms.opened(jid); }, [conversation]); // for the senders
  const search = useMemo(() => (isSearchText(words) || sender || from || to || files
    ? new MessageSearch(s, { words, conversation, sender, files, start: localTime(from, '00:00:00'), end: localTime(to, '23:59:59.999') }) : undefined), [words, filter, files]);
  const [started, setStarted] = useState<MessageSearch>();
  useEffect(() => {
    const timer = setTimeout(() => { setStarted(search); void search?.more(); }, words === props.words ? 0 : typingPause);
    return () => { clearTimeout(timer); search?.stop(); };
  }, [search]);

  const hits = search?.hits ?? [], busy = !!search && (search.busy || started !== search);
  const loadedRooms = [...s.rooms.all.values()].filter((room) => room.members).length;
  const senderChoices = useMemo(() => choices(s, [sender === s.me ? '' : sender, ...senders(s, hits, conversation)]), [filter, hits.length, loadedRooms]);
  const conversationChoices = useMemo(() => choices(s, [conversation, ...s.talks.recent().map((talk) => talk.jid)]), [conversation]);
  const bind = (key: keyof typeof filter) => ({
    name: key, value: filter[key], onChange: ({ currentTarget }: { currentTarget: { value: string } }) => setFilter({ ...filter, [key]: currentTarget.value }),
  });
  const options = hits.map((hit): Option => ({
    key: hit.key, name: 'to', jid: hit.jid, content: <HitRow hit={hit} words={words} />, run: () => { closeFinder(); return showMessage(hit.jid, hit.sid); },
  }));
  if (search?.hasMore && !busy) options.push(command('search-on', 'latest', tr`Show more`, tr`Search older messages`, () => search.more()));

  const label = !conversation ? tr`Search messages` : s.rooms.at(conversation) ? tr`Search messages in ${s.name(conversation)}` : tr`Search messages with ${s.name(conversation)}`;
  return (
    <Combobox label={label} value={text} onInput={setText} options={options} status={search && <Status search={search} busy={busy} />}>
      <div class="filters">
        <label>{tr`Conversation`}<select {...bind('conversation')}><option value="">{tr`All conversations`}</option>{conversationChoices}</select></label>
        <label>{tr`Sender`}<select {...bind('sender')}><option value="">{tr`Anybody`}</option><option value={s.me}>{tr`You`}</option>{senderChoices}</select></label>
        <label>{tr`From date`}<input type="date" max={to} {...bind('from')} /></label>
        <label>{tr`To date`}<input type="date" min={from} {...bind('to')} /></label>
        <label class="only-files"><input type="checkbox" name="files" checked={files} onChange={() => setFiles(!files)} />{tr`Only files`}</label>
      </div>
      {search?.busy && <SearchProgress search={search} />}
    </Combobox>
  );
}

/** It is outside the status region, so that screen readers do not announce every date. */
function SearchProgress({ search }: { search: MessageSearch }) {
  useSession();

  function stop() {
    document.getElementById('seek')?.focus(); // this button disappears
    search.stop();
  }

  return (
    <p class="search-progress">
      <span>{search.reached ? tr`Searched back to ${fullDate(search.reached)} …` : tr`Searching …`}</span>
      <button type="button" class="button small" data-do="search-stop" onClick={stop}>{tr`Stop`}</button>
    </p>
  );
}

function Status({ search, busy }: { search: MessageSearch, busy: boolean }) {
  const s = useSession(), count = search.hits.length;
  const failed = search.failed.map((jid) => (jid === s.me ? tr`your one-to-one chats` : s.name(jid))).join('; ');
  const result = search.hasMore ? tr`${count} found. Older messages may have more.` : count ? tr`${count} found.` : tr`No results.`;
  return (
    <>
      <p class="row faint">{busy ? tr`${count} found so far …` : result}</p>
      {failed && (
        <p class="row">
          <span>{tr`These conversations could not be searched: ${failed}.`}</span>
          {!busy && <button type="button" class="link" data-do="search-again" onClick={action(() => search.retry())}>{tr`Try again`}</button>}
        </p>
      )}
    </>
  );
}

/** Who wrote a message, and where. */
export function byline(s: Session, jid: string, m: Message): string {
  const name = s.name(jid);
  if (m.type !== 'groupchat') return m.mine ? tr`You to ${name}` : name;

  const author = m.mine ? tr`You` : s.people.occupantName(m.from, m);
  return tr`${author} in ${name}`;
}

function HitRow({ hit: { jid, text, time, message }, words }: { hit: Hit, words: string }) {
  const s = useSession(), name = s.name(jid), room = message.type === 'groupchat';
  const thisYear = new Date(time).getFullYear() === new Date().getFullYear();
  return (
    <>
      <Face jid={jid} name={name} room={room} picture={s.people.picture(jid)} />
      <span>
        <b>{byline(s, jid, message)}</b>
        <span class="mute">{message.file && <><Icon name={glyph(message.file)} /> </>}<Excerpt text={text} words={words} /></span>
      </span>
      <small>{thisYear ? briefly(time) : fullDate(time)}</small>
    </>
  );
}

/** The text around the phrase, or else around its first word, which is marked. */
function Excerpt({ text, words }: { text: string, words: string }) {
  const plain = text.replace(/\s+/g, ' '), lower = plain.toLowerCase();
  const wanted = (lower.includes(words.toLowerCase()) ? words : words.split(/\s+/)[0]).toLowerCase(), at = lower.indexOf(wanted);
  if (at < 0 || !wanted) return <>{plain.slice(0, 140)}</>;
  const from = at > 60 ? at - 50 : 0, end = at + wanted.length, to = Math.max(end, at + 90);
  return <>{from > 0 && '…'}{plain.slice(from, at)}<mark>{plain.slice(at, end)}</mark>{plain.slice(end, to)}{to < plain.length && '…'}</>;
}
