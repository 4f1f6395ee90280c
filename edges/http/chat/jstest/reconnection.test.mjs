import assert from 'node:assert/strict';
import { readFileSync } from 'node:fs';
import test from 'node:test';

import './browser.mjs';
import { busyPauses, connectTime, headStart, queuedTime } from '../static/dialer.ts';
import { Stream, hiddenDelay, maxPatience, pauses } from '../static/stream.js';

const features = "<features><authentication xmlns='urn:xmpp:sasl:2'><mechanism>PLAIN</mechanism></authentication></features>";
const success = "<success xmlns='urn:xmpp:sasl:2'><bound xmlns='urn:xmpp:bind:0'/></success>";

/** @typedef {(socket: {onopen?: () => void, onclose?: () => void}) => void} Behavior what a node does with a connection */

/** @type {(seconds: number) => Behavior} */
const opens = (seconds) => (socket) => setTimeout(() => socket.onopen?.(), seconds * 1000);
/** @type {(seconds: number) => Behavior} */
const closes = (seconds) => (socket) => setTimeout(() => socket.onclose?.(), seconds * 1000);
const up = opens(0), dead = closes(0), silent = () => {};

/**
 * Starts a login on a virtual clock.
 * @param {import('node:test').TestContext} t
 * @param {Record<string, Behavior>} nodes
 */
function logIn(t, nodes, hidden = false) {
  t.mock.timers.enable({ apis: ['setTimeout', 'setInterval', 'Date'], now: 1e12 });
  t.mock.method(Math, 'random', () => 0.5);
  const sockets = [];
  globalThis.WebSocket = class {
    static OPEN = 1;
    readyState = 1;
    /** Seconds until the node answers a keepalive. */
    delay = 0;

    constructor(url) {
      this.url = url;
      sockets.push(this);
      nodes[url](this);
    }
    close() { this.closed = true; }
    send(text) {
      if (text.startsWith('<r ')) setTimeout(() => this.onmessage({ data: "<a xmlns='urn:xmpp:sm:3' h='0'/>" }), this.delay * 1000);
      else for (const data of text.startsWith('<open') ? ['<open/>', features] : [success, '<features/>']) this.onmessage({ data });
    }
  };

  const on = { online() {}, offline() {}, retry() {}, canWait: () => hidden };
  const stream = new Stream({ local: 'me', domain: 'example.test', password: 'secret', token: () => '' }, Object.keys(nodes), on);
  const refusal = stream.start().catch((error) => error.condition);

  /** Returns the whole seconds until the stream is online or has ended, and the nodes that it is then connected to. */
  const outcome = async () => {
    let ms = 0;
    for (; !stream.online && stream.state !== 'ended' && ms < 60_000; ms += 50) {
      t.mock.timers.tick(50);
      await new Promise(setImmediate);
    }
    return [Math.floor(ms / 1000), ...sockets.filter((s) => !s.closed).map((s) => s.url)];
  };

  const pass = async (seconds) => {
    for (let ms = 0; ms < seconds * 1000; ms += 250) {
      t.mock.timers.tick(250);
      await new Promise(setImmediate);
    }
  };
  return { stream, sockets, refusal, outcome, pass };
}

for (const [name, nodes, want] of [
  ['passes over a dead node at once', { a: dead, b: up, c: up }, [0, 'b']],
  ['passes over a silent node', { a: silent, b: up, c: up }, [4, 'b']],
  ['keeps its place in a queue', { a: dead, b: opens(14), c: opens(14) }, [14, 'b']],
  ['takes the shorter queue', { a: dead, b: closes(15), c: opens(6) }, [10, 'c']],
]) {
  test(`a login ${name}`, async (t) => assert.deepEqual(await logIn(t, nodes).outcome(), want));

  test(`a reconnection ${name}`, async (t) => {
    const now = { a: up, b: up, c: up }, { stream, sockets, outcome } = logIn(t, now);
    await outcome();

    Object.assign(now, nodes);
    stream.socket.onclose();

    assert.deepEqual(await outcome(), want);
    assert.deepEqual([stream.node, sockets.filter((s) => s.url === 'b').length], [want[1], 1]);
  });
}

test("musterbench's model has the page's timeouts", () => {
  const { connection } = JSON.parse(readFileSync(new URL('../../../../cmd/musterbench/webchat/page.json', import.meta.url), 'utf8'));
  assert.deepEqual(connection, { headStart, connectTime, loginTime: connectTime, hiddenDelay, pauses, queuedTime, busyPauses, maxPatience });
});

test('a login fails when no node answers', async (t) => {
  const { outcome, refusal } = logIn(t, { a: silent, b: dead });
  assert.deepEqual([await outcome(), await refusal], [[20], 'unreachable']);
});

test('a silent node does not delay further attempts at the others', async (t) => {
  const nodes = { a: up, b: dead }, { stream, outcome } = logIn(t, nodes);
  await outcome();

  nodes.a = silent;
  setTimeout(() => { nodes.b = up; }, 5000);
  stream.socket.onclose();

  assert.deepEqual(await outcome(), [5, 'b']);
});

test('a hidden tab lets others reconnect first, until it is shown', async (t) => {
  const { stream, outcome } = logIn(t, { a: up }, true);
  await outcome();

  stream.socket.onclose();
  assert.deepEqual(await outcome(), [5, 'a']);

  stream.socket.onclose();
  stream.hurry();
  assert.deepEqual(await outcome(), [0, 'a']);
});

test('an overloaded cluster keeps its client, which learns to wait', async (t) => {
  const nodes = { a: up, b: closes(15) }, { stream, sockets, outcome, pass } = logIn(t, nodes);
  await outcome();

  nodes.a = closes(15);
  stream.socket.delay = 20;
  await pass(45);
  assert.equal(stream.online, false);

  await pass(600);
  assert.deepEqual([stream.online, sockets.map((s) => !s.closed)], [true, [true, false, false]]);
});

test('a silent connection is replaced, and then ignored', async (t) => {
  const nodes = { a: up, b: up }, { stream, sockets, outcome, pass } = logIn(t, nodes);
  await outcome();

  nodes.a = silent;
  stream.socket.delay = 1000;
  await pass(45);
  sockets[0].onmessage({ data: '<message/>' });
  await pass(1);

  assert.deepEqual([await outcome(), stream.handled], [[0, 'b'], 0]);
});

for (const [data, want] of [['<message/>', ['online', 'message']], ['<error><not-authorized/></error>', ['ended', 'not-authorized']]]) {
  test(`${data} on a silent connection takes effect`, async (t) => {
    const nodes = { a: up }, { stream, sockets, outcome, pass } = logIn(t, nodes), seen = [];
    Object.assign(stream.on, { stanza: (el) => seen.push(el.localName), ended: (why) => seen.push(why.condition) });
    await outcome();

    nodes.a = silent;
    stream.socket.delay = 1000;
    await pass(45);
    sockets[0].onmessage({ data });
    await pass(10);

    assert.deepEqual([stream.state, ...seen], want);
  });
}

test('a node that turns the client away is tried less and less often, unless the user asks', async (t) => {
  const nodes = { a: up }, { stream, sockets, outcome, pass } = logIn(t, nodes);
  await outcome();

  nodes.a = closes(15);
  stream.socket.onclose();
  await pass(195);
  assert.equal(sockets.length - 1, 5);

  nodes.a = up;
  stream.hurry();
  assert.deepEqual(await outcome(), [0, 'a']);
});

test('a client waits at one busy node at a time, and at each in turn', async (t) => {
  const nodes = { a: up, b: closes(15) }, { stream, sockets, outcome, pass } = logIn(t, nodes);
  await outcome();

  nodes.a = closes(15);
  stream.socket.onclose();
  await pass(195);
  assert.equal(sockets.slice(1).map((s) => s.url).join(''), 'ababab');

  Object.assign(nodes, { a: silent, b: up });
  assert.equal((await outcome())[1], 'b');
});

for (const [name, other, want] of [['answers again', silent, [true]], ['is replaced', up, ['disconnected', false]]]) {
  test(`the session learns whether it may have missed something when a silent connection ${name}`, async (t) => {
    const nodes = { a: up, b: other }, { stream, outcome, pass } = logIn(t, nodes), seen = [];
    await outcome();
    Object.assign(stream.on, { online: (_fresh, _moved, same) => seen.push(same), disconnected: () => seen.push('disconnected') });

    nodes.a = silent;
    stream.socket.delay = 20;
    await pass(60);
    assert.deepEqual(seen, want);
  });
}
