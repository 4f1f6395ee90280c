import { loadPage, offlineSession, rendered, show } from './render.mjs';

import assert from 'node:assert/strict';
import { test } from 'node:test';

import { Catalog } from '../static/catalog.ts';
import { keepOrder, listedChats } from '../static/chat-order.ts';
import { deferOpen, openConversation, startRouter } from '../static/views/router.ts';
import { Requests } from '../static/views/requests.tsx';
import { ns, parse } from '../static/xml.js';

const ben = 'ben@example.test', carla = 'carla@example.test', room = 'ward@conference.example.test';

let archiveIDs = 0;
function receive(s, from, stamp) {
  s.talks.take(parse(`<message xmlns='${ns.client}' type='chat' from='${from}/a'><body>Hello</body><delay xmlns='${ns.delay}' stamp='${stamp}'/>
    <stanza-id xmlns='${ns.sid}' by='${s.me}' id='s${++archiveIDs}'/></message>`));
  return s.talks.get(from);
}
const item = (jid, attributes) => parse(`<item id='${jid}'><conversation xmlns='${ns.chat}' ${attributes}/></item>`);

test('a closed chat is listed only while it needs attention or has a newer message', () => {
  const s = offlineSession(), talk = receive(s, ben, '2026-01-01T10:00:00Z');
  const listed = () => listedChats(s).recent.includes(ben);
  s.preferences.take([item(ben, "closed-at='2026-01-01T11:00:00Z'")]);
  assert.ok(listed(), 'an unread message counts even if a wrong clock closed the chat after it');
  talk.markRead();
  assert.ok(!listed());
  talk.draft = 'unfinished';
  assert.ok(listed());
  talk.draft = '';
  receive(s, ben, '2026-01-01T12:00:00Z').markRead();
  assert.ok(listed());
});

test('a chat that is marked as unread is listed although the server omits it', () => {
  const s = offlineSession();
  s.preferences.take([item(ben, "unread='true'"), item(room, "unread='true'")]);
  assert.deepEqual(listedChats(s).recent, [ben]);
});

test('a room without messages follows the unread chats, and precedes older ones', () => {
  const s = offlineSession();
  receive(s, carla, '2026-01-01T09:00:00Z').markRead();
  receive(s, ben, '2026-01-01T10:00:00Z');
  s.talks.get(room, true).since = Date.now();
  assert.deepEqual(listedChats(s).recent, [ben, room, carla]);
});

test('a frozen order keeps its rows in place', () => {
  assert.deepEqual(keepOrder(['new', 'c', 'a'], ['a', 'b', 'c']), ['a', 'c', 'new']);
});

test('changes of one conversation are merged, and a refused one is not displayed', async () => {
  const s = offlineSession(), published = [];
  s.stream.get = async () => parse(`<iq><pubsub><items>${new XMLSerializer().serializeToString(item(ben, "unread='true'"))}</items></pubsub></iq>`);
  s.stream.set = async (stanza) => { published.push(String(stanza)); };
  await Promise.all([s.preferences.mute(ben, true), s.preferences.markUnread(ben, false), s.preferences.mute(ben, false)]);
  assert.match(published[0], /unread='true'.*<never\/>.*whitelist/);
  assert.match(published[1], /<conversation xmlns='urn:muster:chat'><notify/);
  assert.match(published[2], /<retract /);
  s.stream.set = () => Promise.reject(new Error('Not connected'));
  await assert.rejects(s.preferences.mute(ben, true), /Not connected/);
  assert.equal(s.preferences.muted(ben), false);
});

test('a late action opens its conversation only if the user has not moved on', () => {
  loadPage();
  document.querySelector('#talk').innerHTML = '<form id="write"><textarea></textarea></form>';
  startRouter();
  const interruptions = {
    nothing() {},
    opening: () => openConversation(carla),
    writing: () => document.querySelector('textarea').dispatchEvent(new window.Event('input', { bubbles: true })),
    'another slow action': deferOpen,
    'a new login': offlineSession,
  };
  for (const [name, interrupt] of Object.entries(interruptions)) {
    const s = offlineSession();
    openConversation(carla);
    const open = deferOpen();
    interrupt();
    open(ben);
    assert.equal(s.open.jid, name === 'nothing' ? ben : carla, name);
  }
});

test('names in a request stay text', async () => {
  const s = offlineSession(), view = show(Requests);
  s.people.names.set(ben, '<i>{0}</i>');
  s.people.asking.set(ben, '');
  s.changed();
  await rendered();
  assert.equal(view.querySelector('p').innerHTML, '<b>&lt;i&gt;{0}&lt;/i&gt;</b> would like to add you as a contact.');
});

test('a catalog selects plural forms by its language, and falls back to English', () => {
  const french = new Catalog('fr', { '{} files in {}': { one: '{1} : {0} fichier', other: '{1} : {0} fichiers' } });
  assert.deepEqual([0, 2].map((n) => french.trn(n, '{} file in {}', '{} files in {}', 'A')), ['A : 0 fichier', 'A : 2 fichiers']);
  assert.deepEqual([0, 1].map((n) => french.trn(n, '{} room', '{} rooms')), ['0 rooms', '1 room']);
  assert.equal(french.tr`Message ${'{}'}`, 'Message {}');
});
