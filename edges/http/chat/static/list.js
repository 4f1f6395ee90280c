// The list: who asks for something, recent conversations, contacts, oneself.

import { $, briefly, face, fill, h, icon, iso, part, put } from './dom.js';
import { local } from './message.js';
import { notificationLevel } from './notification-level.js';
import { shortName } from './names.js';
import { states } from './people.js';
import { tongue, tr } from './texts.js';
import { link } from './views/router.ts';
import { VisibleRows } from './visible-rows.js';

const roomsListed = 8; // the room directory has the rest

let order = new Map(); // JID → position of the conversations, which does not change under the pointer
let visible;

export { link };

export function showList(s) {
  (visible ??= new VisibleRows($('.list-body'))).show(() => drawList(s));
}

function drawList(s) {
  const { people, rooms, talks } = s;
  let recent = talks.recent();
  if ($('.list-body').matches(':hover') && order.size) {
    const at = (t) => order.get(t.jid) ?? Infinity;
    recent = recent.sort((a, b) => (at(a) === at(b) ? 0 : at(a) - at(b)));
  }
  order = new Map(recent.map((t, i) => [t.jid, i]));
  fill($('.list-body'), [
    requests(s),
    recent.length > 0 && [h('h2', { 'data-key': 'recent' }, tr`Recent`), visible.list('ul.talks', 'talks', recent, (t) => row(s, t))],
    s.ready && ownRooms(rooms),
    ...people.groups().map((group) => contactGroup(s, group)),
    people.groups().length > 0 && part('new group', tongue(), () => h('button.new-group', { 'data-do': 'edit-group' }, icon('plus'), tr`New group`)),
    !s.ready && !recent.length && h('ul.talks', { 'data-key': 'blank', 'aria-hidden': 'true' }, ['w80', 'w60', 'w70'].map((w) => h('li.blank-row', null, h('span.ghost', { class: w })))),
    s.ready && !people.groups().length && h('div.empty-list', { 'data-key': 'nobody' }, h('p', null, tr`Contacts that you add appear here with their presence. `), h('button.button.small', { 'data-do': 'leap' }, tr`Find a colleague`)),
  ]);
  const displayed = [...$('.list-body').querySelectorAll('.talks [aria-posinset]')].map((li) => li.dataset.key);
  people.temporary.watch('list', [...s.open ? [s.open.jid] : [], ...people.awaited, ...displayed]);
  put($('#house'), { textContent: s.domain.split('.')[0] });
  own(s);
  const unread = recent.filter((t) => t.unread && !quiet(s, t)).length + s.announcements.all.length;
  put(document, { title: `${unread ? `(${unread}) ` : ''}${s.open ? s.name(s.open.jid) : 'Muster chat'} · Muster`.replace('Muster chat · Muster', 'Muster chat') });
}

const quiet = (s, t) => t.room && { mention: !t.mentioned, never: true }[notificationLevel(s, t.jid)];

/** The rooms that the user is a member of and has not joined, and the way to all others. */
function ownRooms(rooms) {
  const all = [];
  return [h('h2', { 'data-key': 'rooms' }, tr`Rooms`), part('own rooms', [tongue(), all.length, all.slice(0, roomsListed)], () => h('ul.roster.rooms', null,
    all.slice(0, roomsListed).map((r) => h('li', { 'data-key': r.jid }, h('a', { href: link(r.jid), 'data-do': 'join', 'data-jid': r.jid, 'data-name': r.name }, icon('people', 'mark'), h('b.clip', null, r.name), h('span', null, tr`Join`)))),
    h('li', { 'data-key': 'directory' }, h('a', { href: '#', 'data-do': 'directory' }, icon('search', 'mark'), h('b.clip', null, tr`Room directory`), all.length > roomsListed && h('span', null, tr`${all.length - roomsListed} more`)))))];
}

function requests({ people, rooms, blocking }) {
  const items = [
    ...[...people.freed].map((jid) => h('li', { 'data-key': `free ${jid}` }, h('p', null, h('b', null, people.name(jid)), tr` is now available.`),
      h('div.row', null, h('button.button.small.main', { 'data-do': 'seize', 'data-jid': jid }, tr`Send message`), h('button.button.small', { 'data-do': 'forgo', 'data-jid': jid }, tr`Close`)))),
    ...[...people.asking].map(([jid, words]) => h('li', { 'data-key': `ask ${jid}` }, h('p', null, h('b', null, people.name(jid)), tr` would like to add you as a contact.`), words && h('p.faint', null, words),
      h('div.row', null, h('button.button.small.main', { 'data-do': 'accept', 'data-jid': jid }, tr`Accept`), h('button.button.small', { 'data-do': 'decline', 'data-jid': jid }, tr`Decline`),
        blocking.supported && h('button.button.small', { 'data-do': 'block', 'data-jid': jid }, tr`Block`)))),
    ...[...rooms.invitations.values()].map((i) => h('li', { 'data-key': `invite ${i.room}` }, h('p', null, h('b', null, people.inviterName(i)), tr` invites you to `, h('b', null, i.name || local(i.room)), tr`.`), i.reason && h('p.faint', null, i.reason),
      h('div.row', null, h('button.button.small.main', { 'data-do': 'join', 'data-jid': i.room }, tr`Join`), h('button.button.small', { 'data-do': 'refuse', 'data-jid': i.room }, tr`Decline`)))),
  ];
  return items.length > 0 && h('ul.asking', { 'data-key': 'asking', 'aria-label': tr`Requests` }, items);
}

function row(s, t) {
  const name = s.name(t.jid);
  const state = t.room ? undefined : s.people.state(t.jid);
  const last = t.latest;
  const waiting = t.draft && t !== s.open;
  const warning = s.rooms.unreachable(t.jid) && tr`Room unreachable. Messages may be missing. Retrying.`;
  const who = last && (last.mine ? tr`You: ` : t.room ? `${shortName(s.people.occupantName(last.from, last))}${last.bot ? ` (${tr`Bot`})` : ''}: ` : '');
  return h('li', { 'data-key': t.jid, class: t.unread ? 'new' : '' }, h('a', { href: link(t.jid), 'aria-current': t === s.open && 'page' },
    face(t.jid, name, { room: t.room, state, picture: s.people.picture(t.jid) }),
    h('b.clip', null, name, state && h('span.sr', null, `, ${state.word}`)),
    last ? h('time', { datetime: iso(last.time) }, briefly(last.time)) : h('span'),
    h('span.last.clip', { title: warning }, warning ? h('em', null, warning) : waiting ? [h('em', null, tr`Draft: `), t.draft] : last ? who + (last.gone ? tr`Deleted message` : summary(last)) : s.rooms.at(t.jid)?.problem ?? s.rooms.at(t.jid)?.topic ?? ''),
    t.unread > 0 && h('span.unread', { title: `${t.unread}${t.more ? '+' : ''}${tr` new`}` }, t.mentioned ? [h('span.sr', null, tr`you are mentioned: `), '@'] : [t.unread > 99 ? '99+' : `${t.unread}${t.more ? '+' : ''}`, h('span.sr', null, tr` new`)])));
}

export const summary = (m) => m.text || (m.file ? (m.file.kind?.startsWith('image/') ? tr`Image` : m.file.name || tr`File`) : '');

function contactGroup({ people, settings }, { group, jids, online }) {
  const expanded = !settings.collapsed?.includes(group);
  const contact = (jid) => h('li', { 'data-key': jid }, person(link(jid), people.name(jid), people.state(jid), people.roster.get(jid).ask && tr`Request pending`));
  return [
    part(`group ${group}`, [tongue(), expanded, online, jids.length], () => h('div.contact-group', null,
      h('h2', null, h('button', { 'data-do': 'toggle-group', 'data-group': group, 'aria-expanded': String(expanded) },
        icon('latest'), h('span.clip', null, group || tr`Contacts`), h('span', null, tr`${online} of ${jids.length} online`))),
      group && h('button.tool', { 'data-do': 'edit-group', 'data-group': group, 'aria-label': tr`Edit ${group}`, title: tr`Edit ${group}` }, icon('pen')))),
    expanded && visible.part('ul.roster', `people ${group}`, jids, contact, (jid) => [tongue(), jid, people.name(jid), people.state(jid), people.roster.get(jid).ask]),
  ];
}

/** A line with a person and how they can be reached. Who is free needs no word. */
export function person(href, name, state, note) {
  const plain = !note && (!state || state.look === 'free' || state.look === 'off');
  const word = note || (plain ? state?.word : state.line);
  return h('a', { href }, state ? icon(state.icon, `mark ${state.look}`) : icon('wait', 'mark off'), h('b.clip', null, name), word && h(plain ? 'span.sr' : 'span', { title: !plain && word }, word));
}

/** Oneself, as others see one. */
export function own(s) {
  const name = s.name(s.me);
  const state = s.people.composed() ?? states[s.mood];
  fill($('.me'), [
    part('self', [s.me, name, state, s.stream.online, s.people.picture(s.me), s.status.choice.line, tongue()], () => h('button', { 'data-do': 'presence', 'aria-haspopup': 'dialog' }, face(s.me, name, { state: s.stream.online ? state : undefined, picture: s.people.picture(s.me) }), h('span', null, h('b.clip', null, name), h('small.clip', null, s.stream.online ? s.status.choice.line || state.word : tr`Not connected`)))),
    part('theme', tongue(), () => h('button.tool', { 'data-do': 'theme', 'aria-label': tr`Switch light or dark theme`, title: tr`Switch light or dark theme` }, icon('theme'))),
    part('settings', tongue(), () => h('button.tool', { 'data-do': 'settings', 'aria-label': tr`Settings`, title: tr`Settings` }, icon('sliders'))),
  ]);
}
