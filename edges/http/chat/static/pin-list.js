// The button and the dialog that list a room's pinned messages.

import { $, exactly, fill, h, icon, part } from './dom.js';
import { summary } from './list.js';
import { authorName } from './message-view.js';
import { permitted } from './owner.js';
import { loadPins, pinnedIDs } from './pins.js';
import { close, sheet } from './sheets.js';
import { tr } from './texts.js';

/** @type {WeakMap<Element, Map<string, any>>} The open list's messages by ID: undefined while loading, null if that failed. */
const fetched = new WeakMap();

/** @type {(session: any, talk: any) => Node | undefined} */
export const pinsButton = (session, talk) => {
  const count = pinnedIDs(session, talk).length, label = tr`Pinned messages`;
  return session.rooms.at(talk.jid)?.pins && part('pins', [label, count], () => h('button.tool.pins-button',
    { 'data-do': 'pins', 'aria-label': `${label}: ${count}`, title: label }, icon('pin'), count > 0 && String(count)));
};

/** @type {(session: any) => Promise<void>} */
export const openPins = async (session) => {
  const talk = session.open;
  if (session.stream.online) await loadPins(session, session.rooms.at(talk.jid));
  sheet(tr`Pinned messages`, h('ul.entries', { id: 'pins' }), close());
  fetched.set($('#pins'), new Map());
  showPins(session);
  $('#pins button')?.focus();
};

/** @type {(session: any) => void} Updates the dialog if it is open. */
export const showPins = (session) => {
  const list = $('#pins'), messages = fetched.get(list), talk = session.open;
  if (!messages || !talk) return;
  const rows = pinnedIDs(session, talk).map((id) => {
    if (!messages.has(id)) {
      messages.set(id, undefined);
      session.talks.fetch(talk, id).catch(() => null).then((/** @type {any} */ m) => { messages.set(id, m ?? null); session.changed(); });
    }
    const m = talk.find(id) ?? messages.get(id);
    const content = m ? [h('small', null, `${authorName(session, talk, m)} · ${exactly(m.time)}`, m.edited && tr` edited`), h('span', null, summary(m))]
      : m === null ? tr`This message could not be loaded.` : tr`Loading …`;
    return h('li', { 'data-key': id }, h('button.pin', { type: 'button', 'data-do': 'show-pin', 'data-id': id }, content),
      permitted(session.rooms.at(talk.jid), 'pin') && h('button.button.small', { type: 'button', 'data-do': 'unpin', 'data-id': id }, tr`Unpin`));
  });
  fill(list, rows.length ? rows : h('li.mute', null, tr`This room has no pinned messages.`));
};
