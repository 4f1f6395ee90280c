// The open conversation: its header, its messages and its composer.

import { useLayoutEffect } from 'preact/hooks';
import { isAlias } from '../names.js';
import { onlyReads } from '../owner.js';
import { isPhone } from '../phone-numbers.ts';
import { tr, trn } from '../texts.ts';
import { Boundary } from './boundary.tsx';
import { Composer } from './composer.tsx';
import { ConnectionBand } from './connection-band.tsx';
import { action } from './dialog.tsx';
import { DutyBand, dutyBarrier } from './duties.tsx';
import { Face } from './face.tsx';
import { openSearch } from './finder.tsx';
import { GroupCallBand } from './group-call-panel.tsx';
import { useTick } from './hooks.ts';
import { joinRoom } from './join-room.tsx';
import { MessageList } from './message-list.tsx';
import { windowOf } from './message-window.ts';
import { ReadingButtons } from './reading-buttons.tsx';
import { link } from './router.ts';
import { useSession } from './session.ts';
import type { Conversation, Session } from '../model.d.ts';
import { TalkHeader } from './talk-header.tsx';

interface Props { s: Session, talk: Conversation }

function Welcome({ s }: { s: Session }) {
  const available: string[] = [...s.people.roster.keys()].filter((jid) => s.people.state(jid)?.look === 'free');
  return <>
    {available.length > 0 && (
      <div class="row faces">
        {available.slice(0, 5).map((jid) => (
          <a key={jid} href={link(jid)} aria-label={tr`Message ${s.name(jid)}`}>
            <Face jid={jid} name={s.name(jid)} state={s.people.state(jid)} picture={s.people.picture(jid)} />
          </a>
        ))}
      </div>
    )}
    <h1>{tr`Start a conversation`}</h1>
    <p class="sub">
      {available.length > 0 && trn(available.length, '{} contact is available.', '{} contacts are available.')} {tr`Your message history is available on all your devices.`}
    </p>
    <p><button type="button" class="button main" data-do="leap" onClick={action(openSearch)}>{tr`Find a colleague`}</button></p>
  </>;
}

/** Why the user cannot write in a conversation, and the remedy. It replaces the composer. */
function barrier({ s, talk }: Props) {
  const { jid, draft } = talk;
  const button = (name: string, label: string, run: () => unknown) => (
    <button type="button" key={name} class="button small" data-do={name} data-jid={jid} onClick={action(run)}>{label}</button>);
  if (isPhone(jid)) return <span>{tr`A phone number cannot receive messages.`}</span>;
  const duty = s.duties.at(jid);
  if (duty && !s.blocking.entry(jid)) return dutyBarrier(s, duty);
  const discard = () => { s.talks.draft(talk, ''); windowOf(s, talk).focus(); s.changed(); };
  const unsendable = !!draft && <><span class="draft" tabIndex={0}><em>{tr`Draft:`}</em> {draft}</span>{button('discard-draft', tr`Discard draft`, discard)}</>;
  if (isAlias(jid)) return <><span>{tr`This user was deleted and cannot receive messages or calls.`}</span>{unsendable}</>;
  const room = talk.room ? s.rooms.at(jid) : undefined;
  if (room?.problem) {
    return <>
      <span>{room.problem}</span>
      {unsendable}
      {!room.deleted && button('join', tr`Join again`, () => joinRoom(jid))}
      {!s.talks.refused(jid) && button('leave-now', tr`Remove from list`, () => s.rooms.quit(jid))}
    </>;
  }
  if (onlyReads(room)) return <><span>{tr`This room is for announcements. Only named users can post.`}</span>{unsendable}</>;
  const entry = s.blocking.entry(jid);
  return entry ? <><span>{tr`You blocked ${s.name(entry)}.`}</span>{button('unblock', tr`Unblock`, () => s.blocking.set(entry, false))}</> : null;
}

/** Says what a closed or reloaded page could not send. */
function UnfinishedNotice({ s, talk }: Props) {
  const lost = s.talks.unfinished.lost.filter(({ to }) => to === talk.jid);
  return lost.length > 0 && (
    <p class="unfinished" role="status">
      <span>
        {lost.map(({ file }) => `${file ? tr`The file ${file} was not sent. Attach it again.` : tr`Your edit was not sent.`} `)}
        {!!talk.draft && tr`Your text is in the draft.`}
      </span>
      <button type="button" class="button small" data-do="dismiss-unfinished" onClick={action(() => s.talks.unfinished.dismiss(talk.jid))}>{tr`Dismiss`}</button>
    </p>
  );
}

export function Talk() {
  const s = useSession(), talk = s.open, barred = talk && barrier({ s, talk });
  useTick(s.away || s.talks.waiting.length ? 1000 : undefined);
  useLayoutEffect(() => { document.querySelector('#talk')?.classList.toggle('idle', !talk); }, [talk]);
  // The keys give each conversation its own elements, so that no undo history, IME input or open file chooser reaches another.
  return <>
    <header hidden={!talk}>{talk && <Boundary subject={talk}><TalkHeader s={s} talk={talk} /></Boundary>}</header>
    <div class="bands">
      <Boundary subject={talk}><ConnectionBand s={s} /></Boundary>
      {talk && <UnfinishedNotice s={s} talk={talk} />}
      {talk && <GroupCallBand s={s} talk={talk} />}
      {talk && <DutyBand s={s} talk={talk} />}
    </div>
    <div class="hello" hidden={!!talk}>{!talk && s.ready && <Welcome s={s} />}</div>
    {talk ? <Boundary key={`messages ${talk.jid}`}><MessageList s={s} talk={talk} /></Boundary> : <div class="stream" hidden><ol class="words" /></div>}
    {talk && <ReadingButtons s={s} talk={talk} />}
    <p class="barred" role="status" hidden={!barred}>{barred}</p>
    {talk && <Boundary key={`composer ${talk.jid}`}><Composer s={s} talk={talk} hidden={!!barred} /></Boundary>}
  </>;
}
