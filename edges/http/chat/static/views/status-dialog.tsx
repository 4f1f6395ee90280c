// The dialog for the user's presence, status message and their expiry.

import type { VNode } from 'preact';
import { useState } from 'preact/hooks';
import { exactly } from '../format.ts';
import { states } from '../people.js';
import { endOf } from '../status.js';
import { tr } from '../texts.ts';
import { AbsenceDialog } from './absence-dialog.tsx';
import { Dialog, Field, Form, openDialog } from './dialog.tsx';
import { Icon } from './icon.tsx';
import { ownPresence } from './person.tsx';
import { QuietHoursDialog } from './quiet-hours-dialog.tsx';
import { currentSession, useSession } from './session.ts';

interface Typed { show: string, line: string, period: string }

const read = (data: FormData): Typed => ({ show: String(data.get('show')), line: String(data.get('line')).trim(), period: String(data.get('period')) });

/** typed is what the user had entered before another dialog was opened. */
export function StatusDialog({ typed }: { typed?: Typed }) {
  const s = useSession();
  const [stored] = useState(s.status.choice);
  const { until } = stored, unchanged = { show: stored.show, line: stored.line, period: until ? 'keep' : '' }, { show, line, period } = typed ?? unchanged;
  const composed = s.people.composed();
  const overridden = composed && composed.icon !== states[s.mood as keyof typeof states].icon && !ownPresence(s).absent;
  const choices = [
    ['auto', <Icon name="auto" />, tr`Automatic`, tr`Away after 10 minutes, unless you use another device`],
    ['free', <Icon name="online" class="mark free" />, tr`Available`, tr`Even when you are inactive`],
    ['away', <Icon name="away" class="mark" />, tr`Away`, tr`You still receive messages`],
    ['dnd', <Icon name="dnd" class="mark" />, tr`Do not disturb`, tr`No notifications on any of your devices`],
  ] as const;
  const periods = [
    ...(until ? [['keep', exactly(until)]] : []),
    ['', tr`Never`], ['30', tr`In 30 minutes`], ['60', tr`In 1 hour`], ['240', tr`In 4 hours`], ['today', tr`At midnight`], ['week', tr`At the end of the week`],
  ];

  function save(data: FormData) {
    const { period: chosen, ...choice } = read(data);
    return s.status.choose({ ...choice, until: chosen === 'keep' ? until : endOf(chosen) });
  }

  /** Returns here afterwards if something is not saved. */
  function visit(dialog: VNode) {
    const sheet = document.querySelector('#sheet') as HTMLElement, entered = read(new FormData(sheet.querySelector('form') ?? undefined));
    openDialog(dialog);

    const unsaved = JSON.stringify(entered) !== JSON.stringify(unchanged);
    if (unsaved) sheet.addEventListener('close', () => { if (currentSession.peek() === s) openDialog(<StatusDialog typed={entered} />); }, { once: true });
  }

  return (
    <Dialog title={tr`Your presence: ${ownPresence(s).word}`}>
      {overridden && <p class="sub">{tr`This status comes from your phone, your calendar or a manual setting. It overrides your choice here.`}</p>}
      <div class="row">
        <button type="button" class="button small" data-do="absence" onClick={() => visit(<AbsenceDialog />)}>{s.status.absence ? tr`Change or end absence` : tr`Set absence`}</button>
        <button type="button" class="button small" data-do="quiet-hours" onClick={() => visit(<QuietHoursDialog />)}>{tr`Quiet hours`}</button>
      </div>
      <Form data-do="save-status" submit={tr`Save status`} onSubmit={save}>
        <div class="menu" role="radiogroup" aria-label={tr`Presence`}>
          {choices.map(([value, icon, name, about]) => (
            <label>{icon}<span>{name}<small>{about}</small></span><input type="radio" name="show" value={value} defaultChecked={show === value} autofocus={show === value} /></label>
          ))}
        </div>
        <Field id="line" name="line" label={tr`Status message`} maxLength={200} defaultValue={line} placeholder={tr`Back at 14:00`} />
        <p class="note">{tr`Your contacts also see your status message while you are offline.`}</p>
        <div class="field">
          <label for="period">{tr`Clear status`}</label>
          <select id="period" name="period" ref={(select) => { if (select && !('set' in select.dataset)) select.value = select.dataset.set = period; }}>{periods.map(([value, label]) => <option value={value}>{label}</option>)}</select>
        </div>
      </Form>
    </Dialog>
  );
}
