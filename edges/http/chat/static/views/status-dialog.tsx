// The dialog for the user's presence, status message and their expiry.

import { useState } from 'preact/hooks';
import { exactly } from '../format.ts';
import { endOf } from '../status.js';
import { tr } from '../texts.ts';
import { AbsenceDialog } from './absence-dialog.tsx';
import { Dialog, Field, Form, openDialog } from './dialog.tsx';
import { Icon } from './icon.tsx';
import { ownPresence } from './person.tsx';
import { QuietHoursDialog } from './quiet-hours-dialog.tsx';
import { useSession } from './session.ts';

export function StatusDialog() {
  const s = useSession();
  const [{ show, line, until }] = useState(s.status.choice);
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
    const period = String(data.get('period'));
    void s.status.choose({ show: String(data.get('show')), line: String(data.get('line')).trim(), until: period === 'keep' ? until : endOf(period) });
  }

  return (
    <Dialog title={tr`Your presence: ${ownPresence(s).word}`}>
      {s.people.composed() && !ownPresence(s).absent && <p class="sub">{tr`This status comes from your phone, your calendar or a manual setting. It overrides your choice here.`}</p>}
      <div class="row">
        <button type="button" class="button small" data-do="absence" onClick={() => openDialog(<AbsenceDialog />)}>{s.status.absence ? tr`Change or end absence` : tr`Set absence`}</button>
        <button type="button" class="button small" data-do="quiet-hours" onClick={() => openDialog(<QuietHoursDialog />)}>{tr`Quiet hours`}</button>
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
          <select id="period" name="period">{periods.map(([value, label]) => <option value={value}>{label}</option>)}</select>
        </div>
      </Form>
    </Dialog>
  );
}
