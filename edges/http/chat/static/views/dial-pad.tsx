// The dial pad with voice messages and recent calls, and its button in the sidebar.

import { useLayoutEffect, useRef, useState } from 'preact/hooks';
import { forwardedBy, isMissed, lastPartyText } from '../call-log.js';
import { briefly, exactly, iso } from '../format.ts';
import { emergencyNotice } from '../phone-call.ts';
import { dialable, isName, numberOf, phoneLabel } from '../phone-numbers.ts';
import type { Voicemail } from '../softphone.ts';
import { tr, trn } from '../texts.ts';
import type { Message } from '../timeline.js';
import { DevicesButton } from './call-device-dialog.tsx';
import { callFromComputer, callFromDeskPhone } from './call-number.tsx';
import { Colleagues } from './colleague-numbers.tsx';
import { action, CloseButton, closeDialog, Dialog, openDialog } from './dialog.tsx';
import { Icon, Tool } from './icon.tsx';
import { invalidNumber, Keypad, NumberField } from './keypad.tsx';
import { useSession } from './session.ts';
import type { Session } from '../model.d.ts';

function voicemailText({ waiting, count }: Voicemail): string {
  if (!waiting) return '';
  return count ? trn(count, '{} new voice message', '{} new voice messages') : tr`New voice messages`;
}

function RecentCall({ s, jid, m }: { s: Session, jid: string, m: Message }) {
  const number = numberOf(jid), name = s.calls.softphone.label(jid, m.call?.id);
  const callBack = (label: string, to: string, callee?: string) => (
    <Tool icon="phone" label={tr`Call ${label}`} data-do="call-back" disabled={!s.calls.lineFree} onClick={action(() => callFromComputer(s, to, callee))} />);
  return (
    <li class={isMissed(m) ? 'missed' : undefined}>
      <div>
        <b class="clip">{name}</b>
        <small>{[m.mine ? tr`Outgoing` : tr`Incoming`, m.detail, forwardedBy(m.call)].filter(Boolean).join(' · ')}</small>
      </div>
      <time dateTime={iso(m.time)} title={exactly(m.time)}>{briefly(m.time)}</time>
      {number && callBack(name, number)}
      {m.party && <><small>{lastPartyText(m.party)}</small>{callBack(phoneLabel(m.party.number, m.party.name), m.party.number, m.party.name)}</>}
    </li>
  );
}

/** Missed calls count as read once they are listed here. */
function RecentCalls({ s }: { s: Session }) {
  const talks = s.calls.softphone.conversations(), calls = s.calls.softphone.recentCalls();
  useLayoutEffect(() => {
    for (const talk of talks) {
      const { history } = talk;
      if (!history.current && !history.loading && !history.error && !history.unstable && s.stream.online) void history.catchUp();
      const listed = talk.unreadMessages.every((m) => isMissed(m) && calls.some((call) => call.m === m));
      if (history.current && talk.unread && listed && document.hasFocus() && talk.markRead()) {
        s.talks.markers.publish(talk);
        s.changed();
      }
    }
  });
  return talks.length > 0 && (
    <section class="recent-calls" aria-labelledby="recent-calls">
      <h3 id="recent-calls">{tr`Recent calls`}</h3>
      {talks.some((talk) => talk.history.error) && <p class="notice warn">{tr`Some calls could not be loaded.`}</p>}
      <ul>{calls.map(({ jid, m }) => <RecentCall key={m.key} s={s} jid={jid} m={m} />)}</ul>
    </section>
  );
}

function DialPad() {
  const s = useSession(), { softphone } = s.calls, form = useRef<HTMLFormElement>(null);
  const [text, setText] = useState(''), [problem, setProblem] = useState('');
  const number = dialable(text), emergency = softphone.refusesEmergency(number), busy = !s.calls.lineFree;
  const edit = (value: string) => { setText(value); setProblem(''); };
  const dial = (place: (s: Session, number: string) => unknown) => action(() => (number ? place(s, number) : setProblem(invalidNumber(text))));

  /** Replaces the selection, or else the given number of characters before the cursor. */
  function insert(key: string, erase = 0) {
    const input = form.current?.querySelector('input');
    if (!input) return;
    const start = input.selectionStart ?? 0, end = input.selectionEnd ?? 0;
    input.setRangeText(key, start === end ? Math.max(0, start - erase) : start, end, 'end');
    edit(input.value);
  }

  useLayoutEffect(() => { void softphone.load(); }, []);
  useLayoutEffect(() => { if (!softphone.usable || s.calls.ringing) queueMicrotask(closeDialog); }); // it would cover the call
  return (
    <Dialog title={tr`Dial pad`}>
      <form ref={form} class="dial-pad" onSubmit={dial(callFromComputer)}>
        <div class="dial-number">
          <NumberField id="dial-number" label={tr`Name or phone number`} inputMode="text" value={text} autofocus={!matchMedia('(pointer: coarse)').matches}
            aria-describedby="dial-help" aria-invalid={!!problem} onInput={(e) => edit(e.currentTarget.value)} />
          <Tool icon="plus" label={tr`Enter a plus sign`} onMouseDown={(e) => e.preventDefault()} onClick={() => insert('+')} />
          <Tool icon="erase" label={tr`Delete the last digit`} data-do="erase" onMouseDown={(e) => e.preventDefault()} onClick={() => insert('', 1)} />
        </div>
        {isName(text) ? <Colleagues words={text.trim()} disabled={busy} onPick={(to) => callFromComputer(s, to.number, to.name)} /> : <Keypad onKey={insert} />}
        <p class="notice bad" role="alert" hidden={!problem && !emergency}>{emergency ? emergencyNotice() : problem}</p>
        <div class="dial-buttons">
          <button class="button main" data-do="dial" disabled={busy}><Icon name="phone" />{tr`Call from this computer`}</button>
          {s.commands.offers('callcontrol.call') && <button type="button" class="button" data-do="desk-call" onClick={dial(callFromDeskPhone)}>{tr`Call from my desk phone`}</button>}
          {softphone.voicemailPilot && (
            <button type="button" class="button" data-do="voicemail" disabled={busy} onClick={action(() => callFromComputer(s, softphone.voicemailPilot, tr`Voicemail`))}>
              <Icon name="voicemail" />{[tr`Voicemail`, voicemailText(softphone.voicemail)].filter(Boolean).join(' · ')}
            </button>
          )}
        </div>
        <div id="dial-help">
          {busy && <p>{tr`End the current call before you place another.`}</p>}
          {!busy && s.calls.active && <p>{tr`A new call puts the current one on hold.`}</p>}
          {!softphone.emergencyRouted && !emergency && <p>{emergencyNotice()}</p>}
          {softphone.number && <p>{tr`Your number: ${softphone.number}`}</p>}
        </div>
      </form>
      <RecentCalls s={s} />
      <div class="actions"><DevicesButton /><CloseButton /></div>
    </Dialog>
  );
}

export function DialPadButton() {
  const { softphone } = useSession().calls, { waiting, count } = softphone.voicemail, messages = voicemailText(softphone.voicemail);
  return softphone.usable && (
    <div class="rooms">
      <button data-do="dial-pad" aria-haspopup="dialog" onClick={() => openDialog(<DialPad />)}>
        <Icon name="keypad" />{tr`Dial pad`}
        {waiting && <span class="voice-messages" title={messages}><Icon name="voicemail" /><span aria-hidden="true">{count || ''}</span><span class="sr">, {messages}</span></span>}
      </button>
    </div>
  );
}
