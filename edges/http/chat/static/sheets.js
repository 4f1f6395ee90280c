// Dialogs: how others see one, settings, a new room, a topic.

import { $, clock, face, fill, h, icon } from './dom.js';
import { languages, tongue, tr } from './texts.js';
import { clearDialog, closeDialog } from './views/dialog.tsx';

export function sheet(title, ...content) {
  const el = $('#sheet');
  el.setAttribute('aria-labelledby', 'sheet-title');
  const another = !el.open || $('#sheet-title')?.textContent !== title;
  if (another) clearDialog(); // a reused field would keep what was typed into it
  fill(el, [h('h2', { id: 'sheet-title' }, title), ...content]);
  if (!el.open) el.showModal(); else if (another) $('[autofocus], input, select, button', el)?.focus();
}
export const closeSheet = closeDialog;
export const close = (name = tr`Close`) => h('div.actions', null, h('button.button', { type: 'button', 'data-do': 'close' }, name));

export const alert = (text) => h('p.notice.bad', { role: 'alert', hidden: !text }, text || '');
export const submit = (name, extra) => h('div.actions', null, extra, h('button.button', { type: 'button', 'data-do': 'close' }, tr`Cancel`), h('button.button.main', null, name));
export const entry = (jid, name, note, act, label) => h('li', { 'data-key': jid }, h('span', null, h('b.clip', null, name), h('small.clip', null, note)),
  h('button.button.small', { type: 'button', 'data-do': act, 'data-jid': jid, 'data-name': name, 'aria-label': `${label}: ${name}` }, label));

export function settings(s) {
  const box = (key, name, about) => h('label.check', null, h('input', { type: 'checkbox', 'data-change': 'setting', 'data-key': key, name: key, checked: s.settings[key] }), h('span', null, name, h('small.note-line', null, about)));
  const permission = globalThis.Notification?.permission ?? 'unsupported';
  const { moved } = s.log;
  const portrait = s.people.picture(s.me);
  sheet(tr`Settings`,
    h('section.portrait', null, face(s.me, s.name(s.me), { classes: 'large', picture: portrait }), h('div', null, h('b.clip', null, s.name(s.me)), h('div.row', null,
      h('button.button.small', { type: 'button', 'data-do': 'portrait' }, portrait ? tr`Change photo` : tr`Add profile photo`), portrait && h('button.button.small', { type: 'button', 'data-do': 'no-portrait' }, tr`Remove photo`)))),
    h('section', null, h('h3', null, tr`Notifications`), permission === 'granted'
      ? h('label.field', null, h('span', null, tr`Notify me`), h('select', { 'data-change': 'setting', name: 'notify', id: 'notify-all' }, Object.entries({ all: tr`For direct messages and mentions`, never: tr`Never` }).map(([v, t]) => h('option', { value: v, selected: s.settings.notify === v }, t))))
      : permission === 'default' ? h('button.button', { type: 'button', 'data-do': 'allow' }, tr`Show notifications on this device`)
        : h('p.mute', null, permission === 'denied' ? tr`Notifications are blocked. Allow them in your browser’s site settings.` : tr`This browser does not support notifications.`),
      h('p.note', { id: 'push-note', role: 'status' }, s.push.note)),
    h('section.stack', null, h('h3', null, tr`Privacy`), box('receipts', tr`Send delivery and read receipts`, tr`Senders see when you have read their messages`), box('typing', tr`Send typing notifications`, tr`Others see when you are typing`)),
    h('section', null, h('label.field', null, h('span', null, h('b', null, 'Language · 语言')), h('select', { 'data-change': 'language', id: 'language' }, Object.entries(languages).map(([v, t]) => h('option', { value: v, selected: v === tongue() }, t))))),
    h('section', null, h('h3', null, tr`Connection`), h('dl.defs', null,
      h('div', null, h('dt', null, tr`Connected`), h('dd', null, s.stream.online ? h('span.state.ok', null, icon('ok'), h('span', null, tr`Since ${clock(s.since)}`)) : tr`Disconnected since ${clock(s.away)}`)),
      moved && h('div', null, h('dt', null, tr`Last failover`), h('dd', null, moved.took < 1500 ? tr`Another server took over at ${clock(moved.at)}, within a second. No message was lost.` : tr`Another server took over at ${clock(moved.at)}, within ${Math.round(moved.took / 1000)} seconds. No message was lost.`)),
      h('div', null, h('dt', null, tr`Chat address`), h('dd.break', null, s.me)))),
    s.blocking.all.size > 0 && h('section', null, h('h3', null, tr`Blocked users`), h('ul.entries', null, [...s.blocking.all].sort().map((jid) => entry(jid, s.name(jid), jid, 'unblock-listed', tr`Unblock`)))),
    s.services.passwords && h('section', null, h('button.button', { type: 'button', 'data-do': 'password' }, tr`Change password`)),
    h('div.actions', null, h('button.button', { type: 'button', 'data-do': 'log-out' }, icon('leave'), tr`Log out`), h('button.button.main', { type: 'button', 'data-do': 'close' }, tr`Done`)));
}

export const password = (name) => sheet(tr`Change password`, h('form', { 'data-do': 'set-password' },
  h('p.mute', null, tr`Your other devices will need the new password to log in.`),
  h('input', { type: 'text', name: 'username', value: name, autocomplete: 'username', hidden: true }), // for what keeps passwords
  h('div.field', null, h('label', { for: 'new-password' }, tr`New password`), h('input', { id: 'new-password', name: 'password', type: 'password', autocomplete: 'new-password', required: true, autofocus: true })),
  h('div.field', null, h('label', { for: 'same-password' }, tr`Confirm new password`), h('input', { id: 'same-password', name: 'again', type: 'password', autocomplete: 'new-password', required: true })),
  h('p.notice.bad', { role: 'alert', hidden: true }),
  h('div.actions', null, h('button.button', { type: 'button', 'data-do': 'close' }, tr`Cancel`), h('button.button.main', null, tr`Change password`))));

/** Asks before something that is not easily undone. */
export const sure = (title, text, act, name, jid) => sheet(title, h('p', null, text),
  h('div.actions', null, h('button.button', { type: 'button', 'data-do': 'close' }, tr`Cancel`), h('button.button.danger', { type: 'button', 'data-do': act, 'data-jid': jid }, name)));

export const leaving = (waiting) => sheet(tr`Unsent messages`, h('p', null, waiting === 1 ? tr`1 message has not been sent. Logging out discards it.` : tr`${waiting} messages have not been sent. Logging out discards them.`),
  h('div.actions', null, h('button.button', { type: 'button', 'data-do': 'close' }, tr`Stay logged in`), h('button.button.danger', { type: 'button', 'data-do': 'log-out-now' }, tr`Log out anyway`)));

/** A picture as large as the window. */
export function picture(url, name) {
  const el = $('#picture');
  el.setAttribute('aria-label', name);
  fill(el, [
    h('img', { src: url, alt: name, 'data-do': 'close-picture' }),
    h('div', null, h('span.clip', null, name), h('a.tool', { href: url, download: name, target: '_blank', rel: 'noopener noreferrer', 'aria-label': tr`Save`, title: tr`Save` }, icon('down')),
      h('button.tool', { type: 'button', 'data-do': 'close-picture', 'aria-label': tr`Close`, title: tr`Close`, autofocus: true }, icon('close'))),
  ]);
  el.showModal();
}

export const problem = (text, title = tr`Action failed`) => sheet(title, h('p', null, text), close());
