import './browser.mjs';

import assert from 'node:assert/strict';
import { afterEach, beforeEach, mock, test } from 'node:test';

import { toSDP, writeContent, writeTransport } from '../static/jingle-sdp.js';
import { JingleSession } from '../static/jingle-session.js';
import { ns, parse, xml } from '../static/xml.js';

const firefox = 'mozilla...THIS_IS_SDPARTA-99.0', chromium = '-'; // the user names in their SDP origins
const fingerprint = `sha-256 ${Array(32).fill('0F').join(':')}`;

/** @type {() => Promise<void>} */
const settle = () => new Promise((resolve) => { setImmediate(resolve); });

/** @type {(port: number) => string} */
const candidateAt = (port) => `candidate:0 1 udp 2122187007 192.0.2.1 ${port} typ host`;

/** @type {(ufrag: string) => import('../static/jingle-sdp.js').Content} */
const audio = (ufrag) => ({
  name: '0', creator: 'initiator', senders: 'both', media: 'audio', formats: ['0'], attributes: [], candidates: [],
  transport: { ufrag, pwd: 'p'.repeat(24), fingerprint, setup: 'actpass' },
});

/** @type {(action: string, content: unknown) => Element} */
const jingle = (action, content) => parse(String(xml`<jingle xmlns='${ns.jingle}' action='${action}'>${content}</jingle>`));

/**
 * Answers a call and restarts ICE, until the peer has sent one new candidate and has yet to acknowledge two.
 * @param {string} origin
 * @param {string[]} restarters
 * @returns {Promise<{events: string[], acknowledgments: (() => void)[]}>} events are what happened to the peer's candidate
 */
async function restart(origin, restarters) {
  const events = [], acknowledgments = [];
  let generation = 0;
  const pc = {
    getReceivers: () => [],
    getTransceivers: () => [],
    createOffer: async () => ({}),
    setRemoteDescription: async () => {},
    setLocalDescription: async () => { pc.localDescription = { sdp: toSDP([audio(`own${generation++}`)], false, 1).replace('o=-', `o=${origin}`) }; },
    addIceCandidate: async () => { events.push('added'); },
  };
  globalThis.RTCPeerConnection = new Proxy(class {}, { construct: () => pc });
  globalThis.MediaStream = class {};

  const channel = { stream: { online: true }, send: () => new Promise((resolve) => { acknowledgments.push(resolve); }) };
  const session = new JingleSession(channel, 'responder', { servers: async () => undefined, changed: () => {}, ended: assert.fail }, false);
  session.accept(jingle('session-initiate', writeContent(audio('old'))));
  await settle();

  if (restarters.includes('itself')) {
    pc.connectionState = 'disconnected';
    pc.onconnectionstatechange();
    mock.timers.runAll();
  }
  if (restarters.includes('the peer')) session.receive(jingle('transport-info', writeTransport(audio('new'), [])), assert.ifError);
  await settle();
  for (const acknowledge of acknowledgments.splice(0)) acknowledge();

  for (const port of [5000, 5001]) pc.onicecandidate({ candidate: { candidate: candidateAt(port), sdpMid: '0' } });
  session.receive(jingle('transport-info', writeTransport(audio('new'), [candidateAt(6000)])), (error) => events.push(error ?? 'acknowledged'));
  await settle();

  return { events, acknowledgments };
}

beforeEach(() => mock.timers.enable({ apis: ['setTimeout'] }));
afterEach(() => mock.timers.reset());

for (const restarters of [['itself'], ['the peer'], ['itself', 'the peer']]) {
  const when = `in an ICE restart by ${restarters.join(' and ')}`;

  test(`Chromium adds a candidate at once, and then acknowledges it, ${when}`, async () => {
    const { events } = await restart(chromium, restarters);
    assert.deepEqual(events, ['added', 'acknowledged']);
  });

  test(`Firefox adds no candidate until all its own are acknowledged, ${when}`, async () => {
    const { events, acknowledgments: [first, second] } = await restart(firefox, restarters);
    first();
    await settle();
    assert.deepEqual(events, ['acknowledged']);

    second();
    await settle();
    assert.deepEqual(events, ['acknowledged', 'added']);
  });
}
