// The dialog for the user's absence, which contacts also see while the user is offline.

import { useState } from 'preact/hooks';
import { localDate, type Absence } from '../absence.ts';
import { isAlias, isExternal } from '../names.js';
import { tr } from '../texts.ts';
import { action, closeDialog, Dialog, Field, Form } from './dialog.tsx';
import { useSession } from './session.ts';
import { useUserResults } from './user-results.tsx';

const oneDay = 86_400_000;

export function AbsenceDialog() {
  const s = useSession();
  const [absence] = useState<Absence | undefined>(s.status.absence);
  const lastDate = absence?.until ? localDate(absence.until) : '';
  const [words, setWords] = useState('');
  const [deputy, setDeputy] = useState(absence?.deputy ?? '');
  const { users } = useUserResults(words.trim());

  // The chat with a deleted user stays, but has neither a roster item nor a name.
  const existing = users.filter(({ jid, title }) => title !== undefined || s.people.roster.has(jid) || s.people.knownName(jid)).map(({ jid }) => jid);
  const deputies = [...new Set([...existing, deputy])].filter((jid) => /^[^/]+@[^/]+$/.test(jid) && !isExternal(jid) && !isAlias(jid))
    .map((jid) => ({ jid, name: s.name(jid) as string })).sort((a, b) => a.name.localeCompare(b.name));

  function save(data: FormData) {
    const date = String(data.get('back')), midnight = date ? new Date(`${date}T00:00`).getTime() : undefined;
    const text = String(data.get('text')).trim() || tr`Out of office`;
    return s.status.setAbsence({ text, until: date === lastDate ? absence?.until : midnight, deputy: String(data.get('deputy')) || undefined });
  }

  const end = async () => { await s.status.setAbsence(undefined); closeDialog(); };
  return (
    <Dialog title={tr`Absence`}>
      <p class="sub">{tr`Your contacts see this even while you are offline. Nobody gets an automatic reply.`}</p>
      <Form data-do="save-absence" submit={tr`Save absence`} onSubmit={save}
        buttons={absence && <button type="button" class="button" data-do="end-absence" onClick={action(end)}>{tr`End absence`}</button>}>
        <Field id="absence-text" name="text" label={tr`Message`} maxLength={200} defaultValue={absence?.text} placeholder={tr`Out of office`} autofocus />
        <Field id="absence-back" name="back" type="date" label={tr`Back on (optional)`} defaultValue={lastDate}
          min={[lastDate, localDate(Date.now() + oneDay)].filter(Boolean).sort()[0]} />
        <div class="field">
          <label for="absence-deputy">{tr`Deputy (optional)`}</label>
          <input id="deputy-search" type="search" autocomplete="off" placeholder={tr`Find a colleague`} aria-label={tr`Find a colleague`} onInput={(e) => setWords(e.currentTarget.value)} />
          <select id="absence-deputy" name="deputy" value={deputy} onChange={(e) => setDeputy(e.currentTarget.value)}>
            <option value="">{tr`No deputy`}</option>
            {deputies.map(({ jid, name }) => <option key={jid} value={jid}>{name}</option>)}
          </select>
        </div>
      </Form>
    </Dialog>
  );
}
