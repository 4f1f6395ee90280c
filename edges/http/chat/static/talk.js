// The open conversation: its head, its messages, the band that speaks of the connection.

import { $, clock, day, dayOf, face, fill, h, icon, iso, keyOf as keyOfPart, exactly, part, put, size, strokes } from './dom.js';
import { about, near, visible } from './files.js';
import { resource } from './message.js';
import { link, summary } from './list.js';
import { tongue, tr } from './texts.js';
import { linked, words as written } from './words.js';

const oneTurn = 5 * 60_000; // what one person says within it stands together
const slow = 1500; // after which a message that the server does not have is shown to wait
const pictureSide = 320; // px that a picture has at most
const longWait = 60_000; // after which people hear that the server takes no messages
const drawn = { '👍': 'thumb', '❤️': 'heart', '✅': 'check' };
export const usual = ['👍', '❤️', '✅', '😂', '😮', '🙏'];

let chosen = ''; // the message whose actions are shown
let reacting = false;
let began; // the first turn that is shown
export const choose = (key, react = false) => { chosen = key; reacting = react; };
export const chosenKey = () => chosen;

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
  if (!talk) { hello(s); return; }
  const name = s.name(talk.jid);
  head(s, talk, name);
  const stream = $('.stream');
  put(stream, { ariaLabel: talk.room ? tr`Conversation in ${name}` : tr`Conversation with ${name}` });
  const all = words(s, talk);
  const first = all.map(keyOfPart).find((key) => key.startsWith('turn'));
  if (first !== began) { // old messages are not read out, new ones are
    began = first;
    stream.setAttribute('aria-live', 'off');
    setTimeout(() => stream.removeAttribute('aria-live'), 500);
  }
  fill($('.words'), all);
  typing(talk);
  latest(s, talk);
  put($('#attach'), { hidden: !s.services.upload });
  put($('#text'), { placeholder: tr`Message ${name}`, ariaLabel: tr`Message ${name}` });
}

/** Why the user cannot write in a conversation, and the remedy. It replaces the composer. */
function barrier(s, { jid, room: isRoom }) {
  const button = (act, name, to = jid) => h('button.button.small', { 'data-do': act, 'data-jid': to }, name);
  const room = isRoom && s.rooms.at(jid);
  if (room?.problem) return [h('span', null, room.problem), !room.deleted && button('join', tr`Join again`), button('leave-now', tr`Remove from list`)];
  const entry = s.blocking.entry(jid);
  return entry && [h('span', null, tr`You blocked ${s.name(entry)}.`), button('unblock', tr`Unblock`, entry)];
}

function head(s, talk, name) {
  const state = talk.room ? undefined : s.people.state(talk.jid);
  const room = s.rooms.at(talk.jid);
  const carded = !$('.card-side').hidden;
  fill($('#talk > header'), [
    h('a.tool.back', { href: '#', 'aria-label': tr`All conversations` }, icon('back')),
    face(talk.jid, name, { room: talk.room, state, picture: s.people.picture(talk.jid) }),
    h('div', null, h('h1.clip', null, name), h('p.clip', null, talk.room ? room?.problem ?? room?.topic ?? '' : state?.line ?? talk.jid)),
    h('button.tool', { 'data-do': 'search-here', 'aria-label': talk.room ? tr`Search in this room` : tr`Search in this conversation`, title: tr`Search messages` }, icon('search')),
    h('button.tool', { 'data-do': 'card', 'aria-pressed': String(carded), 'aria-label': talk.room ? tr`Room details` : tr`Details of ${name}`, title: talk.room ? tr`Room details` : tr`Details` }, icon(talk.room ? 'people' : 'panel')),
  ]);
}

/** What the connection has to say. People hear of it when something waits for it. */
function band(s) {
  const el = $('.band');
  const now = Date.now();
  const waiting = s.talks.waiting.length;
  const away = s.away && now - s.away > 2000;
  const held = !s.away && s.talks.waiting.some((e) => now - e.since > longWait);
  put(el, { hidden: !away && !held });
  if (el.hidden) return;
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

function words(s, talk) {
  const out = [];
  if (talk.loading && !talk.messages.length || !s.ready && !talk.messages.length) return ['w80', 'w60', 'w40', 'w70'].map((w, i) => h('li.turn', { 'data-key': `blank ${i}`, class: i === 2 ? 'mine' : '', 'aria-hidden': 'true' }, h('ul', null, h('li.msg', null, h('span.say.blank', { class: w })))));
  if (talk.complete && !talk.messages.length) out.push(h('li.date', { 'data-key': 'none' }, talk.room ? tr`No messages yet.` : tr`This is the beginning of your conversation with ${s.name(talk.jid)}.`));
  const from = Math.max(0, talk.messages.length - talk.shown);
  if (!talk.complete || from) out.push(h('li.date', { 'data-key': 'older' }, h('button.button.quiet.small', { 'data-do': 'older' }, talk.loading ? tr`Loading older messages …` : tr`Load older messages`)));
  const newest = talk.messages.findLast((m) => m.mine && !m.gone);
  const turns = [];
  let turn, last, today;
  for (const m of talk.messages.slice(from)) {
    if (dayOf(m.time) !== today) {
      today = dayOf(m.time);
      turns.push(part(`day ${today}`, day(m.time), () => h('li.date', null, h('time', { datetime: iso(m.time).slice(0, 10) }, day(m.time)))));
      turn = null;
    }
    if (m === talk.fresh) { turns.push(h('li.since', { 'data-key': 'since' }, h('span', null, tr`New since ${clock(m.time)}`))); turn = null; }
    const waits = m.state === 'waiting' && (!s.stream.online || Date.now() - m.time > slow);
    if (!turn || talk.author(last) !== talk.author(m) || last.mine !== m.mine || m.time - last.time > oneTurn || waits !== turn.waits) turns.push(turn = { waits, all: [] });
    turn.all.push(m);
    last = m;
  }
  return [...out, ...turns.map((t) => (t.all ? said(s, talk, t, newest) : t))];
}

/** What one person says in one go. A long conversation has many, and few change: from says what each looks like. */
function said(s, talk, { waits, all }, newest) {
  const [first] = all;
  const name = first.mine ? tr`You` : talk.room ? resource(first.from) : s.name(talk.jid);
  const faced = talk.room && !first.mine;
  const who = faced && (s.rooms.at(talk.jid)?.people.get(name)?.jid || s.people.called(name) || name);
  const picture = faced && s.people.picture(who);
  const looks = all.map((m) => {
    if (m.file?.url) m.file.near = near(m.file.url, s);
    const quoted = m.reply && talk.find(m.reply.id);
    return [keyOf(m), m.text, m.gone, m.edited, m.state, m.when, m.problem, m.file, m.reactions && [...m.reactions], m === newest, keyOf(m) === chosen && reacting, keyOf(m) === chosen, keyOf(m) === talk.found, quoted && [summary(quoted), quoted.gone]];
  });
  return part(`turn ${first.id || first.sid}`, [tongue(), name, who, picture, waits, s.stream.online, talk.room && s.rooms.nick(talk.jid), looks], () => h('li.turn', { class: [first.mine && 'mine', waits && 'wait', faced && 'faced'].filter(Boolean).join(' ') },
    faced && face(who, name, { picture }), h('h3', { class: faced ? '' : 'sr' }, name), h('ul', null, all.map((m) => message(s, talk, m, m === newest)))));
}

const keyOf = (m) => m.origin || m.id || m.sid;

function message(s, talk, m, newest) {
  const key = keyOf(m);
  const quoted = m.reply && talk.find(m.reply.id);
  const author = (x) => (x.mine ? tr`You` : talk.room ? resource(x.from) : s.name(talk.jid));
  const seen = ['image', 'video'].includes(sortOf(m));
  return h('li.msg', { 'data-key': key, tabindex: '-1', class: key === talk.found ? 'found-here' : '' },
    h('div.say', { class: seen ? 'shot' : onlyEmoji.test(m.text) ? 'large' : '' },
      quoted && h('blockquote', null, h('cite', null, author(quoted)), h('a.clip', { href: `#${encodeURIComponent(talk.jid)}`, 'data-do': 'show', 'data-id': keyOf(quoted) }, summary(quoted) || tr`Deleted message`)),
      m.gone ? h('p.mute', null, m.mine ? tr`You deleted this message.` : tr`${author(m)} deleted this message.`) : [file(m), m.text && (m.unstyled ? h('p', null, linked(m.text, (t) => mention(s, talk, m, t))) : written(m.text, (t) => mention(s, talk, m, t)))],
      key === chosen && !m.gone && !['failed', 'sending'].includes(m.state) && acts(m)),
    h('time', { datetime: iso(m.time), title: exactly(m.time) }, clock(m.time), m.edited && !m.gone && tr` edited`),
    marks(talk, m),
    far(m, newest, s));
}

function mention(s, talk, m, text) {
  if (!m.mentions) return [text];
  const nick = s.rooms.nick(talk.jid);
  const at = s.rooms.mentionAt(talk.jid, text);
  if (at < 0) return [text];
  const from = text[at - 1] === '@' ? at - 1 : at;
  return [text.slice(0, from), h('span.at.you', null, text.slice(from, at + nick.length)), text.slice(at + nick.length)];
}

const onlyEmoji = /^(?:\p{Extended_Pictographic}[\p{Emoji_Modifier}\uFE0F\u200D]*){1,3}$/u;

/** How large a picture is shown: whole, and no larger than it is. */
function fit({ width, height }) {
  if (!width || !height) return { width: pictureSide, height: pictureSide * 3 / 4 };
  const by = Math.min(1, pictureSide / width, pictureSide / height);
  return { width: Math.max(64, Math.round(width * by)), height: Math.max(48, Math.round(height * by)) };
}

/** What the browser can show of a file here: 'image', 'video', 'audio', or nothing. */
function sortOf({ file }) {
  if (!file || file.lost || !(file.near || file.preview)) return '';
  const [sort] = (file.kind ?? '').split('/');
  return sort === 'image' ? visible.test(file.kind) && sort : ['video', 'audio'].includes(sort) && sort;
}

function file(m) {
  if (!m.file) return null;
  const { url, name, kind, size: bytes, width, height, sent, preview } = m.file;
  if (sent !== undefined) {
    return [preview && h('img', { src: preview, alt: name, ...fit({ width, height }) }), h('div.file', null, icon(glyph(m.file)), h('span', null, h('b.clip', null, name), h('small', null, m.state === 'sending' ? tr`${size(sent) || '0 KB'} of ${size(bytes)}` : size(bytes))),
      m.state === 'sending' && h('button.tool', { type: 'button', 'data-do': 'stop', 'aria-label': tr`Stop sending ${name}`, title: tr`Stop` }, icon('close'))),
    m.state === 'sending' && h('progress', { max: bytes, value: sent, 'aria-label': name })];
  }
  const label = name || nameOf(url);
  const sort = sortOf(m);
  if (sort === 'image') return h('a', { href: m.file.near, target: '_blank', rel: 'noopener noreferrer', 'data-do': 'view', 'data-name': label }, h('img', { src: m.file.near, alt: label, ...fit({ width, height }), loading: 'lazy' }));
  if (sort === 'video') return h('video', { src: m.file.near, controls: true, preload: 'metadata', 'aria-label': label, ...fit({ width, height }) });
  if (sort === 'audio') return h('audio', { src: m.file.near, controls: true, preload: 'metadata', 'aria-label': label });
  return h('a.file', { href: m.file.near ?? url, target: '_blank', rel: 'noopener noreferrer' }, icon(glyph(m.file)), h('span', null, h('b.clip', null, label), h('small', null, kind ? about(m.file) : new URL(url).host)), icon('down'));
}

export const glyph = ({ kind }) => (kind?.startsWith('image/') ? 'picture' : 'report');
export function nameOf(url) {
  try { return decodeURIComponent(new URL(url).pathname.split('/').pop()) || tr`File`; } catch { return tr`File`; }
}

function acts(m) {
  const act = (what, name, glyph) => h('button.tool', { type: 'button', 'data-do': what, 'aria-label': name, title: name }, icon(glyph));
  if (reacting) return h('span.acts', { role: 'group', 'aria-label': tr`React`, 'aria-live': 'off' }, usual.map((r) => h('button.tool', { type: 'button', 'data-do': 'mark', 'data-with': r, 'aria-label': r }, drawn[r] ? icon(drawn[r]) : r)));
  return h('span.acts', { role: 'group', 'aria-label': tr`Message actions`, 'aria-live': 'off' }, act('reply', tr`Reply`, 'reply'), act('react', tr`React`, 'smile'), m.mine && !m.file && act('edit', tr`Edit`, 'pen'), m.mine && act('retract', tr`Delete for everyone`, 'undo'));
}

function marks(talk, m) {
  if (!m.reactions?.size || m.gone) return null;
  const count = new Map();
  for (const all of m.reactions.values()) for (const r of all) count.set(r, (count.get(r) ?? 0) + 1);
  const mine = m.reactions.get('me') ?? [];
  return count.size > 0 && h('div.marks', null, [...count].map(([r, n]) => h('button', { type: 'button', 'data-do': 'mark', 'data-with': r, 'aria-pressed': String(mine.includes(r)), 'aria-label': mine.includes(r) ? tr`${r} ${n}, you too` : `${r} ${n}` }, drawn[r] ? icon(drawn[r]) : r, talk.room && n > 1 && String(n))));
}

/** How far one's last message got, or what became of one that did not. */
function far(m, newest, s) {
  if (m.state === 'failed') return h('p.far', null, h('span.state.bad', null, icon('bad'), h('b', null, tr`Not sent: ${m.problem}`)), ' ', h('span.nowrap', null, h('button.link', { type: 'button', 'data-do': 'retry' }, tr`Try again`), tr` or `, h('button.link', { type: 'button', 'data-do': 'drop' }, tr`remove it`)));
  if (!newest) return null;
  if (m.state === 'waiting' && (!s.stream.online || Date.now() - m.time > slow)) return h('p.far', null, icon('away'), tr`Pending, will be sent automatically`);
  if (m.state === 'read') return h('p.far', null, tr`Read ${clock(m.when)}`);
  if (m.state === 'delivered') return h('p.far', null, tr`Delivered`);
  return null;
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
  const names = [...talk.typing.values()].filter((t) => t.until > Date.now()).map((t) => t.name.split(' ')[0]);
  fill($('.typing'), names.length ? [strokes(), names.length > 2 ? tr`Several users are typing` : names.length > 1 ? tr`${names[0]} and ${names[1]} are typing` : tr`${names[0]} is typing`] : []);
}
