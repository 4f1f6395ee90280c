// Contact groups and names: the dialogs, and the roster changes behind them (RFC 6121 section 2.4).

import { $, h } from './dom.js';
import { compareNames, matches } from './names.js';
import { closeSheet, sheet } from './sheets.js';
import { tr } from './texts.js';
import { ns, xml } from './xml.js';

/** @typedef {{name: string, groups: string[]}} Entry */
/** @typedef {Entry & {jid: string}} Change */

/** @type {(roster: Map<string, Entry>) => string[]} */
const groupNames = (roster) => [...new Set([...roster.values()].flatMap((entry) => entry.groups))].sort(compareNames);

/**
 * The roster items that change when a group gets a name and members. A group that already has the name keeps its members.
 * @param {Map<string, Entry>} roster
 * @param {string} oldName '' for a new group
 * @param {string} newName
 * @param {Set<string>} members
 * @returns {Change[]}
 */
export function groupChanges(roster, oldName, newName, members) {
  return [...roster].flatMap(([jid, { name, groups: before }]) => {
    const groups = new Set(before.filter((group) => group !== oldName));
    if (members.has(jid)) groups.add(newName);
    return groups.size === before.length && before.every((group) => groups.has(group)) ? [] : [{ jid, name, groups: [...groups] }];
  });
}

/**
 * Stores changes one by one, so that saving again continues after a failure. The server silently keeps the members of a
 * shared roster group, so the first removal is verified, and undone if it had no effect.
 * @param {any} s the session
 * @param {Change[]} changes
 */
export async function saveChanges(s, changes) {
  /** @type {(change: Change) => Promise<unknown>} */
  const store = ({ jid, name, groups }) => s.stream.set(
    xml`<query xmlns='${ns.roster}'><item jid='${jid}' name='${name}'>${groups.map((group) => xml`<group>${group}</group>`)}</item></query>`);
  /** @type {(change: Change) => string | undefined} */
  const leaves = ({ jid, groups }) => s.people.roster.get(jid)?.groups.find((/** @type {string} */ group) => !groups.includes(group));
  const first = changes.find(leaves);
  if (first) {
    const before = { ...s.people.roster.get(first.jid), jid: first.jid };
    await store(first);
    await s.people.load();
    const shared = leaves(first);
    if (shared) {
      await store(before);
      throw new Error(tr`Your administrator manages the group “${shared}”. You cannot rename it or remove its members.`);
    }
  }
  for (const change of changes) if (change !== first) await store(change);
}

/** @type {(id: string, label: string, attributes: object) => Element} */
const field = (id, label, attributes) => h('div.field', null, h('label', { for: id }, label),
  h('input', { id, maxlength: '80', autocomplete: 'off', ...attributes }));

/** @type {(value: string, label: string, checked: boolean) => Element} */
const choice = (value, label, checked) => h('label.check', null, h('input', { type: 'checkbox', name: 'chosen', value, checked }), h('span', null, label));

/** @type {(extra?: Element | '') => Element[]} */
const footer = (extra) => [h('p.notice.bad', { role: 'alert', hidden: true }), h('div.actions', null, extra,
  h('button.button', { type: 'button', 'data-do': 'close' }, tr`Cancel`), h('button.button.main', null, tr`Save`))];

/** @type {(form: HTMLFormElement, name: string) => string} */
const typed = (form, name) => String(new FormData(form).get(name)).trim();

/** @type {(form: HTMLFormElement) => string[]} */
const chosen = (form) => new FormData(form).getAll('chosen').map(String);

/** @type {(s: any, jid: string) => void} */
function contactDialog(s, jid) {
  const { name, groups } = s.people.roster.get(jid), all = groupNames(s.people.roster);
  sheet(tr`Edit ${s.name(jid)}`, h('form', { 'data-do': 'save-contact', 'data-jid': jid },
    field('contact-name', tr`Name`, { name: 'name', value: name, placeholder: jid }),
    all.length > 0 && h('fieldset.checklist', null, h('legend', null, tr`Groups`), h('div', null, all.map((g) => choice(g, g, groups.includes(g))))),
    field('contact-group', tr`New group`, { name: 'group' }), footer()));
}

/** @type {(s: any, group: string) => void} */
function groupDialog(s, group) {
  const contacts = [...s.people.contacts()].map(([jid, entry]) => ({ jid, name: s.name(jid), member: entry.groups.includes(group) }))
    .sort((a, b) => b.member - a.member || compareNames(a.name, b.name));
  sheet(group ? tr`Edit ${group}` : tr`New group`, h('form', { 'data-do': 'save-group', 'data-group': group },
    field('group-name', tr`Name`, { name: 'name', value: group, required: true, pattern: '.*\\S.*' }),
    field('group-filter', tr`Filter contacts`, { type: 'search' }),
    h('fieldset.checklist', null, h('legend', null, tr`Contacts`), h('div', null, contacts.map((c) => choice(c.jid, c.name, c.member)))),
    footer(group && h('button.button', { type: 'button', 'data-do': 'delete-group', 'data-group': group }, tr`Ungroup`))));
  const filter = $('#group-filter');
  filter.oninput = () => {
    for (const label of $('#sheet .checklist > div').children) label.hidden = !matches(label.textContent, filter.value);
  };
}

/** @type {(ui: {session: any}) => Record<string, (el: HTMLFormElement) => unknown>} */
export const groupActions = (ui) => ({
  'edit-contact': ({ dataset: { jid = '' } }) => contactDialog(ui.session, jid),
  'save-contact': async (form) => {
    const groups = [...new Set([...chosen(form), typed(form, 'group')])].filter(Boolean);
    await saveChanges(ui.session, [{ jid: form.dataset.jid ?? '', name: typed(form, 'name'), groups }]);
    closeSheet();
  },
  'edit-group': ({ dataset: { group = '' } }) => groupDialog(ui.session, group),
  'save-group': async (form) => {
    const members = new Set(chosen(form));
    if (!members.size) throw new Error(tr`Select at least one contact.`);
    await saveChanges(ui.session, groupChanges(ui.session.people.roster, form.dataset.group ?? '', typed(form, 'name'), members));
    closeSheet();
  },
  'delete-group': async ({ dataset: { group = '' } }) => {
    await saveChanges(ui.session, groupChanges(ui.session.people.roster, group, '', new Set()));
    closeSheet();
  },
  'toggle-group': ({ dataset: { group } }) => {
    const collapsed = new Set(ui.session.settings.collapsed);
    if (!collapsed.delete(group)) collapsed.add(group);
    ui.session.set({ collapsed: [...collapsed] });
  },
});
