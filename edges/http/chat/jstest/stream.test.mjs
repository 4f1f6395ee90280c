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
