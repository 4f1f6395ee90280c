// The frame of the open conversation: header, connection status and typing indicator. Its messages are in message-list.js.

import { $, clock, face, fill, h, icon, part, put, strokes } from './dom.js';
import { callButtons } from './call-view.js';
import { pinsButton } from './pin-list.js';
import { link } from './list.js';
import { isAlias, shortName } from './names.js';
import { tongue, tr } from './texts.js';
import { cardOpen } from './views/card-state.ts';

const longWait = 60_000; // after which people hear that the server takes no messages

export function showTalk(s) {
  const talk = s.open;
  $('#talk').classList.toggle('idle', !talk);
  for (const there of ['.stream', '#talk > header']) put($(there), { hidden: !talk });
  const barred = talk && barrier(s, talk);
  put($('.write'), { hidden: !talk || !!barred });
  put($('.barred'), { hidden: !barred });
  fill($('.barred'), barred || []);
  put($('.hello'), { hidden: !!talk });
  if (!talk) put($('.latest'), { hidden: true });
  band(s);
  backlog(talk);
  if (!talk) { hello(s); return; }
  const name = s.name(talk.jid);
  head(s, talk, name);
  const stream = $('.stream');
  put(stream, { ariaLabel: talk.room ? tr`Conversation in ${name}` : tr`Conversation with ${name}` });
  typing(talk);
  latest(s, talk);
  put($('#attach'), { hidden: !s.services.upload });
  put($('#meeting'), { hidden: !s.commands.offers('meeting.start') });
  put($('#text'), { placeholder: tr`Message ${name}`, ariaLabel: tr`Message ${name}` });
}

/** Why the user cannot write in a conversation, and the remedy. It replaces the composer. */
function barrier(s, { jid, room: isRoom, draft }) {
  const button = (act, name, to = jid) => h('button.button.small', { 'data-do': act, 'data-jid': to }, name);
  if (isAlias(jid)) {
    return [h('span', null, tr`This user was deleted and cannot receive messages or calls.`),
      !!draft && [h('span.draft', { tabindex: 0 }, h('em', null, tr`Draft: `), draft), button('discard-draft', tr`Discard draft`)]];
  }
  const room = isRoom && s.rooms.at(jid);
  if (room?.problem) return [h('span', null, room.problem), !room.deleted && button('join', tr`Join again`), button('leave-now', tr`Remove from list`)];
  const entry = s.blocking.entry(jid);
  return entry && [h('span', null, tr`You blocked ${s.name(entry)}.`), button('unblock', tr`Unblock`, entry)];
}

function head(s, talk, name) {
  const state = talk.room ? undefined : s.people.state(talk.jid);
  const room = s.rooms.at(talk.jid);
  const carded = cardOpen.peek();
  const picture = s.people.picture(talk.jid), line = talk.room ? room?.problem ?? room?.topic ?? '' : state?.line ?? talk.jid;
  fill($('#talk > header'), [
    part('back', tongue(), () => h('a.tool.back', { href: '#', 'aria-label': tr`All conversations` }, icon('back'))),
    part('face', [talk.jid, name, talk.room, state, picture], () => face(talk.jid, name, { room: talk.room, state, picture })),
    part('title', [name, line], () => h('div', null, h('h1.clip', null, name), h('p.clip', null, line))),
    callButtons(s, talk),
    pinsButton(s, talk),
    part('search', [tongue(), talk.room], () => h('button.tool',
      { 'data-do': 'search-here', 'aria-label': talk.room ? tr`Search in this room` : tr`Search in this conversation`, title: tr`Search messages` }, icon('search'))),
    part('card', [tongue(), talk.room, name, carded], () => h('button.tool',
      { 'data-do': 'card', 'aria-pressed': String(carded), 'aria-label': talk.room ? tr`Room details` : tr`Details of ${name}`, title: talk.room ? tr`Room details` : tr`Details` }, icon(talk.room ? 'people' : 'panel'))),
  ]);
}

/** What the connection has to say. People hear of it when something waits for it. */
function band(s) {
  const el = $('.band');
  const now = Date.now();
  const waiting = s.talks.waiting.length;
  const away = s.away && now - s.away > 2000;
  const held = !s.away && s.talks.waiting.some((e) => now - e.since > longWait);
  const unlisted = !s.away && s.talks.sync.failed;
  const unreachable = s.rooms.unreachable(s.open?.jid);
  put(el, { hidden: !away && !held && !unlisted && !unreachable });
  if (el.hidden) return;
  if (unreachable) {
    fill(el, [icon('wait'), h('span', null, tr`Room unreachable. Messages may be missing. Retrying.`)]);
    return;
  }
  if (unlisted && !held) {
    fill(el, [icon('wait'), h('span', null, tr`The conversation list could not be loaded, so unread messages may be missing. Retrying.`)]);
    return;
  }
  const wait = waiting > 0 && ` ${waiting === 1 ? tr`1 message is waiting to be sent.` : tr`${waiting} messages are waiting to be sent.`}`;
  if (held) {
    fill(el, [icon('wait'), h('span', null, h('b', null, tr`The server is temporarily not accepting messages.`), wait)]);
    return;
  }
  const seconds = Math.ceil((s.next - now) / 1000);
  const lost = s.since !== undefined;
  fill(el, [lost ? icon('wait') : strokes(), h('span', null, lost && h('b', null, tr`Offline since ${clock(s.away)}.`), wait || [lost && ' ', seconds > 0 ? tr`Reconnecting in ${seconds} s` : tr`Connecting`]),
    seconds > 1 && h('button.button.quiet.small', { 'data-do': 'hurry' }, tr`Reconnect now`)]);
}

function backlog(talk) {
  const el = $('.first-unread');
  put(el, { hidden: !talk?.backlog });
  fill(el, el.hidden ? [] : [
    h('button.button.small', { 'data-do': 'first-unread' }, tr`Jump to first unread message`),
    h('button.button.quiet.small', { 'data-do': 'dismiss-unread' }, tr`Dismiss`),
  ]);
}

function hello(s) {
  const free = [...s.people.roster.keys()].filter((jid) => s.people.state(jid)?.look === 'free');
  const count = free.length === 1 ? tr`1 contact is available.` : free.length ? tr`${free.length} contacts are available.` : '';
  fill($('.hello'), s.ready ? [
    free.length > 0 && h('div.row.faces', null, free.slice(0, 5).map((jid) => h('a', { href: link(jid), 'aria-label': tr`Message ${s.name(jid)}` }, face(jid, s.name(jid), { state: s.people.state(jid), picture: s.people.picture(jid) })))),
    h('h1', null, tr`Start a conversation`),
    h('p.sub', null, count, tr` Your message history is available on all your devices.`),
    h('p', null, h('button.button.main', { 'data-do': 'leap' }, tr`Find a colleague`)),
  ] : []);
}

/** The way back for who has scrolled up, with the number of messages that came meanwhile. */
function latest(s, talk) {
  const el = $('.latest');
  put(el, { hidden: !s.up });
  if (!s.up) return;
  const news = talk.unread === 1 ? tr`One new message` : talk.unread ? tr`${talk.unread} new messages` : '';
  put(el, { ariaLabel: news || tr`Jump to latest messages`, title: tr`Jump to latest messages` });
  fill(el, [icon('latest'), news]);
}

function typing(talk) {
  const names = [...talk.typing.values()].filter((t) => t.until > Date.now()).map((t) => shortName(t.name));
  fill($('.typing'), names.length ? [strokes(), names.length > 2 ? tr`Several users are typing` : names.length > 1 ? tr`${names[0]} and ${names[1]} are typing` : tr`${names[0]} is typing`] : []);
}
