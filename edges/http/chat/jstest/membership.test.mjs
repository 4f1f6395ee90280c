import { offlineSession, rendered } from './render.mjs';

import assert from 'node:assert/strict';
import { test } from 'node:test';

import { groupChatWith, leaveGroupChat } from '../static/group-chats.ts';
import { ns, parse } from '../static/xml.js';

const me = 'me@example.test', ben = 'ben@example.test', carla = 'carla@example.test';
const desk = 'desk@conference.example.test', group = `group-chat-${'a'.repeat(24)}@conference.example.test`;

const bookmark = (jid, autojoin, extensions = `<added xmlns='${ns.chat}'/>`) => parse(
  `<item id='${jid}'><conference xmlns='${ns.bookmarks}' autojoin='${autojoin}'><extensions>${extensions}</extensions></conference></item>`);
const ownExit = (reason) => parse(
  `<presence xmlns='${ns.client}' type='unavailable' from='${desk}/Me'><x xmlns='${ns.mucUser}'><status code='110'/>${reason}</x></presence>`);
const removed = "<status code='321'/>";
const joins = (s) => s.stream.sent.filter((stanza) => stanza.startsWith('<presence to=')).length;

/** A session in a room with these affiliations. */
function inRoom(jid, members = { [me]: 'owner', [ben]: 'member', [carla]: 'member' }) {
  const s = offlineSession();
  s.rooms.all.set(jid, { jid, nick: 'Me', here: true, saved: true, people: new Map(), members: new Map(Object.entries(members)) });
  s.talks.get(jid, true);
  s.people.names.set(ben, 'Ben Okafor').set(carla, 'Carla Diaz');
  return s;
}

test('a removed member keeps the reason in view, and joins when added again', (t) => {
  t.mock.timers.enable({ apis: ['setTimeout'] });
  const s = inRoom(desk);
  s.rooms.presence(ownExit(removed));
  s.rooms.bookmarked([parse(`<retract id='${desk}'/>`)]);
  assert.match(s.rooms.at(desk).problem, /removed/);
  s.rooms.bookmarked([bookmark(desk, true)]);
  assert.deepEqual([joins(s), s.rooms.at(desk).problem, s.rooms.at(desk).persistent], [1, undefined, true]);
  t.mock.timers.tick(0);
});

test('the server\'s bookmark for a password-protected room neither joins nor leaves it', () => {
  const s = inRoom(desk);
  s.rooms.bookmarked([bookmark(desk, false), bookmark('vault@conference.example.test', false)]);
  assert.deepEqual([[...s.rooms.all.keys()], s.stream.sent], [[desk], []]);
});

test('a favorite keeps the other extensions, and a group chat stays unnamed', async () => {
  const s = inRoom(group), published = [];
  s.publish = (node, id, content) => { published.push(String(content)); s.rooms.bookmarked([parse(`<item id='${id}'>${content}</item>`)]); };
  s.rooms.bookmarked([bookmark(group, true, "<other xmlns='urn:example'/>")]);
  await s.rooms.pin(group, true);
  await s.rooms.save(group, 'never');
  assert(s.rooms.pinned(group));
  await s.rooms.pin(group, false);
  assert(!s.rooms.pinned(group));
  assert.match(published.at(-1), /urn:example.*never/);
  assert.doesNotMatch(published.join(), /name=/);
});

test('a group chat has the names of its members until it is named', () => {
  const s = inRoom(group);
  assert.equal(s.name(group), 'Ben Okafor, Carla Diaz');
  s.rooms.reconfigured(parse(`<message xmlns='${ns.client}' from='${group}'><x xmlns='${ns.mucUser}'><item jid='${ben}' affiliation='none'/></x></message>`));
  assert.equal(s.name(group), 'Carla Diaz');
  for (const name of ['dan', 'eve', 'fay']) s.rooms.at(group).members.set(`${name}@example.test`, 'member');
  assert.equal(s.name(group), 'Carla Diaz, dan, eve +1');
  s.rooms.at(group).title = 'Budget';
  assert.deepEqual([s.name(group), s.rooms.isGroupChat(group)], ['Budget', false]);
});

test('only an unnamed group chat with the same members is reused', async () => {
  const s = inRoom(group), created = [];
  s.rooms.enter = (jid) => { created.push(jid); return Promise.reject(new Error('refused')); };
  assert.equal(await groupChatWith(s, [carla, ben]), group);
  await assert.rejects(groupChatWith(s, [ben, 'dan@example.test']), /refused/);
  await assert.rejects(groupChatWith(s, [ben, carla, 'dan@example.test']), /refused/);
  s.rooms.at(group).title = 'Budget';
  await assert.rejects(groupChatWith(s, [ben, carla]), /refused/);
  assert.equal(new Set(created).size, 3);
});

test('a refused invitation is reported, and leaves the title', async () => {
  const s = inRoom(group, { [me]: 'owner', [ben]: 'member' }), reports = [];
  s.on.rejected = (text) => reports.push(text);
  s.stream.deliver = () => Promise.reject(Object.assign(new Error('forbidden'), { text: 'banned' }));
  await assert.rejects(s.rooms.invite(group, [carla]), /Carla Diaz could not be invited: banned/);
  assert.equal(s.name(group), 'Ben Okafor');

  s.stream.deliver = async () => 'late';
  await s.rooms.invite(group, [carla]);
  s.rooms.reconfigured(parse(`<message xmlns='${ns.client}' type='error' id='late' from='${group}'><error type='cancel'><service-unavailable xmlns='${ns.stanzas}'/></error></message>`));
  assert.deepEqual([reports, s.name(group)], [['Carla Diaz could not be invited.'], 'Ben Okafor']);
});

test("a re-created room has none of the deleted one's messages", () => {
  const s = inRoom(desk);
  s.talks.take(parse(`<message xmlns='${ns.client}' type='groupchat' from='${desk}/Ben'><body>old</body><stanza-id xmlns='${ns.sid}' by='${desk}' id='1'/></message>`));
  s.rooms.presence(ownExit('<destroy/>'));
  assert.equal(s.talks.get(desk).messages.length, 1);

  s.rooms.enter(desk);
  clearTimeout(s.rooms.at(desk).timeout);
  assert.deepEqual(s.talks.get(desk).messages, []);
});

test('the last owner hands a group chat over before giving up the membership', async () => {
  const s = inRoom(group), requests = [];
  s.stream.set = async (stanza) => { requests.push(String(stanza)); };
  await leaveGroupChat(s, group);
  await rendered();
  assert.match(requests.join(), /<retract .*affiliation='owner' jid='ben@example.test'.*<remove\/>/);
  assert.equal(s.rooms.at(group), undefined);
});

test('a refused message stays in view if the bookmark is removed before the room says why', () => {
  const s = inRoom(desk);
  s.talks.outbox.refused.push({ id: '1', to: desk, text: 'not sent' });

  s.rooms.bookmarked([parse(`<retract id='${desk}'/>`)]);
  assert(s.talks.all.has(desk));
  assert.match(s.stream.sent.join(), /type='unavailable'/);

  s.rooms.presence(ownExit('<destroy/>'));
  assert.match(s.rooms.at(desk).problem, /deleted/);
});

test('a removal is explained if the bookmark goes first', (t) => {
  t.mock.timers.enable({ apis: ['setTimeout'] });
  const s = inRoom(desk);

  s.rooms.bookmarked([parse(`<retract id='${desk}'/>`)]);
  t.mock.timers.tick(1000);
  assert.deepEqual(s.stream.sent, []);

  s.rooms.presence(ownExit(removed));
  t.mock.timers.tick(5000);
  assert.match(s.rooms.at(desk).problem, /removed/);
});

test('a room that was left on another device is left here, unless its bookmark returns', (t) => {
  t.mock.timers.enable({ apis: ['setTimeout'] });
  const s = inRoom(desk);

  s.rooms.bookmarked([parse(`<retract id='${desk}'/>`), bookmark(desk, true, '')]);
  t.mock.timers.tick(5000);
  assert.deepEqual([s.rooms.joined(desk), s.stream.sent], [true, []]);

  s.rooms.bookmarked([parse(`<retract id='${desk}'/>`)]);
  t.mock.timers.tick(5000);
  assert.equal(s.rooms.at(desk), undefined);
  assert.match(s.stream.sent.join(), /type='unavailable'/);
});
