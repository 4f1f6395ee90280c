import './browser.mjs';
import assert from 'node:assert/strict';
import test from 'node:test';

import { Acknowledgements, toCSV } from '../static/acknowledgements.ts';
import { mentionsUser, readMentions } from '../static/mentions.js';
import { UserGroups } from '../static/user-groups.ts';
import { ns, parse } from '../static/xml.js';

const room = 'news@conference.example.test';
const stanza = (attributes, content) => parse(`<message xmlns='${ns.client}' ${attributes}>${content}</message>`);
const post = (author, content) => stanza(`type='groupchat' from='${room}/${author}'`, `<body>text</body><occupant-id xmlns='${ns.occupant}' id='${author}'/>${content}`);
const request = (id) => `<request xmlns='${ns.acknowledge}' id='${id}'/>`;
const correction = `<replace xmlns='${ns.correct}' id='first'/>`;

/** A reader who has received one request, and whose page must not query the room. */
function asked() {
  const all = new Acknowledgements({
    rooms: { at: (jid) => (jid === room ? {} : undefined), inCluster: () => true, isMe: () => false },
    talks: { all: new Map([[room, { find: () => ({ request: 'one', occupant: 'dora' }) }]]) },
    announcements: { settleReminders() {} },
    changed() {},
  });
  all.took(post('dora', request('one')));
  return { all, pending: () => all.pending().map(({ id }) => id) };
}

test('only the room can say that a request is acknowledged, and a repeated message does not ask again', () => {
  const { all, pending } = asked(), notice = `<acknowledged xmlns='${ns.acknowledge}' id='one'/>`;
  all.took(stanza(`type='headline' from='${room}/tom'`, notice));
  assert.deepEqual(pending(), ['one']);

  all.took(stanza(`type='headline' from='${room}'`, notice));
  all.took(post('dora', request('one')));
  assert.deepEqual(pending(), []);
});

test('only the author\'s correction replaces a request', () => {
  const { all, pending } = asked();
  all.took(post('tom', correction + request('other')));
  all.took(post('dora', correction + request('two')));
  assert.deepEqual(pending(), ['other', 'two']);
});

test('a room is asked for groups while the user types without a pause', (t) => {
  t.mock.timers.enable({ apis: ['setTimeout'] });
  const requests = [], text = '@Nursing fire drill';
  const groups = new UserGroups({ stream: { online: true, get: (request) => new Promise(() => { requests.push(String(request)); }) } });
  for (let typed = 1; typed <= text.length; typed++) {
    groups.lookUp(room, text.slice(0, typed));
    t.mock.timers.tick(80);
  }
  assert(requests.some((request) => request.includes("name='Nursing'")), requests.join());
});

test('an exported name is no formula', () => {
  assert.equal(toCSV([['=1+1', 'a "b"']]), '\uFEFF"\'=1+1","a ""b"""\r\n');
});

test('a group\'s mention concerns only its members', () => {
  const mentioned = readMentions(post('dora', '<mention xmlns="urn:xmpp:mentions:0" mentions="urn:muster:groups:0#w3"/>'));
  const concerns = (id) => mentionsUser({ names: ['Tom'], localpart: 'tom', ids: [], groups: [{ id, name: 'Ward' }] }, { text: '@Ward', mentioned });
  assert.deepEqual([concerns('w3'), concerns('w5')], [true, false]);
});
