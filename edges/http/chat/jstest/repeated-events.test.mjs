// After a failover, the server repeats the user's recent PEP changes as delayed events.

import './browser.mjs';

import assert from 'node:assert/strict';
import { test } from 'node:test';

import { Alerts } from '../static/alerts.ts';
import { Attention } from '../static/attention.ts';
import { Session } from '../static/session.js';
import { statusNode } from '../static/status.js';
import { Stream } from '../static/stream.js';
import { ns, parse } from '../static/xml.js';

const me = 'me@example.test', ben = 'ben@example.test', desk = 'desk@conference.example.test';
const delay = `<delay xmlns='${ns.delay}' stamp='2026-01-01T00:00:00Z'/>`;

/** @type {(node: string, id: string, payload: string) => string} */
const event = (node, id, payload) => `<event xmlns='${ns.event}'><items node='${node}'><item id='${id}'>${payload}</item></items></event>`;
/** @type {(jid: string, sid: string) => string} */
const marker = (jid, sid) => event(ns.displayed, jid, `<displayed xmlns='${ns.displayed}'><stanza-id xmlns='${ns.sid}' by='${me}' id='${sid}'/></displayed>`);

/**
 * A session whose conversation list has one entry, with unread messages. Its stream only records.
 * @param {import('node:test').TestContext} t
 */
async function setUp(t) {
  t.mock.timers.enable({ apis: ['setTimeout', 'setInterval'] });
  for (const part of [Alerts, Attention, Stream]) t.mock.method(part.prototype, 'start', () => {});
  const s = await Session.enter(me, { password: 'secret' }, [], { changed() {} });
  s.stream.state = 'online';
  globalThis.WebSocket ??= { OPEN: 1 };

  const sent = [], entry = { jid: ben, room: false, counts: { id: '9', unread: 3 }, invitations: [] };
  s.stream.send = (stanza) => sent.push(String(stanza));
  s.inbox.list = async () => {
    sent.push('list');
    return [entry];
  };
  s.status.announce();
  await s.talks.resume();

  /** @type {(content: string) => Promise<string[]>} Returns what the page sends in response. */
  const receive = async (content) => {
    sent.length = 0;
    s.stream.on.stanza(parse(`<message xmlns='${ns.client}' from='${me}'>${content}</message>`));
    t.mock.timers.tick(2000);
    await new Promise(setImmediate);
    return sent;
  };
  return { s, entry, receive };
}

for (const [name, change] of [
  ['read marker', marker(ben, '5')],
  ['bookmark', event(ns.bookmarks, desk, `<conference xmlns='${ns.bookmarks}' autojoin='true'/>`)],
  ['status', event(statusNode, 'current', `<status xmlns='${ns.chat}' show='dnd'/>`)],
]) {
  test(`a missed ${name} takes effect, and its repetition causes no request`, async (t) => {
    const { receive } = await setUp(t);
    assert.equal((await receive(change + delay)).length, 1);
    assert.deepEqual(await receive(change + delay), []);
  });
}

test('a repeated marker removes an invitation only if it has answered it', async (t) => {
  const { s, entry, receive } = await setUp(t);
  await receive(marker(desk, '1'));
  entry.invitations = [{ room: desk, by: ben, sid: '2' }];
  await s.talks.resume();

  await receive(marker(desk, '1') + delay);
  assert(s.rooms.invitations.has(desk));

  entry.invitations = [];
  await receive(marker(desk, '2') + delay);
  assert(!s.rooms.invitations.has(desk));
});

test("a resumption during the page's setup keeps the contacts' presence", async (t) => {
  const { s } = await setUp(t);
  s.stream.on.stanza(parse(`<presence xmlns='${ns.client}' from='${ben}/desk'/>`));
  s.talks.ready = false;
  s.stream.look = () => {};
  s.stream.request = () => new Promise(() => {}); // otherwise the setup retries for ever

  void s.stream.on.online(false);

  assert.equal(s.people.devices.get(ben)?.size, 1);
});
