// Names, availability and notices in rooms.

import { offlineSession } from './render.mjs';

import assert from 'node:assert/strict';
import test from 'node:test';

import { RoomAccounts } from '../static/room-accounts.ts';
import { statusFor, updateRoomStatus } from '../static/room-status.ts';
import { ns, parse } from '../static/xml.js';

test('a message belongs to an account only if the room showed JIDs at its time', () => {
  const accounts = new RoomAccounts(), authors = () => [500, 1500].map((time) => accounts.jidOf('o1', time));
  accounts.learn({ occupant: 'o1', jid: 'ben@x' });
  assert.deepEqual(authors(), [undefined, undefined]);

  accounts.describe(true, '1970-01-01T00:00:01.000Z');
  assert.deepEqual(authors(), [undefined, 'ben@x']);

  accounts.learn({ occupant: 'o2', jid: 'ben@x' });
  assert.deepEqual(authors(), [undefined, undefined], 'the JID has a new holder');

  accounts.describe(false);
  assert.equal(accounts.jidOf('o2'), undefined);
});

test('a room is sent the availability only if it shows another', () => {
  const room = (jid, size, list) => [jid, { jid, nick: 'me', here: true, list, people: new Map(Array.from({ length: size }, (_, n) => [n, {}])) }];
  const all = new Map([room('small', 3), room('crowded', 101), room('large', 1, {}), room('federated', 3)]), sent = [];
  const s = { status: { mood: 'dnd' }, rooms: { all, inCluster: (jid) => jid !== 'federated' }, stream: { send: (stanza) => sent.push(/to='(\w+)/.exec(stanza)[1]) } };
  assert.deepEqual([...all.values()].map((joined) => String(statusFor(s, joined)).includes('dnd')), [true, true, true, false]);

  for (const [show, mood, want] of [['dnd', 'dnd', ''], ['auto', 'free', 'small crowded'], ['auto', 'away', 'small'], ['away', 'away', 'crowded']]) {
    s.status = { mood, choice: { show } };
    updateRoomStatus(s);
    assert.equal(sent.splice(0).join(' '), want, `${show} ${mood}`);
  }
});

test('only the room announces a member, and that is not unread', () => {
  const s = offlineSession(), room = 'r@conference.example.test', talk = Object.assign(s.talks.get(room, true), { tracked: true });
  for (const from of [room, `${room}/Eve`]) {
    s.talks.take(parse(`<message xmlns='${ns.client}' type='groupchat' from='${from}'><added xmlns='urn:muster:rooms' name='Dan'/><body>hi</body>
      <stanza-id xmlns='${ns.sid}' by='${room}' id='${from}'/></message>`));
  }
  assert.deepEqual(talk.messages.map(({ text }) => text), ['Dan was added to the group chat.', 'hi']);
  assert.equal(talk.unread, 1);
});

test('a repeated invitation is not offered before the bookmarks are loaded', () => {
  const s = offlineSession();
  s.rooms.invitation(parse(`<message xmlns='${ns.client}' from='group-chat-${'0'.repeat(24)}@conference.example.test'>
    <x xmlns='${ns.mucUser}'><invite from='ben@example.test'/></x></message>`));
  assert.deepEqual([s.rooms.earlyInvitations.length, s.rooms.invitations.size, s.stream.sent], [1, 0, []]);
});
