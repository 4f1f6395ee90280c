// The dialog in which an owner makes a room one for announcements, and names who posts in it.

import { tr } from '../texts.ts';
import { child, children, ns, textOf, xml } from '../xml.js';
import { Dialog, Field, Form, openDialog } from './dialog.tsx';
import { session } from './session.ts';

const prefix = '{urn:muster:rooms}';

const fieldXML = (name: string, values: string[]) => xml`<field var='${name}'>${values.map((value) => xml`<value>${value}</value>`)}</field>`;

export async function announcementSettings(jid: string): Promise<void> {
  const s = session(), query = child(await s.stream.get(xml`<query xmlns='${ns.mucOwner}'/>`, jid), 'query');
  const field = (name: string) => children(child(query, 'x', ns.data), 'field').find((f) => f.getAttribute('var') === prefix + name);
  const values = (name: string): string[] => children(field(name), 'value').map((value) => value.textContent).filter(Boolean);
  const groups = children(field('poster-groups'), 'option').map((option) => ({ id: textOf(option, 'value'), name: option.getAttribute('label') }));

  /** Saves only the edited fields, so that another owner's changes stay. */
  function save(data: FormData) {
    const wanted = {
      announcements: [data.has('announcements') ? '1' : '0'],
      posters: String(data.get('posters')).split(/[\s,;]+/).filter(Boolean),
      'poster-groups': data.getAll('groups').map(String),
    };
    const edited = Object.entries(wanted).filter(([name, list]) => list.join() !== values(name).join()).map(([name, list]) => fieldXML(prefix + name, list));
    return s.stream.set(xml`<query xmlns='${ns.mucOwner}'><x xmlns='${ns.data}' type='submit'>${fieldXML('FORM_TYPE', [`${ns.muc}#roomconfig`])}${edited}</x></query>`, jid);
  }

  openDialog(
    <Dialog title={tr`Announcements`}>
      <Form data-do="configure-announcements" submit={tr`Save`} onSubmit={save}>
        <label class="check">
          <input type="checkbox" name="announcements" defaultChecked={['1', 'true'].includes(values('announcements')[0])} />
          <span>{tr`Use this room for announcements`}<small class="note-line">{tr`Only owners, admins and the users and groups below can post. They become members, who can read the room. Every post notifies all members.`}</small></span>
        </label>
        <Field id="room-posters" name="posters" label={tr`Users who can post (usernames, separated by commas)`} defaultValue={values('posters').join(', ')} autocapitalize="none" spellcheck={false} />
        {groups.length > 0 && (
          <fieldset class="checklist">
            <legend>{tr`Groups that can post`}</legend>
            <div>{groups.map(({ id, name }) => (
              <label key={id} class="check"><input type="checkbox" name="groups" value={id} defaultChecked={values('poster-groups').includes(id)} /><span>{name}</span></label>
            ))}</div>
          </fieldset>
        )}
      </Form>
    </Dialog>,
  );
}
