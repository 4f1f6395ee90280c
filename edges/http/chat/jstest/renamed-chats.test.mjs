import { Server, me } from './simulated-server.mjs';

import assert from 'node:assert/strict';
import { test } from 'node:test';

import { Conversations } from '../static/conversations.js';
import { ns, parse } from '../static/xml.js';

const timers = [];
globalThis.setTimeout = (fn) => timers.push(fn);

/** An archive with several chats, and a page that has loaded the one with ben. */
async function setUp() {
  const server = new Server(), { session, talks } = server, rows = [];
  const result = ({ sid, id, jid, inner }) => ({ sid, time: Number(sid), el: parse(`<message xmlns='${ns.client}' type='chat'
    id='${id ?? `m${sid}`}' from='${id ? me : jid}' to='${id ? jid : me}'>${inner}<stanza-id xmlns='${ns.sid}' by='${me}' id='${sid}'/></message>`) });
  session.domain = 'x';
  session.people.relearn = () => {};
  session.on.renamed = (moves) => { session.open = moves.get(session.open) ?? session.open; };
  session.archive.page = async ({ person, ids, before, after }) => {
    if (ids?.some((id) => !rows.some((r) => r.sid === id))) throw Object.assign(new Error(), { condition: 'item-not-found' });
    const results = rows.filter((r) => (ids?.includes(r.sid) ?? r.jid === person) && !(before && r.sid >= before) && !(after && r.sid <= after)).map(result);
    return { results, first: results[0]?.sid ?? '', last: results.at(-1)?.sid ?? '', complete: true };
  };
  session.inbox.list = async () => [...new Map(rows.map((r) => [r.jid, r])).values()]
    .map((r) => ({ jid: r.jid, room: false, counts: { id: r.sid, unread: 0 }, last: result(r), invitations: [] }));
  let sids = 0;
  const page = {
    server, session, talks, rows,
    post: (jid, text, extra = '') => talks.take(result(rows[rows.push({ sid: String(++sids), jid, inner: `<body>${text}</body>${extra}` }) - 1]).el),
    rename: (names) => { for (const row of rows) row.jid = names[row.jid] ?? row.jid; },
    event: (from, to, sender = 'x') => talks.renames.took(parse(`<message xmlns='${ns.client}' type='headline' from='${sender}'>
      <renamed xmlns='urn:muster:inbox:0' from='${from}' to='${to}'/></message>`)),
    async chats() {
      await server.settle(() => { for (const fn of timers.splice(0)) fn(); });
      return Object.fromEntries(talks.recent().map((t) => [t.jid, t.messages.map((m) => m.text).join()]));
    },
  };
  session.open = talks.get('ben@x');
  page.post('ben@x', 'hello');
  page.post('ben@x', 'secret');
  server.connect();
  await page.chats();
  talks.draft(session.open, 'for Ben');
  return page;
}

const alias = 'ben#deleted-7f3a09c1@x';

for (const jid of ['benny@x', alias]) {
  for (const missed of [false, true]) {
    test(`the draft moves to ${jid}, not to the next holder, if the event is ${missed ? 'missed' : 'late'}`, async () => {
      const { post, rename, event, chats, session, talks } = await setUp();
      rename({ 'ben@x': jid });
      post('ben@x', 'new here');
      if (missed) talks.resume(); else event('ben@x', jid);
      assert.deepEqual(await chats(), { 'ben@x': 'new here', [jid]: 'hello,secret' });
      assert.deepEqual([session.open.jid, session.open.draft, talks.get('ben@x').draft], [jid, 'for Ben', '']);
    });
  }
}

test("only the user's own domain can send the event, which moves the draft immediately", async () => {
  const { event, session } = await setUp();
  for (const sender of ['eve@x', 'other.test', 'conference.x', me, '']) assert.equal(event('ben@x', 'eve@x', sender), false);
  assert.deepEqual([event('ben@x', ''), session.open.jid], [false, 'ben@x']);
  assert.deepEqual([event('ben@x', 'benny@x'), session.open.jid, session.open.draft], [true, 'benny@x', 'for Ben']);
});

test("the chat follows an eviction and a restore during the login's check, with a sent message displayed once", async () => {
  const { rows, rename, event, chats, session, talks } = await setUp();
  rows.push({ sid: '9', id: talks.say(session.open, { text: 'mine' }).id, jid: 'ben@x', inner: '<body>mine</body>' });
  await chats();
  for (const [from, to] of [['ben@x', alias], [alias, 'benny@x']]) {
    rename({ [from]: to });
    talks.resume();
    event(from, to);
    assert.deepEqual([await chats(), session.open.jid, session.open.draft], [{ [to]: 'hello,secret,mine' }, to, 'for Ben']);
  }
});

test('a missed rename is found, although the oldest message has expired and the first check fails', async () => {
  const { server, rows, rename, chats, session } = await setUp(), { page } = session.archive;
  server.disconnect();
  rename({ 'ben@x': 'benny@x' });
  rows.shift();
  session.archive.page = () => Promise.reject(new Error('failed'));
  server.connect();
  session.archive.page = page;
  assert.deepEqual(await chats(), { 'benny@x': 'secret' });
});

test('drafts follow two users who swapped JIDs while the page was closed', async () => {
  const { post, rename, chats, session, talks: closed } = await setUp();
  post('eve@x', 'from Eve');
  closed.draft(closed.get('eve@x'), 'for Eve');
  rename({ 'ben@x': 'eve@x', 'eve@x': 'ben@x' });
  const talks = new Conversations(session);
  talks.resume();
  await chats();
  assert.deepEqual([talks.get('ben@x').draft, talks.get('eve@x').draft], ['for Eve', 'for Ben']);
});

test('messages are sent without an archive query, including stored ones that have the field after', async () => {
  const { server, chats, session, talks } = await setUp();
  session.archive.page = () => new Promise(() => {});
  talks.restore([{ id: 'old', to: 'ben@x', text: "<message type='chat' to='ben@x' id='old'><body>stored</body></message>", after: '2' }]);
  const { id } = talks.say(session.open, { text: 'new' });
  await chats();
  assert.deepEqual([server.archive.map((row) => row.id), talks.waiting], [['old', id], []]);
});

test("a contact's chat that was only listed when its rename was missed moves once it is opened", async () => {
  const { server, rows, rename, chats, session, talks } = await setUp();
  session.people.roster.set('eve@x', {});
  rows.push({ sid: '9', jid: 'eve@x', inner: '<body>listed</body>' });
  talks.resume();
  await chats();

  server.disconnect();
  rename({ 'eve@x': 'eva@x' });
  server.resume();
  await chats();
  session.open = talks.get('eve@x');
  talks.count(session.open);

  assert.deepEqual(Object.keys(await chats()), ['eva@x', 'ben@x']);
});

for (const [partner, opened] of [['non-contact', false], ['non-contact', true], ['contact', true]]) {
  test(`a resumption moves the listed chat of a renamed ${partner}${opened ? ', with a draft from the outage' : ''}`, async () => {
    const { server, rows, rename, chats, session, talks } = await setUp();
    if (partner === 'contact') session.people.roster.set('eve@x', {});
    rows.push({ sid: '9', jid: 'eve@x', inner: '<body>listed</body>' });
    talks.resume();
    await chats();

    server.disconnect();
    rename({ 'eve@x': 'eva@x' });
    if (opened) {
      session.open = talks.get('eve@x');
      talks.draft(session.open, 'for Eve');
    }
    server.resume();

    assert.deepEqual(Object.keys(await chats()), ['eva@x', 'ben@x']);
    assert.deepEqual([session.open.jid, session.open.draft], opened ? ['eva@x', 'for Eve'] : ['ben@x', 'for Ben']);
  });
}

test('a second check before the list is read does not undo a swap', async () => {
  const { rows, rename, chats, session, talks } = await setUp();
  rows.push({ sid: '9', jid: 'eve@x', inner: '<body>listed</body>' });
  talks.resume();
  await chats();

  rename({ 'ben@x': 'eve@x', 'eve@x': 'ben@x' });
  await talks.renames.check();
  await talks.renames.check();

  assert.deepEqual(await chats(), { 'ben@x': 'listed', 'eve@x': 'hello,secret' });
  assert.deepEqual([session.open.jid, session.open.draft], ['eve@x', 'for Ben']);
});
