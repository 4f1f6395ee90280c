// The open conversation as a user operates it: composer, mention picker and messages.

import './page.mjs';

import assert from 'node:assert/strict';
import { afterEach, beforeEach, test } from 'node:test';
import { options } from 'preact';

import { talkEvents } from '../static/views/talk-actions.ts';
import { openConversation } from '../static/views/router.ts';
import { currentSession } from '../static/views/session.ts';
import { ns, parse } from '../static/xml.js';
import { offlineSession, rendered } from './render.mjs';

const [ben, carla, room] = ['ben@example.test', 'carla@example.test', 'ward@conference.example.test'];
const $ = (selector) => document.querySelector(selector);
const texts = (selector) => [...document.querySelectorAll(selector)].map((el) => el.textContent);
let s, uploads, ids = 0;

beforeEach(() => {
  sessionStorage.clear();
  s = offlineSession();
  s.on = { ...s.on, ...talkEvents, message() {} };
  s.settings.typing = false;
  s.services.upload = { max: 100 };
  uploads = [];
  s.uploads.add = (talk, file, about) => uploads.push([talk.jid, file.name, about?.text]);
});
afterEach(async () => {
  await rendered();
  currentSession.value = null;
});

const open = (jid) => { openConversation(jid); return rendered(); };
const click = (el) => { (typeof el === 'string' ? $(el) : el).click(); return rendered(); };

function press(key, more, el = $('#text')) {
  el.dispatchEvent(new window.KeyboardEvent('keydown', { key, code: key, bubbles: true, cancelable: true, ...more }));
  return rendered();
}

function type(text, el = $('#text')) {
  el.value = text;
  el.dispatchEvent(new window.Event('input', { bubbles: true }));
  return rendered();
}

function choose(name, input = $('#files')) {
  Object.defineProperty(input, 'files', { value: [new File(['x'], name)], configurable: true });
  input.dispatchEvent(new window.Event('change'));
  return rendered();
}

function receive(from, text, inner = '') {
  const id = `m${++ids}`;
  s.talks.take(parse(`<message xmlns='${ns.client}' type='chat' from='${from}' to='${s.me}' id='${id}'><body>${text}</body>${inner}</message>`));
  s.changed();
  return id;
}

/** Selects a message and presses one of its actions. */
async function act(text, name) {
  await click([...document.querySelectorAll('.msg')].find((el) => el.textContent.includes(text)));
  await click(`.acts [data-do=${name}]`);
}

/** The recipient, body and references of each message in the outbox. */
const sent = () => s.talks.waiting.map(({ to, text }) => {
  const el = parse(text);
  return [to, el.querySelector('body').textContent, ...[...el.querySelectorAll('reply, replace, retract, reference')].map((c) => c.getAttribute('uri') ?? c.localName)];
});

test('a draft, its reply and its attachment stay with their conversation', async () => {
  receive(ben, 'Is pump 3 on?');
  await open(ben);
  await act('pump 3', 'reply');
  await type('for Ben');
  await choose('ben.txt');
  await open(carla);
  assert.deepEqual([$('#text').value, $('.with').hidden, $('.send').disabled], ['', true, true]);
  await type('for Carla');
  await press('Enter');
  assert.deepEqual([sent(), uploads], [[[carla, 'for Carla']], []]);
  await open(ben);
  assert.match($('.with').textContent, /Reply to ben: Is pump 3 on\?.*ben\.txt/);
  await press('Enter');
  assert.deepEqual([uploads, $('#text').value, $('.with').hidden], [[[ben, 'ben.txt', 'for Ben']], '', true]);
});

test('an edit stays with its conversation, and keeps the draft and attachments', async () => {
  await open(ben);
  await type('at elven');
  await press('Enter');
  await type('a draft');
  await choose('ben.txt');
  await act('at elven', 'edit');
  await type('at eleven');
  await open(carla);
  await press('Enter');
  await open(ben);
  assert.equal($('#text').value, 'at eleven');
  await press('Enter');
  assert.deepEqual(sent(), [[ben, 'at elven'], [ben, 'at eleven', 'replace']]);
  assert.deepEqual([$('#text').value, texts('.with li'), uploads], ['a draft', ['ben.txt 1 KB'], []]);
});

test('input that arrives after a switch goes to the conversation for which it was begun', async () => {
  await open(ben);
  const [field, chooser] = [$('#text'), $('#files')];
  await click('[data-do=emojis]');
  await open(carla);
  assert.notEqual($('#text'), field);
  await click('.emojis button');
  await choose('ben.txt', chooser);
  assert.deepEqual([$('#text').value, $('.with').hidden], ['', true]);
  await open(ben);
  assert.deepEqual([$('#text').value, texts('.with li')], ['👍', ['ben.txt 1 KB']]);
});

test('a reply and an attachment follow a renamed user', async () => {
  receive(ben, 'Is pump 3 on?');
  await open(ben);
  await act('pump 3', 'reply');
  await choose('ben.txt');
  talkEvents.renamed(new Map([[s.talks.get(ben), s.talks.get(carla)], [s.talks.get(carla), s.talks.get(ben)]]));
  await rendered();
  assert.deepEqual([s.open.jid, texts('.with li').length, document.activeElement.id], [carla, 2, 'text']);
  await open(ben);
  assert($('.with').hidden);
});

test('Enter during IME input sends nothing', async () => {
  await open(ben);
  await type('にほん');
  await press('Enter', { isComposing: true });
  await press('Enter', { keyCode: 229 }); // Safari has ended the composition by then
  assert.deepEqual([sent(), $('#text').value], [[], 'にほん']);
});

test('"Delete for everyone" asks first', async () => {
  await open(ben);
  await type('wrong window');
  await press('Enter');
  s.talks.waiting[0].tried = true; // otherwise it would be withdrawn without a retraction
  await act('wrong window', 'retract');
  assert.match($('#sheet[open]').textContent, /Delete this message for everyone\?wrong window/);
  await click('#sheet [data-do=close]');
  assert.equal(sent().length, 1);
  await press('x'); // clears the selection
  await act('wrong window', 'retract');
  await click('#sheet [data-do=retract-now]');
  assert.deepEqual([sent()[1].at(-1), texts('.say'), $('#sheet').open], ['retract', ['wrong window'], false]);

  s.stream.online = false;
  s.changed();
  await rendered();
  assert.match(texts('.far').join(), /pending/i);

  for (const { attempt } of s.talks.waiting.map((item, n) => Object.assign(item, { attempt: `a${n}` }))) s.talks.acked(attempt);
  await rendered();
  assert.deepEqual([texts('.say'), texts('.far')], [['You deleted this message.'], []]);
});

test('a refused message shows its reason as text, and can be removed', async () => {
  await open(ben);
  await type('pump 3 stays off');
  await press('Enter');
  const error = `<error type='cancel'><text xmlns='${ns.stanzas}'>&lt;b>blocked</text></error>`;
  s.talks.take(parse(`<message xmlns='${ns.client}' type='error' from='${ben}' id='${s.talks.waiting[0].id}'>${error}</message>`));
  s.changed();
  await rendered();
  assert.deepEqual([texts('.far .state'), s.store.get('refused.0').length], [['Not sent: <b>blocked'], 1]);
  await click('[data-do=drop]');
  assert.deepEqual([texts('.say:not(.blank)'), s.store.get('refused.0'), $('#text').value], [[], undefined, 'pump 3 stays off']);
});

test('the mention picker tells namesakes apart, and mentions only the chosen one', async () => {
  const occupants = [['Ben Ott', 'ben@example.test'], ['Ben Ott 2', 'bott@example.test'], ['Carla Ruiz', carla]];
  s.rooms.all.set(room, {
    jid: room, nick: 'me', here: true, membersRead: Date.now(), features: new Set(['muc_nonanonymous']),
    people: new Map(occupants.map(([nick, jid]) => [nick, { nick, jid }])),
  });
  s.people.cards.set('bott@example.test', { title: 'Nurse, Ward 4' });
  s.talks.get(room, true);
  await open(room);
  await type('@');
  assert.deepEqual(texts('.picker small'), ['ben@example.test', 'bott@example.test · Nurse, Ward 4']);
  for (const [moves, word, jid] of [[0, ben, ben], [1, 'bott', 'bott@example.test'], [2, 'Carla Ruiz', carla]]) {
    await type('@');
    for (let n = 0; n < moves; n++) await press('ArrowDown');
    assert.equal($('#text').getAttribute('aria-activedescendant'), $('.picker [aria-selected=true]').id);
    await press('Enter');
    assert($('.picker').hidden);
    await press('Enter');
    assert.deepEqual(sent().at(-1), [room, `@${word}`, `xmpp:${jid}`]);
  }
});

test('only a few screens of messages are rendered, and they keep their elements as the window moves', async () => {
  for (let n = 0; n < 300; n++) receive(ben, `message ${n}`);
  await open(ben);
  const all = document.querySelectorAll('.msg'), last = all[all.length - 1];
  assert(all.length >= 50 && all.length < 60, String(all.length));
  last.focus();
  for (let n = 0; n < 20; n++) receive(ben, `later ${n}`);
  await rendered();
  assert.deepEqual([last.isConnected, document.activeElement === last, $('.stream').getAttribute('aria-live')], [true, true, null]);
  await click('[data-do=older]');
  assert.equal($('.stream').getAttribute('aria-live'), 'off', 'history is not announced');
});

test('a message is rendered again when the store changes it in place', async () => {
  const id = receive(ben, 'at *ten*');
  await open(ben);
  receive(ben, 'at *nine*', `<replace xmlns='${ns.correct}' id='${id}'/>`);
  await rendered();
  assert.deepEqual(texts('.say strong'), ['*nine*']);
  assert.match($('.msg time').textContent, / edited$/);
});

test('a new message renders no component for the other messages', async (t) => {
  await open(ben);
  const renders = t.mock.method(options, '__r'), counts = []; // Preact's hook before each component's render
  for (const earlier of [1, 30]) {
    for (let n = 0; n < earlier; n++) receive(ben, 'earlier');
    await rendered();

    renders.mock.resetCalls();
    receive(ben, 'new');
    await rendered();
    counts.push(renders.mock.callCount());
  }
  assert.equal(counts[1], counts[0]);
});

test('a render error stays inside its message or list', async (t) => {
  const errors = [];
  globalThis.reportError = (error) => errors.push(error);
  receive(carla, 'good');
  s.talks.get(carla).find(receive(carla, 'bad')).reactions = 5;
  await open(carla);
  assert.deepEqual([texts('.say'), texts('.turn [role=alert]').length, errors.length], [['good'], 1, 1]);

  await type('for Carla');
  receive(ben, 'one');
  receive(ben, 'two');
  const author = t.mock.method(s.talks.get(ben), 'author', () => { throw new Error('broken'); });
  await open(ben);
  assert.deepEqual([texts('.say'), texts('#talk [role=alert]').length, $('#text').value], [[], 1, '']);
  await type('for Ben');
  await press('Enter');
  assert.deepEqual(sent(), [[ben, 'for Ben']]);

  author.mock.restore();
  await click('#talk [role=alert] button');
  assert.deepEqual(texts('.say'), ['one', 'two', 'for Ben']);
});

test('the header offers "Add people" in chats and group chats', async () => {
  const groupChat = `group-chat-${'a'.repeat(24)}@conference.example.test`, offered = [];
  for (const jid of [room, groupChat]) {
    s.rooms.all.set(jid, { jid, nick: 'me', here: true, people: new Map() });
    s.talks.get(jid, true);
  }
  s.talks.get(`${room}/Ben`);
  for (const jid of [ben, groupChat, room, `${room}/Ben`, 'ben#deleted-7f3a09c1@example.test']) {
    await open(jid);
    if ($('#talk > header [data-do=add-people]')) offered.push(s.open.jid);
  }
  assert.deepEqual(offered, [ben, groupChat]);
});
