// SEEDS=5000 runs more seeds of the property test, and FROM=17 SEEDS=1 repeats one.

import { Server } from './simulated-server.mjs';

import assert from 'node:assert/strict';
import { test } from 'node:test';

import { Rooms } from '../static/rooms.js';
import { ns, parse } from '../static/xml.js';

const timers = [];
globalThis.setTimeout = (fn) => timers.push(fn);
const passTime = () => { for (const fn of timers.splice(0)) fn(); };

/** @type {(seed: number) => (n: number) => number} */
const generator = (seed) => (n) => {
  seed = (Math.imul(seed, 1664525) + 1013904223) >>> 0;
  return Math.floor(seed / 2 ** 32 * n);
};

/** @param {Server} server */
async function loadAll(server) {
  const { history, timeline } = server.talk;
  for (let n = 0; n < 200 && (!history.current || timeline.newest.older); n++) {
    if (history.current) history.fill(timeline.newest.older); else history.catchUp();
    await server.settle(passTime);
  }
}

/** @param {Server} server */
function checkMessages(server) {
  const name = (jid) => (server.room ? jid.split('/')[1] : jid.split('@')[0]);
  const shown = server.talk.timeline.newest.messages.map((m) => (
    [m.id, m.text, !!m.gone, [...m.reactions ?? []].map(([author, [emoji]]) => [name(m.reactors.get(author)), emoji]).sort()]));
  const archived = server.replay().map((m) => [m.row.id, m.text, m.gone, [...m.reactions].sort()]);
  assert.deepEqual(shown, server.talk.timeline.newest.older ? archived.slice(archived.length - shown.length) : archived);
}

/** @param {number} seed */
async function play(seed) {
  const random = generator(Math.imul(seed, 2654435761)), pick = (all) => all[random(all.length)];
  const room = !!random(2);
  const server = new Server({ room, listed: !!random(3) || !room, pageSize: 2 + random(8), skew: pick([-3e6, 0, 3e6]) });
  const { talk, talks, session, archive } = server;
  let texts = 0;
  const invent = (author) => {
    const kind = pick(['message', 'message', 'message', 'message', 'correction', 'retraction', 'reaction', 'reaction']);
    const target = pick(archive.slice(-30).filter((r) => (kind === 'correction'
      ? r.author === author && (r.kind === 'message' || (r.kind === kind && !r.target.target)) : r.kind === 'message')));
    const text = `text ${++texts}${random(8) ? '' : ' @me'}`;
    return kind === 'message' || !target ? { author, text } : { author, kind, target, text: kind === 'reaction' ? pick(['👍', '🦒', '👩🏽‍🚒']) : text };
  };
  const post = () => {
    const what = invent(random(12) ? pick(server.room ? ['ben', 'eve'] : ['ben']) : 'me');
    server.post(server.room && what.kind === 'retraction' && random(2) ? { ...what, kind: 'moderation', author: pick(['', 'eve']) } : what);
  };
  const transfer = () => { for (let n = random(6); n > 0; n--) pick([server.up, server.results, server.down, server.down]).shift()?.(); };
  const reconnect = () => (random(3) && talks.sync.loaded ? server.resume() : server.connect());
  const actions = [
    post, post, post, transfer, transfer, transfer, transfer, transfer, transfer, transfer, passTime,
    () => random(2) || server.say(invent('me')),
    () => archive.length && talk.timeline.position(archive.at(-1).sid) !== undefined && server.deliver(archive.at(-1)),
    () => archive.length && !random(3) && server.mark(archive.at(-1).sid),
    () => archive.length && !random(3) && talk.history.locate(pick(archive.filter((r) => r.kind === 'message')).sid),
    () => { const cursor = pick(talk.timeline.sections)[pick(['older', 'newer'])]; if (cursor) talk.history.fill(cursor); },
    () => { session.open = random(3) ? null : talk; talks.count(talk); },
    () => { if (talk.firstUnread) talks.look(talk, random(3) ? talk.firstUnread : undefined); else talk.loadFirstUnread().catch(() => {}); },
    () => session.stream.online || reconnect(),
    () => { if (!random(2)) { server.disconnect(); for (let n = pick([0, 2, 30]); n > 0; n--) post(); } },
  ];
  server.bounce = () => !random(5) && 'wait';
  server.connect();
  for (let round = 0; round < 3; round++) {
    for (let step = 0; step < 50; step++) {
      pick(actions)();
      if (talk.arriving && step % 2) talk.arriving.shown = talk.arriving.last; // as a render does
      await new Promise(setImmediate);
    }
    if (!session.stream.online) reconnect();
    await server.settle(passTime);
    assert.deepEqual({ unread: talk.unread, mentioned: talk.mentioned }, server.counts());
    if (talk.history.current) checkMessages(server);

    server.disconnect();
    for (let n = random(3); n > 0; n--) post();
    server.resume();
    await server.settle(passTime);
    talk.count();
    assert.deepEqual({ unread: talk.unread, mentioned: talk.mentioned }, server.counts());
  }
  await loadAll(server);
  assert.equal(talk.timeline.sections.length, 1);
  assert(talk.timeline.ranges.complete);
  checkMessages(server);
  assert.deepEqual(talks.waiting, []);
  for (const id of server.composed.keys()) assert(archive.some((r) => r.id === id), 'everything that the user wrote is archived');
}

test('messages and counts match the archive after live messages, pages, disconnections and resends', async () => {
  const from = Number(process.env.FROM ?? 1);
  for (let seed = from; seed < from + Number(process.env.SEEDS ?? 60); seed++) {
    await play(seed).catch((cause) => { throw new Error(`seed ${seed}: ${cause.message}`, { cause }); });
  }
});

for (const [what, meanwhile, lists, unread, preview] of [
  ['nothing', () => {}, 0, 2, 'live'],
  ['a message that the server repeats', (server) => server.post({ author: 'ben', text: 'repeated' }), 0, 3, 'repeated'],
  ['a lost carbon copy', (server) => server.post({ author: 'me', text: 'reply' }), 1, 0, 'reply'],
  ['a lost read marker', (server) => server.mark(server.archive[1].sid), 1, 0, 'live'],
]) {
  test(`after ${what}, a resumption ${lists ? 'reads' : 'keeps'} the conversation list`, async () => {
    const server = new Server(), { talk } = server;
    server.post({ author: 'ben', text: 'listed' }, false);
    server.connect();
    await server.settle(passTime);
    server.post({ author: 'ben', text: 'live' });
    await server.settle(passTime);

    server.disconnect();
    meanwhile(server);
    server.resume();
    await server.settle(passTime);

    assert.deepEqual([server.lists - 1, talk.unread, talk.latest.text], [lists, unread, preview]);
  });
}

test('a retracted message does not return as the preview after a resumption', async () => {
  const server = new Server(), target = server.post({ author: 'me', text: 'secret' }, false);
  server.connect();
  await loadAll(server);
  server.post({ author: 'me', kind: 'retraction', target });
  await server.settle(passTime);

  server.disconnect();
  server.resume();
  await server.settle(passTime);

  assert(server.talk.latest.gone);
});

test('a room whose replay is cut short is counted in full', async () => {
  const server = new Server({ room: true, pageSize: 250 });
  server.post({ author: 'ben', text: 'first' }, false);
  server.connect();
  await loadAll(server);

  server.disconnect();
  for (let n = 0; n < 260; n++) server.post({ author: 'ben', text: 'repeated' });
  server.post({ author: 'ben', text: '@me' }, false);
  server.resume();
  await server.settle(passTime);

  assert.deepEqual([server.talk.unread, server.talk.mentioned], [262, true]);
});

for (const missed of [0, 1]) {
  test(`a read room with ${missed} mentions between the list and the join is counted, and loaded only if necessary`, async () => {
    const server = new Server({ room: true }), { talks, talk, session } = server;
    server.marker = server.post({ author: 'ben', text: 'read' }, false).sid;
    server.connect();
    await server.settle(passTime);

    if (missed) server.post({ author: 'ben', text: '@me before the join' }, false);
    talks.joined(talk, true);
    await server.settle(passTime);
    server.post({ author: 'ben', text: '@me after the join' });
    await server.settle(passTime);
    assert.deepEqual([talk.unread, talk.mentions, talk.history.current], [1 + missed, 1 + missed, !!missed]);

    session.open = talk;
    talks.count(talk);
    await server.settle(passTime);
    talks.look(talk);
    assert.deepEqual([talk.unread, talk.messages.length], [0, 2 + missed]);
  });
}

test('a conversation is not marked as read before it has caught up', async () => {
  const server = new Server(), { talk, talks, session } = server;
  server.post({ author: 'ben', text: 'missed' }, false);
  session.open = talk;
  talks.take(server.post({ author: 'ben', text: 'live' }, false).el);
  talks.look(talk);
  assert.equal(talk.seen, '');
  await server.settle(passTime);
  assert.deepEqual(talk.messages.map((m) => m.text), ['missed', 'live']);
  talks.look(talk);
  await server.settle(passTime);
  assert.equal(server.marker, server.archive[1].sid);
});

test('catch-up continues when the archive has lost the last loaded message', async () => {
  const server = new Server();
  server.post({ author: 'ben', text: 'expired' });
  await loadAll(server);
  server.disconnect();
  server.post({ author: 'ben', text: 'new' }).time++;
  server.archive.shift();
  server.connect();
  await loadAll(server);
  assert.deepEqual(server.talk.messages.map((m) => m.text), ['expired', 'new']);
});

test('a jump does not show loaded text that was corrected in a gap', async () => {
  const server = new Server(), { talk } = server;
  const row = server.post({ author: 'ben', text: 'secret' });
  await loadAll(server);
  server.disconnect();
  for (let n = 0; n < 60; n++) server.post({ author: 'ben', text: 'other', ...(n === 30 && { kind: 'correction', target: row }) });
  row.el = server.stanza('ben', row.id, '<body>other</body>'); // the server returns the current text
  server.connect();
  talk.history.catchUp();
  await server.settle(passTime);
  const found = talk.history.locate(row.sid);
  await server.settle(passTime);
  assert.deepEqual([(await found).text, talk.timeline.sections.length], ['other', 2]);
});

test('a rejected retraction is undone and reported, and a rejected message can be sent again', async () => {
  const server = new Server(), { talk, talks } = server;
  const target = server.post({ author: 'me', text: 'secret' });
  await loadAll(server);
  server.bounce = () => 'cancel';
  server.say({ kind: 'retraction', target });
  const failed = server.say({ text: 'hello' });
  await server.settle(passTime);
  assert.deepEqual([talk.messages[0].text, server.rejected.length, failed.state], ['secret', 1, 'failed']);
  talks.retry(talk, failed);
  assert.deepEqual(talk.messages.map((m) => [m.text, m.state]), [['secret', undefined], ['hello', 'waiting']]);
});

test('the outbox that a closed page stored is sent', async () => {
  const server = new Server();
  server.talks.restore([{ id: 'a', to: server.jid, text: `<message type='chat' to='${server.jid}' id='a'><body>hello</body></message>` }]);
  await server.settle(passTime);
  assert.deepEqual([server.archive[0].id, server.talk.messages[0].state, server.session.store.get('waiting.0')], ['a', 'sent', undefined]);
});

test('encrypted messages and calls leave an unread notice, even if they are not archived; a key exchange does not', async () => {
  const server = new Server(), omemo = (inner) => `<encrypted xmlns='urn:xmpp:omemo:2'><header/>${inner}</encrypted>`;
  const contents = [omemo('<payload>AA==</payload>'), omemo(''), "<propose xmlns='urn:xmpp:jingle-message:0' id='c'/>"];
  contents.forEach((inner, n) => server.talks.take(server.stanza('ben', `m${n}`, inner)));
  server.connect();
  await loadAll(server);
  assert.deepEqual(server.talk.messages.map((m) => m.notice), ['encrypted', 'call']);
  assert.equal(server.talk.unread, 2);
});

for (const listed of [true, false]) {
  const where = listed ? 'a local room' : 'a peer room';

  test(`a queued message leaves ${where} unread, unlike a reply from a client without markers`, async () => {
    const server = new Server({ room: true, listed });
    server.disconnect();
    server.say({ text: 'queued' });
    server.post({ author: 'ben', text: 'meanwhile' });
    server.connect();
    await server.settle(passTime);
    assert.deepEqual([server.archive.length, server.talk.unread], [2, 1]);
    server.post({ author: 'me', text: 'reply' });
    await server.settle(passTime);
    assert.equal(server.talk.unread, 0);
  });

  for (const [marker, read] of [['a', 7], ['no', 0], ['an expired', 0]]) {
    test(`${where} with ${marker} read marker is read from its first unread message on`, async () => {
      const server = new Server({ room: true, listed }), { talks, talk } = server;
      for (let n = 0; n < 40; n++) server.post({ author: 'ben', text: n === 20 ? '@me' : `text ${n}` }, false);
      server.marker = { a: server.archive[6].sid, no: '' }[marker] ?? 'expired';
      server.session.open = talk;
      server.connect();
      await server.settle(passTime);
      server.post({ author: 'ben', text: 'later' });

      for (let n = read; n < 25; n++) {
        const first = talk.loadFirstUnread();
        await server.settle(passTime);
        assert.deepEqual([(await first).sid, talk.unread, talk.mentioned], [server.archive[n].sid, 41 - n, n <= 20]);
        talks.look(talk, await first);
      }
      await server.settle(passTime);
      assert.deepEqual([server.marker, talk.timeline.sections.length], [server.archive[24].sid, listed ? 2 : 1]);
      assert(server.lists <= 2, 'reading does not repeat the conversation list');

      talks.markRead(talk);
      await server.settle(passTime);
      assert.deepEqual([talk.unread, server.counts().unread], [0, 0]);
    });
  }

  test(`the messages of ${where} are unread for a member whom the server has bookmarked`, async () => {
    const server = new Server({ room: true, listed }), { talks, talk } = server;
    Object.assign(talk, { tracked: true, added: true });
    for (let n = 0; n < 30; n++) server.post({ author: 'ben', text: n === 22 ? '@me look' : 'other' }, false);
    server.connect();
    await server.settle(passTime);
    assert.deepEqual([talks.recent(), talk.unread, talk.mentioned], [[talk], 30, true]);
  });
}

test('reading does not move back a marker that another device has put into a gap', async () => {
  const server = new Server({ room: true }), { talks, talk } = server;
  for (let n = 0; n < 40; n++) server.post({ author: 'ben', text: `text ${n}` }, false);
  server.connect();
  await server.settle(passTime);
  const first = talk.loadFirstUnread();
  await server.settle(passTime);

  server.mark(server.archive[20].sid);
  await server.settle(passTime);
  talks.look(talk, await first);
  await server.settle(passTime);
  assert.deepEqual([server.marker, talk.unread], [server.archive[20].sid, 19]);
});

test('no displayed marker covers an encrypted message until another client has reported it', async () => {
  const server = new Server(), { talks, talk, session } = server, reported = [];
  await loadAll(server);
  session.settings.receipts = true;
  session.stream.send = (stanza) => reported.push(parse(String(stanza)).firstElementChild.getAttribute('id'));
  const receive = (id, inner = '') => (
    talks.take(server.stanza('ben', id, `<body>text</body>${inner}<markable xmlns='${ns.markers}'/><stanza-id xmlns='${ns.sid}' by='${session.me}' id='s-${id}'/>`)));
  const read = () => {
    talks.look(talk);
    talks.markers.flush();
    talks.marked(talk.jid, talk.seen);
    return [talk.unread, ...reported.splice(0)];
  };

  receive('before');
  receive('secret', "<encrypted xmlns='urn:xmpp:omemo:2'><payload>AA==</payload></encrypted>");
  assert.deepEqual(read(), [0, 'before']);
  receive('after');
  assert.deepEqual(read(), [0]);

  talks.take(server.stanza('me', 'marker', `<displayed xmlns='${ns.markers}' id='secret'/>`), { carbon: true });
  receive('later');
  assert.deepEqual(read(), [0, 'later']);
});

test('a room is unreachable after a temporary error or without an answer', () => {
  const { session, talks, jid } = new Server({ room: true });
  const error = parse(`<presence xmlns='${ns.client}' type='error' from='${jid}/me'><error type='wait'/></presence>`);
  for (const fail of [passTime, (rooms) => rooms.presence(error)]) {
    const rooms = new Rooms({ ...session, talks });
    rooms.enter(jid);
    assert(!rooms.unreachable(jid));
    fail(rooms);
    assert(rooms.unreachable(jid));
  }
});
