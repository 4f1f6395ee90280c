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

const tag = (id) => `<occupant-id xmlns='${ns.occupant}' id='${id}'/>`;

test('a correction from the new JID moves the open chat and its draft', async () => {
  const { post, rename, chats, session } = await setUp();
  rename({ 'ben@x': 'benny@x' });
  post('benny@x', 'corrected', `<replace xmlns='${ns.correct}' id='m2'/>`);
  assert.deepEqual(await chats(), { 'benny@x': 'hello,corrected' });
  assert.deepEqual([session.open.jid, session.open.draft], ['benny@x', 'for Ben']);
});

test('a rename during sleep is found, although the oldest message has expired', async () => {
  const { server, rows, rename, chats } = await setUp();
  server.disconnect();
  rename({ 'ben@x': 'benny@x' });
  rows.shift();
  server.connect();
  assert.deepEqual(await chats(), { 'benny@x': 'secret' });
});

for (const [draft, open] of [['', 'ben@x'], ['for Ben', 'benny@x']]) {
  test(`the next holder gets neither the renamed user's messages nor the draft "${draft}"`, async () => {
    const { post, rename, chats, session, talks } = await setUp();
    talks.draft(session.open, draft);
    rename({ 'ben@x': 'benny@x' });
    post('ben@x', 'new here', tag('next'));
    assert.deepEqual(await chats(), { 'ben@x': 'new here', 'benny@x': 'hello,secret' });
    assert.deepEqual([session.open.jid, session.open.draft, talks.get('ben@x').draft], [open, draft, '']);
  });
}

for (const [holder, want, open] of [
  ['benny@x', { 'benny@x': 'hello,secret,mine' }, 'benny@x'],
  ['ben@x', { 'ben@x': 'mine', 'benny@x': 'hello,secret' }, 'ben@x'],
  [undefined, { 'ben@x': 'mine', 'benny@x': 'hello,secret' }, 'benny@x'],
]) {
  test(`a sent message that is archived with ${holder ?? 'no JID'} is displayed once`, async () => {
    const { rows, rename, chats, session, talks } = await setUp();
    talks.draft(session.open, '');
    const { id } = talks.say(session.open, { text: 'mine' });
    await chats();
    rename({ 'ben@x': 'benny@x' });
    if (holder) rows.push({ sid: '9', id, jid: holder, inner: '<body>mine</body>' });
    talks.resume();
    assert.deepEqual([await chats(), session.open.jid], [want, open]);
  });
}

test('drafts follow two users who swap JIDs', async () => {
  const { post, rename, chats, session, talks } = await setUp();
  post('eve@x', 'from Eve');
  talks.draft(talks.get('eve@x'), 'for Eve');
  rename({ 'ben@x': 'eve@x', 'eve@x': 'ben@x' });
  post('ben@x', 'again', tag('eve'));
  assert.deepEqual(await chats(), { 'ben@x': 'from Eve,again', 'eve@x': 'hello,secret' });
  assert.deepEqual([session.open.jid, session.open.draft, talks.get('ben@x').draft], ['eve@x', 'for Ben', 'for Eve']);
});

for (const when of ['online', 'offline', 'in a closed page']) {
  test(`a message that was written ${when} is not sent to the old JID`, async () => {
    const { server, rename, chats, session, talks } = await setUp();
    rename({ 'ben@x': 'benny@x' });
    if (when !== 'online') server.disconnect();
    const m = talks.say(session.open, { text: 'private' }), stored = session.store.get('waiting.0');
    if (when === 'in a closed page') {
      talks.drop(session.open, m);
      talks.restore(stored);
    }
    if (when !== 'online') server.connect();
    assert.deepEqual(await chats(), { 'benny@x': 'hello,secret,private' });
    assert.deepEqual([server.archive, server.rejected], [[], ['Not sent: ben@x was renamed to benny@x.']]);
    const again = talks.retry(session.open, session.open.messages.at(-1));
    await chats();
    assert.deepEqual([again.to, again.state], ['benny@x', 'sent']);
  });
}

test('a failing or hanging archive does not stop messages', async () => {
  for (const page of [() => Promise.reject(new Error('failed')), () => new Promise(() => {})]) {
    const { chats, session, talks } = await setUp();
    session.archive.page = page;
    const m = talks.say(session.open, { text: 'urgent' });
    await chats();
    assert.equal(m.state, 'sent');
  }
});

test('a stored draft follows a rename that happened while the page was closed', async () => {
  const { rows, rename, chats, session } = await setUp();
  rename({ 'ben@x': 'benny@x' });
  rows.push({ sid: '9', jid: 'ben@x', inner: '<body>new here</body>' });
  const talks = new Conversations(session);
  talks.renames.restore();
  session.open = talks.get('ben@x');
  assert.equal(talks.renames.reference(session.open), '2');
  talks.resume();
  await chats();
  assert.deepEqual([talks.get('ben@x').draft, talks.get('benny@x').draft], ['', 'for Ben']);
});
