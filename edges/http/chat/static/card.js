// The card beside a conversation: a person and the ways to reach them, or a room's topic and people.

import { $, briefly, face, fill, h, icon, part, put } from './dom.js';
import { notificationLevel } from './notification-level.js';
import { isOwner, mayManage } from './owner.js';
import { compareNames, isAlias } from './names.js';
import { VisibleRows } from './visible-rows.js';
import { states } from './people.js';
import { link, person } from './list.js';
import { near } from './files.js';
import { tongue, tr } from './texts.js';
import { glyph, nameOf } from './message-view.js';

const listed = 50; // people of a room who are not there

let visible;
let shownList; // of the large room on the card

export function showCard(s) {
  (visible ??= new VisibleRows($('.card-side'))).show(() => drawCard(s));
}

function drawCard(s) {
  const el = $('.card-side');
  const list = s.open && !el.hidden && s.rooms.joined(s.open.jid) ? s.rooms.at(s.open.jid).list : undefined;
  if (list !== shownList) list?.load();
  shownList = list;
  if (!s.open || el.hidden) return;
  const name = s.name(s.open.jid);
  put(el, { ariaLabel: tr`About ${name}` });
  fill(el, [part('back', tongue(), () => h('button.tool.back', { 'data-do': 'card', 'aria-label': tr`Back to the conversation` }, icon('close'))),
    ...(s.open.room ? room(s, s.open.jid, name) : somebody(s, s.open.jid, name))]);
  if ($('#notify') && !s.savingLevel) put($('#notify'), { value: notificationLevel(s, s.open.jid) }); // once used, a select ignores its options' attributes
}

/** The latest files of a conversation, as far as it is loaded. */
function files(s) {
  const all = s.open.messages.filter((m) => m.file?.url && !m.gone).slice(-5).reverse();
  return all.length > 0 && h('section', { 'aria-labelledby': 'sent', 'data-key': 'files' }, h('h3', { id: 'sent' }, tr`Files`), h('ul.ways', null, all.map((m) => h('li', null,
    h('a', { href: near(m.file.url, s) ?? m.file.url, target: '_blank', rel: 'noopener noreferrer' }, icon(glyph(m.file)), h('span.clip', null, m.file.name || nameOf(m.file.url)), h('small', null, briefly(m.time)))))));
}

function somebody(s, jid, name) {
  const card = s.people.card(jid) ?? {};
  const state = s.people.state(jid);
  const blocked = s.blocking.entry(jid);
  const entry = s.people.roster.get(jid);
  return [
    h('header.who', null, face(jid, name, { classes: 'large', picture: s.people.picture(jid) }), h('div', null, h('h2', null, name), card.title && h('p', null, card.title))),
    state && h('section.reach', { 'data-key': 'presence' }, h('h3', null, state.line), state.told && h('p', null, tr`Composed from clients, phones, calendar and manual status.`),
      state.look !== 'free' && h('button.button', { 'data-do': 'await', 'data-jid': jid, 'aria-pressed': String(s.people.awaited.has(jid)) }, icon(s.people.awaited.has(jid) ? 'check' : 'bell'), s.people.awaited.has(jid) ? tr`You will be notified` : tr`Notify me when available`)),
    h('section', { 'aria-labelledby': 'ways' }, h('h3', { id: 'ways' }, tr`Contact details`), h('ul.ways', null,
      (card.phones ?? []).map((p) => h('li', null, h('a', { href: `tel:${p.number.replace(/[^\d+*#]/g, '')}` }, icon('phone'), h('span', null, p.cell ? tr`Mobile phone` : tr`Phone`), h('small', null, p.number)),
        s.commands.offers('callcontrol.call') && h('button.button', { 'data-do': 'desk-call', 'data-number': p.number, 'aria-label': tr`Call from my desk phone: ${p.number}` }, icon('phone'), tr`Call from my desk phone`))),
      (card.mails ?? []).map((m) => h('li', null, h('a', { href: `mailto:${m}` }, icon('mail'), h('span.clip', null, m)))),
      !card.mails?.includes(jid) && h('li', null, h('span', null, icon('tally'), h('span.clip', null, jid))))),
    files(s),
    !isAlias(jid) && h('section', null, s.people.onlyWatches(jid) && h('button.button', { 'data-do': 'add', 'data-jid': jid }, icon('plus'), tr`Add to contacts`),
      entry && h('button.button', { 'data-do': 'edit-contact', 'data-jid': jid }, icon('pen'), tr`Edit name and groups`), entry && entry.subscription !== 'none' || entry?.ask
      ? h('button.button', { 'data-do': 'unfriend', 'data-jid': jid }, tr`Remove from contacts`)
      : h('button.button', { 'data-do': 'add', 'data-jid': jid }, icon('plus'), tr`Add to contacts`), !entry && h('p.note', null, tr`Once ${name} accepts, you see each other’s presence.`),
      s.blocking.supported && (blocked ? h('button.button', { 'data-do': 'unblock', 'data-jid': blocked }, tr`Unblock`) : h('button.button', { 'data-do': 'block', 'data-jid': jid }, icon('dnd'), tr`Block`))),
  ];
}

function room(s, jid, name) {
  const r = s.rooms.at(jid);
  if (!r) return [];
  if (r.problem) return [h('section.reach', null, h('h3', null, name), h('p', null, r.problem)), files(s)];
  const named = (nick) => s.people.occupantName(`${jid}/${nick}`);
  const shape = (p) => (p.jid && s.people.state(p.jid)) || { dnd: states.dnd, away: states.away, xa: states.away }[p.show] || (r.people.has(p.nick) ? states.free : { icon: 'people', look: '' });
  const { list } = r;
  const people = list?.items.map((p) => r.people.get(p.nick) ?? p) ?? [...r.people.values()].sort((a, b) => compareNames(a.nick, b.nick));
  const absent = list ? [] : s.rooms.absent(jid).map((p) => ({ ...p, name: s.name(p.jid) })).sort((a, b) => compareNames(a.name, b.name));
  for (const p of absent.slice(0, 100)) s.people.lookup.request(p.jid); // the member list lacks names that only LDAP has
  const occupant = (p) => h('li', { 'data-key': p.nick }, p.jid && p.jid !== s.me
    ? person(link(p.jid), named(p.nick), shape(p)) : h('a', null, icon(shape(p).icon, `mark ${shape(p).look}`), h('b.clip', null, named(p.nick)), p.nick === r.nick && h('span', null, tr`You`)));
  const occupants = visible.part('ul.roster', 'occupants', people, occupant, (p) => [p.nick, p.jid, named(p.nick), shape(p)]);
  const section = (key, inputs, make) => part(key, [tongue(), jid, inputs], make);
  return [
    section('topic', [name, r.topic, r.topicBy && named(r.topicBy), r.closed], () => h('section.reach', null,
      h('h3', null, r.topic || name), r.topic && r.topicBy && h('p', null, tr`Set by ${named(r.topicBy)}.`), r.closed && h('p', null, tr`Invite-only room`),
      h('button.button', { 'data-do': 'topic' }, icon('pen'), r.topic ? tr`Change topic` : tr`Set topic`))),
    section('here', [occupants.from, r.nick, s.me, list && [list.count, list.next, list.failed]], () => h('section', { 'aria-labelledby': 'here' },
      h('h3', { id: 'here' }, tr`Occupants`, ' ', h('span.faint', null, String(list ? list.count ?? '' : people.length))),
      list && h('p.note', null, list.failed ? tr`Could not load the occupants.` : tr`In a large room, this list is not updated automatically.`),
      list && h('button.button', { 'data-do': 'occupants', 'data-key': 'refresh' }, tr`Refresh`), occupants.make(),
      list?.next && h('button.button', { 'data-do': 'occupants', 'data-key': 'more', 'data-after': list.next }, tr`Show more`),
      h('button.button', { 'data-do': 'invite' }, icon('plus'), tr`Invite a user`))),
    absent.length > 0 && section('absent', [absent.length, absent.slice(0, listed).map((p) => [p, s.people.state(p.jid)])], () => h('section', { 'aria-labelledby': 'absent' },
      h('h3', { id: 'absent' }, tr`Absent members`, ' ', h('span.faint', null, String(absent.length))),
      h('ul.roster', null, absent.slice(0, listed).map((p) => h('li', { 'data-key': p.jid }, person(link(p.jid), p.name, s.people.state(p.jid) ?? states.off, p.asked && tr`Invited`))), absent.length > listed && h('li.faint', { 'data-key': 'more' }, h('a', null, tr`${absent.length - listed} more`))))),
    files(s),
    section('level', notificationLevel(s, jid), () => h('section', null,
      h('label.field', null, h('span', null, h('b', null, tr`Notify me`)), h('select', { 'data-change': 'notify', id: 'notify' }, Object.entries({ mention: tr`When I am mentioned`, all: tr`For every message`, never: tr`Never` }).map(([v, t]) => h('option', { value: v, selected: notificationLevel(s, jid) === v }, t)))))),
    section('actions', [isOwner(r), mayManage(r), s.commands.offers('webhook.owner-list')], () => h('section', null,
      isOwner(r) && h('button.button', { 'data-do': 'room-settings' }, icon('sliders'), tr`Room settings`),
      mayManage(r) && h('button.button', { 'data-do': 'members' }, icon('people'), tr`Manage members`),
      isOwner(r) && s.commands.offers('webhook.owner-list') && h('button.button', { 'data-do': 'webhooks', 'data-jid': jid }, icon('plus'), tr`Webhooks`),
      h('button.button', { 'data-do': 'leave-room' }, icon('leave'), tr`Leave room`))),
  ];
}
