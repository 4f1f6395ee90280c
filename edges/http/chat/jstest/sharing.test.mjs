import './page.mjs';
import { offlineSession, rendered, show } from './render.mjs';

import assert from 'node:assert/strict';
import { beforeEach, test } from 'node:test';
import { h, render } from 'preact';

import { compositionOf } from '../static/composition.ts';
import { forward } from '../static/forwarding.ts';
import { readLink, resolve } from '../static/message-references.ts';
import { RoomAccounts } from '../static/room-accounts.ts';
import { ChatList } from '../static/views/chat-list.tsx';
import { searchMessages } from '../static/views/message-search.tsx';
import { currentSession } from '../static/views/session.ts';
import { openDialog } from '../static/views/dialog.tsx';
import { RetractionDialog } from '../static/views/retraction.tsx';
import { child, ns, parse, textOf } from '../static/xml.js';

const ben = 'ben@example.test', carla = 'carla@example.test', desk = 'desk@conference.example.test';
let s;

beforeEach(() => {
  s = offlineSession();
  s.on.composed = () => {};
  s.settings.typing = false;
  s.rooms.all.set(desk, { jid: desk, nick: 'Me', people: new Map(), features: new Set(), accounts: new RoomAccounts() });
});

/** @type {(condition: string) => () => Promise<never>} */
const refuse = (condition) => () => Promise.reject(Object.assign(new Error(condition), { condition }));

/** @type {() => Element} */
const lastSent = () => parse(s.talks.waiting.at(-1).text);

/** @type {(nick: string, inner: string) => object} Makes a message the only one in every archive. */
function archived(nick, inner) {
  const result = { sid: 'a1', time: 1000, el: parse(`<message xmlns='${ns.client}' type='groupchat' id='m1' from='${desk}/${nick}'>${inner}</message>`) };
  s.archive.page = async () => ({ results: [result], complete: true });
  return s.talks.parse(result.el, result).m;
}

test('an edit keeps the reply, its quotation, the thread and the mention of a user who has left', () => {
  const m = archived('Me', `<body>&gt; when?\n@Ben at 3</body><thread>t</thread><reply xmlns='${ns.reply}' id='q' to='${desk}/Carla'/>
    <fallback xmlns='${ns.fallback}' for='${ns.reply}'><body start='0' end='8'/></fallback>
    <reference xmlns='urn:xmpp:reference:0' type='mention' begin='8' end='12' uri='xmpp:${ben}'/>`);
  const composition = compositionOf(s, s.talks.get(desk, true));

  for (const [text, begin] of [['😀 @Ben at 4', '10'], ['@Benno at 4', undefined]]) {
    composition.startEdit(m);
    composition.type(text);
    composition.send();

    const el = lastSent();
    assert.deepEqual([textOf(el, 'body'), textOf(el, 'thread'), child(el, 'reply').id, child(el, 'replace').id], [`> when?\n${text}`, 't', 'q', 'm1']);
    assert.equal(child(el, 'reference')?.getAttribute('begin'), begin);
  }
});

test('a forward names the first author, unless the room hides the JID', async () => {
  const m = archived('Ben', `<body>@all buy</body><x xmlns='${ns.mucUser}'><item jid='${ben}'/></x>`);
  const room = s.talks.get(desk, true), chat = s.talks.get(carla), author = () => child(lastSent(), 'original').getAttribute('from');

  await forward(s, room, m, chat);
  assert.equal(author(), null);

  s.rooms.at(desk).accounts.describe(true);
  await forward(s, room, m, chat);
  await forward(s, chat, chat.messages.at(-1), room);
  assert.deepEqual([author(), textOf(lastSent(), 'body')], [ben, '> Forwarded from Ben\n> @all buy']);
});

for (const nick of ['Me', 'Ben']) {
  test(`a forward does not reveal the JID of "${nick}" from a time when the room was semi-anonymous`, async () => {
    const m = archived(nick, `<body>buy</body><x xmlns='${ns.mucUser}'><item jid='${nick === 'Me' ? s.me : ben}'/></x>`);
    s.rooms.at(desk).features.add('muc_nonanonymous');
    s.rooms.at(desk).accounts.describe(true, '2026-01-01T00:00:00Z');

    await forward(s, s.talks.get(desk, true), m, s.talks.get(carla));
    assert.deepEqual(['name', 'from'].map((name) => child(lastSent(), 'original').getAttribute(name)), [nick, null]);
  });
}

test('a message that is retracted, expired or behind a wall is neither shown nor forwarded', async () => {
  const m = archived('Ben', '<body>buy</body>');
  archived('Ben', `<retracted xmlns='${ns.retract}'/>`);

  for (const page of [s.archive.page, refuse('item-not-found'), refuse('forbidden'), async () => ({ results: [] })]) {
    s.archive.page = page;
    assert.equal(await resolve(s, { room: desk, sid: 'a1' }), undefined);
    await assert.rejects(forward(s, s.talks.get(desk, true), m, s.talks.get(carla)), /was deleted or has expired/);
  }

  s.archive.page = refuse('timeout');
  await assert.rejects(resolve(s, { sid: 'a1' }), /timeout/);
});

test('a forward from a federated room has the correction that its archive lacks', async () => {
  const room = 'deal@rooms.partner.example', talk = s.talks.get(room, true);
  const result = (sid, inner) => (
    { sid, time: 1000, el: parse(`<message xmlns='${ns.client}' type='groupchat' id='${sid}' from='${room}/Ben'>${inner}</message>`) });
  const results = [result('a1', '<body>buy 100</body>'), result('a2', `<body>buy 10</body><replace xmlns='${ns.correct}' id='a1'/>`)];
  for (const each of results) talk.timeline.add(s.talks.parse(each.el, each).m);
  s.archive.page = async () => ({ results: [results[0]], complete: true });

  await forward(s, talk, talk.find('a1'), s.talks.get(carla));
  assert.match(textOf(lastSent(), 'body'), /buy 10$/);
});

test('a file is copied if the cluster can serve it from a peer, and is linked otherwise', async (t) => {
  const url = 'https://peer.example.org/files/key/a.txt', m = archived('Ben', `<x xmlns='${ns.oob}'><url>${url}</url></x>`);
  const statuses = [200, 404, 503], send = () => forward(s, s.talks.get(desk, true), m, s.talks.get(carla));
  const fetched = t.mock.method(globalThis, 'fetch', async () => new Response('42', { status: statuses.shift() }));
  const uploaded = t.mock.method(s.uploads, 'add', () => {});
  s.services.upload = { max: 100 };

  await send();
  assert.equal(fetched.mock.calls[0].arguments[0], `${location.origin}/files/key/a.txt`);
  assert.deepEqual([uploaded.mock.calls[0].arguments[1].name, s.talks.waiting], ['a.txt', []]);

  await send();
  assert.equal(textOf(lastSent(), 'body'), url);
  await assert.rejects(send(), /not forwarded/);
});

test('a malformed link refers to nothing', async () => {
  for (const fields of ['', 'room=%&id=1', `room=${desk}`, `room=${desk}/x&id=1`, 'time=1e99&id=1', 'time=-1']) {
    assert.equal(await readLink(s, `#message?${fields}`), undefined);
  }
});

test('deleting the message of another server\'s file says that it may still download', async (t) => {
  const m = archived('Me', `<x xmlns='${ns.oob}'><url>https://files.example.org/files/key/a.txt</url></x>`);
  t.mock.method(currentSession, 'peek', () => s);

  openDialog(h(RetractionDialog, { s, talk: s.talks.get(desk, true), m }));
  document.querySelector('[data-do=retract-now]').click();
  await rendered();

  assert.ok(child(lastSent(), 'retract'));
  assert.match(document.querySelector('#sheet').textContent, /may still be downloadable/);
});

test('without a reference, the longest name in the room is mentioned', () => {
  Object.assign(s.rooms.at(desk), { nick: '王伟', people: new Map([['王伟东', { nick: '王伟东' }]]) });
  assert.deepEqual(['@王伟来', '@王伟东请看'].map((text) => archived('Ben', `<body>${text}</body>`).mentions), [true, false]);
});

test('the sidebar previews a forward without the quotation marks that it added', async (t) => {
  await forward(s, s.talks.get(desk, true), archived('Ben', '<body>Pump 3\n> is off</body>'), s.talks.get(carla));
  document.body.insertAdjacentHTML('beforeend', '<div class="list-body"></div>');
  t.mock.method(document.querySelector('.list-body'), 'addEventListener', () => {}); // jsdom refuses Node's AbortSignal

  const list = show(ChatList, { favorite: [], recent: [carla], ranges: new Map() });
  assert.equal(list.querySelector('.last').textContent, 'You: Forwarded: Pump 3\n> is off');
  render(null, list);
});

test('the file list can be closed without a keyboard', () => {
  searchMessages({ conversation: ben, files: true });
  document.querySelector('#leap[open] button[aria-label=Close]').click();
  assert.equal(document.querySelector('#leap').open, false);
});
