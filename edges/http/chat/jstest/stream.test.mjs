import assert from 'node:assert/strict';
import test from 'node:test';
import { setImmediate as settle } from 'node:timers/promises';

import './browser.mjs';
import { Stream } from '../static/stream.js';

const features = "<features><authentication xmlns='urn:xmpp:sasl:2'><mechanism>PLAIN</mechanism></authentication></features>";
const success = "<success xmlns='urn:xmpp:sasl:2'><bound xmlns='urn:xmpp:bind:0'/></success>";

/** A connection to a server that accepts every login. */
globalThis.WebSocket = class {
  constructor() { queueMicrotask(() => this.onopen()); }
  close() {}
  receive(...elements) { for (const data of elements) this.onmessage({ data }); }
  send(text) {
    if (text.startsWith('<open')) this.receive('<open/>', features);
    if (text.startsWith('<authenticate')) this.receive(success, '<features/>');
  }
};

for (const [text, want] of [
  ['the session missed roster changes that cannot be resent; log in again', ['online', 'offline', 'online']],
  ['the session was ended by an administrator', ['online', 'ended']],
]) {
  test(`a reset because ${text}`, async (t) => {
    const events = [];
    const on = Object.fromEntries(['online', 'offline', 'ended'].map((name) => [name, () => events.push(name)]));
    const stream = new Stream({ local: 'me', domain: 'example.test', password: 'secret', agent: 'a', tag: 't', token: () => '' }, ['wss://example.test'], on);
    t.after(() => stream.stop());
    await stream.start();

    const { socket } = stream, errors = "xmlns='urn:ietf:params:xml:ns:xmpp-streams'";
    socket.receive(`<error xmlns='http://etherx.jabber.org/streams'><reset ${errors}/><text ${errors}>${text}</text></error>`);
    await settle();
    socket.onclose();
    await settle();

    assert.deepEqual(events, want);
  });
}

/** A stream that is logged in, on a virtual clock. */
async function online(t) {
  t.mock.timers.enable({ apis: ['setTimeout', 'setInterval', 'Date'], now: 1e12 });
  const stream = new Stream({ local: 'me', domain: 'example.test', password: 'secret', token: () => '' }, ['wss://example.test'], { online() {} });
  await stream.start();
  return stream;
}

for (const [name, write] of [['message', (stream) => stream.send('<message/>', 'id')], ['request', (stream) => stream.set('').catch(() => {})]]) {
  test(`an unanswered ${name} is reported within five seconds, until the server answers`, async (t) => {
    const stream = await online(t);
    write(stream);
    for (let ms = 0; ms < 4500; ms += 500) t.mock.timers.tick(500);
    assert(stream.stalled);
    await assert.rejects(stream.deliver(() => [], 'example.test'), /Not connected/);

    stream.socket.receive("<a xmlns='urn:xmpp:sm:3' h='0'/>");
    await settle();
    assert(!stream.stalled);
  });
}

test('a stanza without a result fails if it is refused before the ping that follows it is answered', async (t) => {
  const stream = await online(t);
  let sent;
  const delivery = stream.deliver((id) => [`<message id='${sent = id}'/>`], 'room@conference.example.test');

  const [ping] = stream.requests.keys();
  stream.socket.receive(`<message type='error' id='${sent}'><error><forbidden xmlns='urn:ietf:params:xml:ns:xmpp-stanzas'/></error></message>`, `<iq type='result' id='${ping}'/>`);
  await assert.rejects(delivery, { condition: 'forbidden' });
});
