// The list of duties with their holders' controls, and what a conversation shows of its duty.

import { useLayoutEffect, useState } from 'preact/hooks';
import type { Duty, Member, OpenConversation } from '../duties.ts';
import { withShiftEnd } from '../duty-texts.ts';
import { compareNames } from '../names.js';
import { tr, trn } from '../texts.ts';
import { action, CloseButton, closeDialog, Dialog, Field, Form, openDialog } from './dialog.tsx';
import { useTick } from './hooks.ts';
import { Icon } from './icon.tsx';
import { deferOpen, link, openConversation } from './router.ts';
import { useSession } from './session.ts';
import type { Conversation, Session } from '../model.d.ts';

interface Props { s: Session, duty: Duty }

const minute = 60_000;

/** Reads a datetime-local field. */
const endOf = (value: string): number | undefined => (value ? new Date(value).getTime() : undefined);

export function holdersLine({ holders }: Duty): string {
  const names = holders.map(({ name, until }) => withShiftEnd(name, until)).join(', ');
  return names ? tr`On duty: ${names}` : tr`Nobody is on duty`;
}

const privacyNotice = ({ name }: Duty) => tr`Whoever is on duty for ${name} can read this conversation, including earlier messages.`;

async function writeTo(s: Session, duty: Duty) {
  const open = deferOpen();
  if (open(await s.duties.startConversation(duty))) closeDialog();
}

function HandoverDialog({ s, duty, members }: Props & { members: Member[] }) {
  const title = tr`Hand over ${duty.name}`;
  if (!members.length) return <Dialog title={title}><p>{tr`Nobody else can hold this duty.`}</p><div class="actions"><CloseButton /></div></Dialog>;

  const handOver = (data: FormData) => s.duties.handOver(duty, String(data.get('to')), endOf(String(data.get('until'))));
  return (
    <Dialog title={title}>
      <p class="sub">{tr`The open conversations pass to the next holder, and you can no longer read them.`}</p>
      <Form data-do="duty-hand-over" submit={tr`Hand over`} onSubmit={handOver}>
        <div class="field">
          <label for="next-holder">{tr`Next holder`}</label>
          <select id="next-holder" name="to" autofocus>{members.map(({ jid, name }) => <option key={jid} value={jid}>{name}</option>)}</select>
        </div>
        <Field id="next-shift-end" name="until" type="datetime-local" label={tr`End of the shift (optional)`} />
      </Form>
    </Dialog>
  );
}

async function chooseNextHolder(s: Session, duty: Duty) {
  const members = (await s.duties.members(duty)).sort((a, b) => compareNames(a.name, b.name));
  openDialog(<HandoverDialog s={s} duty={duty} members={members} />);
}

function ShiftControls({ s, duty }: Props) {
  const [end, setEnd] = useState(''), holds = s.duties.holds(duty);
  const take = (join: boolean) => action(() => s.duties.take(duty, join, endOf(end)).then(() => setEnd('')));
  return (
    <div class="shift">
      <Field id={`shift-end-${duty.id}`} type="datetime-local" label={tr`End of the shift (optional)`} value={end} onInput={(e) => setEnd(e.currentTarget.value)} />
      {!holds && <button type="button" class="button small main" data-do="duty-take" onClick={take(false)}>{tr`Take over`}</button>}
      {(holds ? !!end : duty.holders.length > 0) && (
        <button type="button" class="button small" data-do="duty-share" onClick={take(true)}>{holds ? tr`Change the end` : tr`Share the duty`}</button>
      )}
      {holds && <button type="button" class="button small" data-do="duty-next" aria-haspopup="dialog" onClick={action(() => chooseNextHolder(s, duty))}>{tr`Hand over`}</button>}
      {holds && <button type="button" class="button small" data-do="duty-release" onClick={action(() => s.duties.release(duty))}>{tr`Go off duty`}</button>}
    </div>
  );
}

function waitText({ since }: OpenConversation): string {
  if (since === undefined) return tr`Has an answer`;
  const minutes = Math.floor((Date.now() - since) / minute);
  return minutes < 1 ? tr`Just asked` : trn(minutes, 'Waiting for {} minute', 'Waiting for {} minutes');
}

function OpenConversations({ duty }: { duty: Duty }) {
  useTick(minute / 4);
  if (!duty.conversations.length) return <p class="mute">{tr`No open conversations`}</p>;

  const show = (room: string) => action(() => { closeDialog(); openConversation(room); });
  return (
    <ol class="waits" aria-label={tr`Open conversations`}>
      {duty.conversations.map((c) => (
        <li key={c.room}>
          <a href={link(c.room)} onClick={show(c.room)}><b class="clip">{c.name}</b><small class={c.escalated ? 'overdue' : 'mute'}>{waitText(c)}</small></a>
        </li>
      ))}
    </ol>
  );
}

function DutiesDialog() {
  const s = useSession(), rank = (duty: Duty) => (duty.member ? 0 : 1);
  useLayoutEffect(() => s.duties.reload(), []);

  const duties = [...s.duties.all].sort((a, b) => rank(a) - rank(b) || compareNames(a.name, b.name));
  const show = (duty: Duty) => action(() => { closeDialog(); openConversation(duty.jid); });
  return (
    <Dialog title={tr`Duties`}>
      <ul class="duties">
        {duties.map((duty) => (
          <li key={duty.jid} data-key={duty.jid}>
            <div class="title-row">
              <div><h3 id={`duty-${duty.id}`}><a href={link(duty.jid)} onClick={show(duty)}>{duty.name}</a></h3><p class="mute" role="status">{holdersLine(duty)}</p></div>
              <button type="button" class="button small" data-do="duty-write" aria-describedby={`duty-${duty.id}`} onClick={action(() => writeTo(s, duty))}>{tr`Ask a question`}</button>
            </div>
            {duty.member && <ShiftControls s={s} duty={duty} />}
            {s.duties.holds(duty) && <OpenConversations duty={duty} />}
          </li>
        ))}
      </ul>
      <div class="actions"><button type="button" class="button" data-do="close" autofocus onClick={action(closeDialog)}>{tr`Close`}</button></div>
    </Dialog>
  );
}

export function DutiesButton() {
  const s = useSession(), held = s.duties.all.filter((duty) => s.duties.holds(duty));
  const waiting = held.flatMap((duty) => duty.conversations).filter(({ since }) => since !== undefined).length;
  const names = held.map(({ name }) => name).join(', ');
  return s.duties.all.length > 0 && (
    <div class="rooms">
      <button data-do="duties" aria-haspopup="dialog" onClick={action(() => openDialog(<DutiesDialog />))}>
        <Icon name="bell" /><span class="clip">{names ? tr`On duty: ${names}` : tr`Duties`}</span>
        {waiting > 0 && <span class="count">{waiting}<span class="sr"> {tr`Unanswered`}</span></span>}
      </button>
    </div>
  );
}

/** Replaces the composer in the chat with a duty's JID: questions belong in the conversation's room. */
export function dutyBarrier(s: Session, duty: Duty) {
  return <>
    <span>{privacyNotice(duty)}</span>
    <button type="button" class="button small main" data-do="duty-write" onClick={action(() => writeTo(s, duty))}>{tr`Ask a question`}</button>
    {duty.member && <button type="button" class="button small" data-do="duties" aria-haspopup="dialog" onClick={action(() => openDialog(<DutiesDialog />))}>{tr`Duties`}</button>}
  </>;
}

/** Tells an asker who can read the conversation, and lets a holder close it. */
export function DutyBand({ s, talk }: { s: Session, talk: Conversation }) {
  useLayoutEffect(() => { if (!talk.room) s.duties.refresh(); }, [talk]); // the JID may be a new duty's

  const duty = s.duties.ofRoom(talk.jid), open = duty?.conversations.find(({ room }) => room === talk.jid);
  return !!duty && (
    <p class="duty-band">
      <span>{open && duty.room !== talk.jid ? tr`${open.name} asked ${duty.name}. A conversation that is done stays closed until the next question.` : privacyNotice(duty)}</span>
      {open && <button type="button" class="button small" data-do="duty-done" onClick={action(() => s.duties.done(talk.jid))}>{tr`Mark as done`}</button>}
    </p>
  );
}
