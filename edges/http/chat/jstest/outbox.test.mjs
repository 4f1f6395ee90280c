import assert from 'node:assert/strict';
import test, { mock } from 'node:test';

import { Server } from './simulated-server.mjs';

mock.timers.enable({ apis: ['setTimeout'] });
const passTime = () => mock.timers.tick(10_000);

/** A page whose message the server has refused. */
async function refuse(options) {
  const server = new Server(options);
  server.post({ author: 'ben', text: 'earlier' });
  server.bounce = () => 'cancel';
  server.say({ text: 'pump 3 stays off' });
  await server.settle(passTime);
  return server;
}

/** A new page with the browser storage and the archive of another. */
async function reload({ room, archive, session: { store } }, waiting = store.get('waiting.0') ?? []) {
  const server = Object.assign(new Server({ room }), { archive });
  server.talks.restore(...JSON.parse(JSON.stringify([waiting, store.get('refused.0') ?? []])));
  server.session.open = server.talk;
  server.connect();
  await server.settle(passTime);
  return server;
}

const states = ({ talk }) => talk.messages.map((m) => [m.text, m.state]);

for (const room of [false, true]) {
  test(`a refused message in a ${room ? 'room' : 'chat'} stays across reloads, and only the user sends it again`, async () => {
    const first = await refuse({ room }), { problem } = first.talk.messages.at(-1);
    assert.equal(first.session.store.get('waiting.0'), undefined, 'an older page would send it');
    first.post({ author: 'ben', text: 'later' }).time = Date.now() + 1000;
    const server = await reload(await reload(first)), { talks, talk } = server;
    assert.deepEqual(states(server), [['earlier', undefined], ['pump 3 stays off', 'failed'], ['later', undefined]]);
    assert.deepEqual([talk.messages[1].problem, talks.refused(talk.jid), talks.refused('other@example.test'), talks.unsent], [problem, true, false, 1]);
    assert.equal(server.archive.length, 2);

    server.composed.set(talks.retry(talk, talk.messages[1]).id, { text: 'pump 3 stays off' });
    await server.settle(passTime);
    assert.deepEqual([server.archive.length, talks.refused(talk.jid), talks.unsent], [3, false, 0]);
    assert.deepEqual(states(await reload(server)), [['earlier', undefined], ['later', undefined], ['pump 3 stays off', undefined]]);
  });
}

test('a refused message follows a history of several pages after a reload', async () => {
  const server = new Server({ skew: -1000 }); // the archive's times advance with each message, and must not pass the page's clock
  for (let n = 0; n < 200; n++) server.post({ author: 'ben', text: `earlier ${n}` }, false);
  server.bounce = () => 'cancel';
  server.say({ text: 'pump 3 stays off' });
  await server.settle(passTime);
  const { talk: { timeline: { newest } } } = await reload(server);
  assert.deepEqual([!!newest.older, newest.messages.at(-1).text], [true, 'pump 3 stays off']);
});

test('a removed message does not return', async () => {
  const server = await reload(await refuse());
  server.talks.drop(server.talk, server.talk.messages[1]);
  assert.deepEqual(states(await reload(server)), [['earlier', undefined]]);
});

test('a message that is stored as both waiting and refused is not sent', async () => {
  const first = await refuse(), [{ id, to, text }] = first.session.store.get('refused.0');
  const server = await reload(first, [{ id, to, text }]);
  assert.deepEqual([server.archive.length, states(server)[1], server.talks.waiting], [1, ['pump 3 stays off', 'failed'], []]);
});

test("a refused message that the sender's archive has is displayed once, as not sent", async () => {
  const first = await refuse();
  first.post({ author: 'me', id: first.talk.messages.at(-1).id, text: 'pump 3 stays off' }, false);
  const expected = [['earlier', undefined], ['pump 3 stays off', 'failed']];
  assert.deepEqual(states(await reload(first)), expected);

  const otherTab = Object.assign(new Server(), { archive: first.archive }); // it has loaded the history when it takes over
  otherTab.talk.history.catchUp();
  await otherTab.settle(passTime);
  otherTab.talks.restore([], first.session.store.get('refused.0'));
  assert.deepEqual(states(otherTab), expected);
});

test('a refused message returns when its room is joined again', async () => {
  const { talks, jid } = await refuse({ room: true });
  talks.all.delete(jid);
  assert.deepEqual(states({ talk: talks.get(jid, true) }), [['pump 3 stays off', 'failed']]);
});

test('a message over the size limit is stored, and a refused reaction is not', async () => {
  const server = new Server(), target = server.post({ author: 'ben', text: 'earlier' });
  server.bounce = () => 'cancel';
  server.say({ kind: 'reaction', text: '👍', target });
  server.session.stream.limit = 1000;
  server.say({ text: 'x'.repeat(1000) });
  await server.settle(passTime);
  assert.deepEqual(server.session.store.get('refused.0').map(({ problem }) => problem), ['the message is too long. Send it in parts.']);
});

test('only a retraction is sent to a room that has removed the user', async () => {
  const server = new Server({ room: true });
  const { talk, talks, session } = server;
  server.connect();
  await server.settle(() => {});

  const room = {}, sent = [];
  Object.assign(session.rooms, { joined: () => false, at: () => room });
  session.stream.send = (text) => sent.push(text);
  talks.say(talk, { retracts: 'earlier' });
  talks.say(talk, { text: 'later' });
  assert.deepEqual(sent, []);

  room.problem = 'You were removed from this room.';
  talks.outbox.flush();
  assert.deepEqual(sent.map((text) => text.includes("id='earlier'")), [true]);
});

test('the text of a refused correction returns to the draft', async () => {
  const server = new Server(), target = server.post({ author: 'me', text: 'at ten' });
  server.bounce = () => 'cancel';
  await server.settle(passTime);
  server.say({ kind: 'correction', text: 'at eleven', target });
  await server.settle(passTime);
  assert.deepEqual([server.talk.messages[0].text, server.talk.draft, server.rejected.length], ['at ten', 'at eleven', 1]);
});

for (const room of [false, true]) {
  test(`a message in a ${room ? 'room' : 'chat'} is withdrawn with its edits, unless the server may have it`, async () => {
    const server = new Server({ room }), { talks, talk } = server;
    server.post({ author: 'ben', text: 'earlier' });
    await server.settle(passTime);
    const transmitted = server.say({ text: 'transmitted' });
    server.disconnect();
    const secret = server.say({ text: 'door code 4711' });
    server.say({ kind: 'correction', text: 'door code 4712', target: secret });

    assert.deepEqual([talks.withdraw(talk, transmitted), talks.withdraw(talk, secret)], [false, true]);
    server.connect();
    await server.settle(passTime);
    assert.deepEqual([server.archive.length, talk.messages.map((m) => m.text), talks.unsent], [2, ['earlier', 'transmitted'], 0]);
  });
}
