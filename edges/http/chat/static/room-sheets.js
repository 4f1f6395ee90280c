// @ts-nocheck
// The dialogs of MUC rooms.

import { h } from './dom.js';
import { removable } from './owner.js';
import { alert, close, entry, sheet, submit } from './sheets.js';
import { tr } from './texts.js';

const roomPermission = (name, label, value) => value && h('div.field', null, h('label', { for: `room-${name}` }, label), h('select', { id: `room-${name}`, name },
  Object.entries({ moderators: tr`Moderators`, participants: tr`All participants`, none: tr`Nobody` }).map(([v, t]) => h('option', { value: v, selected: v === value }, t))));

const roomFields = ({ name, description, closed, password: secret, mentionAll, pin }) => [
  h('div.field', null, h('label', { for: 'room-name' }, tr`Name`), h('input', { id: 'room-name', name: 'name', value: name, maxlength: '80', required: true, pattern: '.*\\S.*', autocomplete: 'off' })),
  description !== undefined && h('div.field', null, h('label', { for: 'room-description' }, tr`Description`), h('input', { id: 'room-description', name: 'description', value: description, autocomplete: 'off' })),
  h('div.field', null, h('label', { for: 'room-secret' }, tr`Room password (optional)`), h('input', { id: 'room-secret', name: 'password', value: secret, autocomplete: 'off', autocapitalize: 'none', spellcheck: 'false' })),
  h('label.check', null, h('input', { type: 'checkbox', name: 'closed', checked: closed }), h('span', null, tr`Invite-only`, h('small.note-line', null, tr`Only members can join. The room is not listed in the directory.`))),
  roomPermission('mentionAll', tr`Who can use @all and @here`, mentionAll),
  roomPermission('pin', tr`Who can pin messages`, pin),
  alert(),
];

export const newRoom = (name) => sheet(tr`New room`, h('form', { 'data-do': 'create-room' }, roomFields({ name }), submit(tr`Create room`)));

export const roomSettings = (jid, configuration) => sheet(tr`Room settings`, h('form', { 'data-do': 'configure-room', 'data-jid': jid }, roomFields(configuration),
  submit(tr`Save`, h('button.button.danger', { type: 'button', 'data-do': 'delete-room', 'data-jid': jid }, tr`Delete room`))));

export function members(s, room) {
  const words = { owner: tr`Owner`, admin: tr`Admin`, member: tr`Member` };
  const all = removable(s, room);
  sheet(tr`Members of ${s.name(room.jid)}`, all.length ? h('ul.entries', null, all.map((p) => entry(p.jid, p.name, `${words[p.affiliation] ?? tr`Guest`} · ${p.jid}`, 'remove-member', tr`Remove`)))
    : h('p.mute', null, tr`This room has no members whom you can remove.`), close());
}

export const roomPassword = (jid, name, wrong) => sheet(tr`Password for ${name}`, h('form', { 'data-do': 'join-with-password', 'data-jid': jid, 'data-name': name },
  h('p.mute', null, tr`This room requires a password.`),
  h('div.field', null, h('label', { for: 'room-password' }, tr`Room password`), h('input', { id: 'room-password', name: 'password', type: 'password', autocomplete: 'off', required: true, autofocus: true })),
  alert(wrong && tr`Incorrect room password.`), submit(tr`Join`)));

export const enterRoom = (jid, name) => sheet(tr`Join “${name}”?`, h('p', null, tr`You have not joined this room. Its occupants will see you join.`),
  h('div.actions', null, h('button.button', { type: 'button', 'data-do': 'close' }, tr`Cancel`), h('button.button.main', { type: 'button', 'data-do': 'join', 'data-jid': jid }, tr`Join`)));

export const topic = (text) => sheet(tr`Room topic`, h('form', { 'data-do': 'set-topic' },
  h('div.field', null, h('label', { for: 'topic-text' }, tr`Topic`), h('input', { id: 'topic-text', name: 'topic', value: text, maxlength: '300', autocomplete: 'off' })),
  h('div.actions', null, h('button.button', { type: 'button', 'data-do': 'close' }, tr`Cancel`), h('button.button.main', null, tr`Set topic`))));
