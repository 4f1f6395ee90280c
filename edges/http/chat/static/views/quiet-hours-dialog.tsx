// The dialog for when the user wants no alerts on any device.

import { useState } from 'preact/hooks';
import { localZone, type AlertChoices, type QuietPeriod } from '../pauses.ts';
import { locale, tr } from '../texts.ts';
import { Dialog, Form } from './dialog.tsx';
import { useSession } from './session.ts';

const days = [1, 2, 3, 4, 5, 6, 7];
const firstMonday = Date.UTC(2001, 0, 1);
const dayName = (day: number): string => new Intl.DateTimeFormat(locale(), { weekday: 'long', timeZone: 'UTC' }).format(firstMonday + (day - 1) * 86_400_000);

function Day({ day, period }: { day: number, period?: QuietPeriod }) {
  const name = dayName(day);
  return (
    <div>
      <label class="check"><input type="checkbox" name="day" value={day} defaultChecked={!!period} /><span>{name}</span></label>
      <input type="time" name={`from-${day}`} required defaultValue={period?.from ?? '18:00'} aria-label={tr`${name}, from`} />
      <input type="time" name={`to-${day}`} required defaultValue={period?.to ?? '08:00'} aria-label={tr`${name}, until`} />
    </div>
  );
}

function Choice({ name, checked, label }: { name: string, checked: boolean, label: string }) {
  return <label class="check"><input type="checkbox" name={name} defaultChecked={checked} /><span>{label}</span></label>;
}

export function QuietHoursDialog() {
  const s = useSession();
  const [choices] = useState<AlertChoices>(s.status.alertChoices);
  const zone = choices.quiet.length ? choices.zone : localZone();
  const zones = [...new Set([zone, localZone(), ...Intl.supportedValuesOf('timeZone')])];

  function save(data: FormData) {
    const quiet = data.getAll('day').map((day) => ({ day: Number(day), from: String(data.get(`from-${String(day)}`)), to: String(data.get(`to-${String(day)}`)) }));
    return s.status.setAlertChoices({
      zone: String(data.get('zone')), quiet, silentInCalls: data.has('calls'), silentInMeetings: data.has('meetings'), noAttention: !data.has('attention'),
    });
  }

  return (
    <Dialog title={tr`Quiet hours`}>
      <p class="sub">{tr`Messages still arrive, but none of your devices alerts you. Afterwards, one alert counts what is unread.`}</p>
      <Form data-do="save-quiet-hours" submit={tr`Save quiet hours`} onSubmit={save}>
        <div class="quiet-days">{days.map((day) => <Day key={day} day={day} period={choices.quiet.find((period) => period.day === day)} />)}</div>
        <p class="note">{tr`An end before the start is on the next day. For a whole day, enter 00:00 twice.`}</p>
        <div class="field">
          <label for="quiet-zone">{tr`Time zone`}</label>
          <select id="quiet-zone" name="zone">{zones.map((name) => <option value={name}>{name}</option>)}</select>
        </div>
        <Choice name="calls" checked={choices.silentInCalls} label={tr`Also pause alerts during my calls`} />
        <Choice name="meetings" checked={choices.silentInMeetings} label={tr`Also pause alerts during my meetings`} />
        <Choice name="attention" checked={!choices.noAttention} label={tr`Let colleagues notify me anyway`} />
      </Form>
    </Dialog>
  );
}
