// The personal directory: shows, edits and dials the contacts without a JID.

import { useEffect, useMemo, useState } from 'preact/hooks';
import { matches } from '../name-match.ts';
import { changeContact, loadDirectory, phoneFields, type PersonalContact } from '../personal-directory.ts';
import { tr } from '../texts.ts';
import { callFromDeskPhone, offerCall, telURL } from './call-number.tsx';
import { action, CloseButton, confirmAction, Dialog, errorText, Field, Form, openDialog } from './dialog.tsx';
import { Icon, Tool } from './icon.tsx';
import { useSession } from './session.ts';

const maxShown = 100; // contacts; the search finds the others

const labels = (): Record<string, string> => ({
  'display-name': tr`Name`,
  nickname: tr`Nickname`,
  company: tr`Company`,
  'work-phone': tr`Work phone`,
  'mobile-phone': tr`Mobile phone`,
  'home-phone': tr`Home phone`,
  'other-phone': tr`Other phone`,
  email: tr`Email address`,
  uri: tr`SIP URI`,
});

const openPersonalDirectory = (): void => { openDialog(<PersonalDirectory />); };

function ContactForm({ contact }: { contact?: PersonalContact }) {
  const s = useSession(), id = useMemo(() => contact?.id ?? crypto.randomUUID(), []); // a repeated request adds one contact
  const before: PersonalContact['fields'] = { ...contact?.fields, 'display-name': contact?.name };

  async function save(data: FormData) {
    const entered = Object.keys(labels()).map((name) => [name, String(data.get(name)).trim()]);
    const changed = entered.filter(([name, value]) => value !== (before[name] ?? ''));
    await changeContact(s.stream, contact ? 'edit' : 'add', id, Object.fromEntries(changed));
    openPersonalDirectory();
  }

  const remove = () => confirmAction({
    title: tr`Delete ${contact?.name}?`, text: tr`The contact is deleted on all your devices, also in Cisco Jabber.`, label: tr`Delete contact`, name: 'delete-personal-now',
    run: () => changeContact(s.stream, 'remove', id).then(openPersonalDirectory),
  });
  const deletion = contact && <button type="button" class="button danger" data-do="delete-personal" onClick={action(remove)}>{tr`Delete contact`}</button>;

  return (
    <Dialog title={contact ? tr`Edit ${contact.name}` : tr`New contact`}>
      <Form data-do="save-personal" submit={tr`Save`} buttons={deletion} onSubmit={save}>
        <div class="personal-fields">
          {Object.entries(labels()).map(([name, label], n) => (
            <Field key={name} id={`personal-${name}`} name={name} label={label} defaultValue={before[name]} maxLength={200}
              inputMode={name.endsWith('phone') ? 'tel' : undefined} required={!n} autofocus={!n} />
          ))}
        </div>
      </Form>
    </Dialog>
  );
}

function Entry({ contact }: { contact: PersonalContact }) {
  const s = useSession(), { name, fields, groups } = contact, names = labels();
  const numbers = phoneFields.flatMap((field) => (fields[field] ? [{ label: names[field], number: fields[field] }] : []));
  const deskPhone = !s.calls.softphone.usable && s.commands.offers('callcontrol.call'); // otherwise the softphone's dialog offers it
  return (
    <li>
      <div class="title-row">
        <span><b class="clip">{name}</b><small class="clip">{[fields.company, fields.uri, ...groups].filter(Boolean).join(' · ')}</small></span>
        <Tool icon="pen" label={tr`Edit ${name}`} data-do="edit-personal" onClick={() => openDialog(<ContactForm contact={contact} />)} />
      </div>
      <div class="personal-ways">
        {numbers.map(({ label, number }) => <>
          <a class="button small" href={telURL(number)} onClick={offerCall(s, number, name)}><Icon name="phone" />{label} {number}</a>
          {deskPhone && (
            <button type="button" class="button small" data-do="desk-call" aria-label={tr`Call from my desk phone: ${number}`}
              onClick={action(() => callFromDeskPhone(s, number))}>{tr`Call from my desk phone`}</button>
          )}
        </>)}
        {fields.email && <a class="button small" href={`mailto:${encodeURIComponent(fields.email).replace('%40', '@')}`}><Icon name="mail" />{fields.email}</a>}
      </div>
    </li>
  );
}

function PersonalDirectory() {
  const s = useSession(), { online } = s.stream;
  const [all, setAll] = useState<PersonalContact[]>(), [problem, setProblem] = useState(''), [words, setWords] = useState('');
  useEffect(() => {
    setProblem('');
    loadDirectory(s.stream).then(setAll, (error: unknown) => setProblem(errorText(error)));
  }, [online]);

  const wanted = words.trim();
  const fits = ({ name, fields, groups }: PersonalContact) => [name, ...Object.values(fields), ...groups].some((text) => text && (matches(text, wanted) || text.includes(wanted)));
  const found = all?.filter((contact) => !wanted || fits(contact)) ?? [];
  return (
    <Dialog title={tr`Personal directory`}>
      <Field id="personal-search" label={tr`Search`} type="search" autofocus onInput={(event) => setWords(event.currentTarget.value)} />
      <p class="notice bad" role="alert" hidden={!problem}>{problem}</p>
      <ul class="personal-directory">{found.slice(0, maxShown).map((contact) => <Entry key={contact.id} contact={contact} />)}</ul>
      <p class="mute" role="status">
        {all?.length === 0 ? tr`Keep the phone numbers of people without a chat account here.` : all && tr`${Math.min(found.length, maxShown)} of ${all.length} results`}
      </p>
      <div class="actions">
        <button type="button" class="button" data-do="edit-personal" onClick={() => openDialog(<ContactForm />)}><Icon name="plus" />{tr`New contact`}</button>
        <CloseButton />
      </div>
    </Dialog>
  );
}

export function PersonalDirectoryButton() {
  return <button class="new-group" data-do="personal-directory" aria-haspopup="dialog" onClick={openPersonalDirectory}><Icon name="phone" />{tr`Personal directory`}</button>;
}
