// The user's contacts without a JID, which Cisco Jabber shares.

import { compareNames } from './names.js';
import { child, children, xml } from './xml.js';

const namespace = 'urn:muster:directory:0';

export const phoneFields = ['work-phone', 'mobile-phone', 'home-phone', 'other-phone'] as const;

/** fields has the server's field names. */
export interface PersonalContact { id: string, name: string, fields: Record<string, string | undefined>, groups: string[] }

interface Stream { get(payload: unknown, to?: string): Promise<Element>, set(payload: unknown, to?: string): Promise<unknown> }

function readContact(el: Element): PersonalContact {
  const id = el.getAttribute('id') ?? '';
  const fields: PersonalContact['fields'] = Object.fromEntries(children(el).map((field: Element) => [field.localName, field.textContent]));
  const name = fields['display-name'] || [fields['first-name'], fields['last-name']].filter(Boolean).join(' ') || fields.nickname || fields.company || id;
  return { id, name, fields, groups: children(el, 'group').map((group: Element) => group.textContent) };
}

/** Returns all contacts, sorted by name. */
export async function loadDirectory(stream: Stream): Promise<PersonalContact[]> {
  const all: PersonalContact[] = [];
  let after = '';
  do {
    const page: Element | null = child(await stream.get(xml`<directory xmlns='${namespace}' after='${after}'/>`), 'directory');
    all.push(...children(page, 'contact').map(readContact));
    after = page?.getAttribute('next') ?? '';
  } while (after);
  return all.sort((a, b) => compareNames(a.name, b.name));
}

/** Changes only the given fields, so that another device's changes to the others stay. */
export async function changeContact(stream: Stream, change: 'add' | 'edit' | 'remove', id: string, fields: Record<string, string> = {}): Promise<void> {
  const elements = Object.entries(fields).map(([name, value]) => xml`<${name}>${value}</${name}>`);
  await stream.set(xml`<directory xmlns='${namespace}'><${change} id='${id}'>${elements}</${change}></directory>`);
}
