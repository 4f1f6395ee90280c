// The dialogs that edit a contact and a contact group.

import { useState } from 'preact/hooks';
import { groupChanges, groupNames, saveChanges } from '../contact-groups.js';
import { favoritesGroup } from '../favorites.ts';
import { matches } from '../name-match.ts';
import { compareNames } from '../names.js';
import { tr } from '../texts.ts';
import { action, closeDialog, Dialog, Field, Form } from './dialog.tsx';
import { useSession } from './session.ts';

/** The heading of a roster group. '' has the ungrouped contacts. */
export const groupLabel = (group: string): string => (group === favoritesGroup ? tr`Favorites` : group || tr`Contacts`);

const typed = (data: FormData, name: string) => String(data.get(name)).trim();
const chosen = (data: FormData) => data.getAll('chosen').map(String);

function Choice({ value, label, checked, hidden }: { value: string, label: string, checked: boolean, hidden?: boolean }) {
  return <label class="check" hidden={hidden}><input type="checkbox" name="chosen" value={value} defaultChecked={checked} /><span>{label}</span></label>;
}

export function ContactDialog({ jid }: { jid: string }) {
  const s = useSession();
  const [{ name, groups, all }] = useState(() => ({ ...s.people.roster.get(jid), all: groupNames(s.people.roster) }));
  const save = (data: FormData) => saveChanges(s, [{ jid, name: typed(data, 'name'), groups: [...new Set([...chosen(data), typed(data, 'group')])].filter(Boolean) }]);
  return (
    <Dialog title={tr`Edit ${s.name(jid)}`}>
      <Form data-do="save-contact" submit={tr`Save`} onSubmit={save}>
        <Field id="contact-name" name="name" label={tr`Name`} maxLength={80} defaultValue={name} placeholder={jid} />
        {all.length > 0 && (
          <fieldset class="checklist">
            <legend>{tr`Groups`}</legend>
            <div>{all.map((group: string) => <Choice value={group} label={groupLabel(group)} checked={groups.includes(group)} />)}</div>
          </fieldset>
        )}
        <Field id="contact-group" name="group" label={tr`New group`} maxLength={80} />
      </Form>
    </Dialog>
  );
}

/** Edits a group, or creates one if group is ''. */
export function GroupDialog({ group }: { group: string }) {
  const s = useSession();
  const [filter, setFilter] = useState('');
  const [contacts] = useState(() => s.people.contacts().map(([jid, entry]) => ({ jid, name: s.name(jid), member: entry.groups.includes(group) }))
    .sort((a, b) => b.member - a.member || compareNames(a.name, b.name)));

  function save(data: FormData) {
    const members = new Set(chosen(data));
    if (!members.size) throw new Error(tr`Select at least one contact.`);
    return saveChanges(s, groupChanges(s.people.roster, group, typed(data, 'name'), members));
  }

  async function ungroup({ target }: Event) {
    await saveChanges(s, groupChanges(s.people.roster, group, '', new Set()));
    if ((target as Element).isConnected) closeDialog();
  }

  return (
    <Dialog title={group ? tr`Edit ${groupLabel(group)}` : tr`New group`}>
      <Form data-do="save-group" submit={tr`Save`} onSubmit={save}
        buttons={group && <button type="button" class="button" data-do="delete-group" onClick={action(ungroup)}>{tr`Ungroup`}</button>}>
        <Field id="group-name" name="name" label={tr`Name`} maxLength={80} defaultValue={group} required pattern=".*\S.*" />
        <Field id="group-filter" type="search" label={tr`Filter contacts`} maxLength={80} onInput={(e) => setFilter(e.currentTarget.value)} />
        <fieldset class="checklist">
          <legend>{tr`Contacts`}</legend>
          <div>{contacts.map(({ jid, name, member }) => <Choice value={jid} label={name} checked={member} hidden={!matches(name, filter)} />)}</div>
        </fieldset>
      </Form>
    </Dialog>
  );
}
