import { offlineSession } from './render.mjs';

import assert from 'node:assert/strict';
import { test } from 'node:test';

import { readCall } from '../static/call-log.js';
import { dutyNotice } from '../static/duty-texts.ts';
import { ns, parse } from '../static/xml.js';

const desk = 'desk@example.test', room = `duty~2a-${'b'.repeat(24)}@conference.example.test`;
const removal = parse(
  `<presence xmlns='${ns.client}' type='unavailable' from='${room}/Me'><x xmlns='${ns.mucUser}'><status code='110'/><status code='321'/></x></presence>`);

function onDuty(t) {
  t.mock.timers.enable({ apis: ['setTimeout'] });
  const s = offlineSession();
  s.duties.all = [{ jid: desk, id: '2a', name: 'Desk', member: true, holders: [{ jid: s.me, name: 'Me' }], conversations: [{ room, name: 'Ann' }] }];
  s.rooms.all.set(room, { jid: room, nick: 'Me', here: true, saved: true, people: new Map() });
  const content = `<body>Secret</body><stanza-id xmlns='${ns.sid}' by='${room}' id='s1'/>`;
  s.talks.take(parse(`<message xmlns='${ns.client}' type='groupchat' id='1' from='${room}/Ann'>${content}</message>`));
  return s;
}

test('a former holder loses the conversation', (t) => {
  const s = onDuty(t);
  s.rooms.presence(removal);
  assert.deepEqual([s.rooms.at(room), s.talks.all.get(room)], [undefined, undefined]);
});

test('a former holder keeps a draft, but not the messages', (t) => {
  const s = onDuty(t), talk = s.talks.get(room, true);
  s.talks.draft(talk, 'Half an answer');
  s.rooms.presence(removal);
  assert.match(s.rooms.at(room).problem, /no longer on duty/);
  assert.deepEqual([talk.draft, talk.messages], ['Half an answer', []]);
});

test('a room of another server is no conversation of a duty', (t) => {
  const s = onDuty(t);
  assert.deepEqual([s.duties.ofRoom(room)?.jid, s.duties.ofRoom(room.replace('example.test', 'other.test'))], [desk, undefined]);
});

test('a duty of another IM domain has its conversation there', (t) => {
  const s = onDuty(t), own = room.replace('example.test', 'branch.test');
  s.duties.all.push({ jid: 'desk@branch.test', id: '2b', name: 'Branch desk', room: own, holders: [], conversations: [] });
  assert.equal(s.duties.title(own), 'Branch desk');
});

test('a call names the duty for which it rings', () => {
  const content = `<propose xmlns='${ns.calls}' id='c'/><duty xmlns='urn:muster:duty:0' jid='${desk}'/>`;
  assert.equal(readCall(parse(`<message xmlns='${ns.client}' from='ann@example.test/pc'>${content}</message>`)).duty, desk);
});

test('the presence of a duty names the end of the shift once', (t) => {
  const s = onDuty(t), until = Date.now() + 60_000;
  s.people.devices.set(desk, new Map([['Status', { show: '', status: 'Available: Dr. Lee (until 2 January 15:04 CET)', until }]]));
  assert.match(s.people.state(desk).line, /^Available: Dr\. Lee until [^(]+$/);
});

test('only the room itself announces an escalation', () => {
  const from = (sender) => dutyNotice(parse(`<message type='groupchat' from='${sender}'><escalated xmlns='urn:muster:rooms' vacant='true' alerted='true'/></message>`));
  assert.match(from(room).text, /^Nobody is on duty\. .* notified\.$/);
  assert.equal(from(`${room}/Ann`), undefined);
});
