// Dialogs: how others see one, settings, a new room, a topic.

import { $, fill, h } from './dom.js';
import { tr } from './texts.js';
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

/** Asks before something that is not easily undone. */
export const sure = (title, text, act, name, jid) => sheet(title, h('p', null, text),
  h('div.actions', null, h('button.button', { type: 'button', 'data-do': 'close' }, tr`Cancel`), h('button.button.danger', { type: 'button', 'data-do': act, 'data-jid': jid }, name)));

export { showPicture as picture } from './views/picture.tsx';
export { showProblem as problem } from './views/dialog.tsx';
