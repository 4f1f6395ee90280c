import './browser.mjs';

import assert from 'node:assert/strict';
import { test } from 'node:test';

import { iceServers } from '../static/ice-servers.js';
import { answerTo, fromSDP, isBundled, readContents, toSDP, writeBundle, writeContent, writeTransport } from '../static/jingle-sdp.js';
import { unacceptable } from '../static/jingle-session.js';
import { ns, parse, xml } from '../static/xml.js';
import { jingleViolations } from './jingle-rules.mjs';

const transport = { ufrag: 'a+/b', pwd: 'p'.repeat(24), fingerprint: `sha-256 ${Array(32).fill('0F').join(':')}`, setup: 'actpass' };
const common = { creator: 'initiator', senders: 'both', transport, candidates: [] };
const contents = [
  { ...common, name: 'voice', media: 'audio', formats: ['111', '126', '0'],
    attributes: ['rtpmap:111 opus/48000/2', 'fmtp:111 minptime=10;useinbandfec=1', 'rtpmap:126 telephone-event/8000'] },
  { ...common, name: '1', media: 'video', formats: ['96'],
    attributes: ['rtpmap:96 VP8/90000', 'rtcp-fb:96 nack', 'rtcp-fb:96 nack pli', 'extmap:3 urn:3gpp:video-orientation', 'ssrc-group:FID 1 12',
      'ssrc:1 cname:c', 'ssrc:1 msid:s t', 'ssrc:12 cname:c', 'ssrc:12 msid:s t'] },
];
const candidates = ['candidate:7 1 udp 99 2001:db8::1 5000 typ host', 'candidate:8 1 udp 9 192.0.2.1 6000 typ relay raddr 0.0.0.0 rport 0'];

/** @type {(...body: unknown[]) => Element} */
const jingle = (...body) => parse(String(xml`<jingle xmlns='${ns.jingle}'>${body}</jingle>`));

test('contents and candidates survive SDP and Jingle', () => {
  const el = jingle(fromSDP(toSDP(contents, true, 1)).map(writeContent), writeBundle(contents));
  assert.deepEqual([readContents(el), isBundled(el)], [contents, true]);
  assert.deepEqual(readContents(jingle(writeTransport(contents[0], candidates)))[0].candidates, candidates);
});

test('a nameless parameter is read, but never written', () => {
  const attributes = ['rtpmap:111 opus/48000/2', 'rtpmap:63 red/48000/2', 'fmtp:63 111/111', 'rtpmap:126 telephone-event/8000', 'fmtp:126 0-15'];
  const offer = writeContent({ ...contents[0], formats: ['111', '63', '126'], attributes });
  const iq = (content) => parse(`<iq><jingle xmlns='${ns.jingle}' action='session-initiate' sid='s' initiator='a@b/c'>${content}</jingle></iq>`);
  assert.deepEqual(jingleViolations(iq(offer)), []);
  assert.deepEqual(readContents(jingle(offer))[0].attributes, ['rtpmap:111 opus/48000/2', 'rtpmap:126 telephone-event/8000']);

  const released = iq(String(offer).replace("clockrate='8000'>", "$&<parameter value='0-15'/>"));
  assert.deepEqual(jingleViolations(released), ['<parameter>: name is null']);
  assert.equal(readContents(released.firstChild)[0].attributes.at(-1), 'fmtp:126 0-15');
});

test('an answer has only the codecs and header extensions of the current offer, and a DTLS role', () => {
  const vp8 = ['rtpmap:96 VP8/90000', 'rtpmap:97 rtx/90000', 'fmtp:97 apt=96', 'extmap:3 urn:a'];
  const offer = fromSDP(toSDP([{ ...contents[1], formats: ['96', '97'], attributes: [...vp8, 'extmap:4 urn:b', 'extmap:6/recvonly urn:d'] }], true, 1));
  const peer = { ...contents[1], formats: ['96', '97', '45', '46'],
    attributes: [...vp8, 'rtpmap:45 AV1/90000', 'rtcp-fb:45 nack', 'rtpmap:46 rtx/90000', 'fmtp:46 apt=45', 'extmap:5 urn:b', 'extmap:6 urn:d', 'ssrc:1 cname:c'] };
  assert.deepEqual(answerTo(offer, [contents[0], peer]),
    [{ ...peer, formats: ['96', '97'], attributes: [...vp8, 'ssrc:1 cname:c'], transport: { ...transport, setup: 'active' } }]);
});

test('a session without DTLS, ICE or RTP is refused', () => {
  const reasons = { 'rtcp-mux': '', fingerprint: 'security-error', transport: 'unsupported-transports', description: 'unsupported-applications' };
  for (const [name, reason] of Object.entries(reasons)) {
    const el = jingle(contents.map(writeContent));
    el.querySelector(name).remove();
    assert.equal(unacceptable(readContents(el)), reason);
  }
});

test('no remote value adds a line to the SDP or a field to a candidate', () => {
  let seed = 49;
  const pick = (list) => list[(seed = seed * 48271 % 2147483647) % list.length];
  const pieces = ['\r\na=injected', '\na=injected', '\r', '\n', '\u2028', '\u0085', '\0', '\t', ' x', ';', '', '9'.repeat(2000)];
  const el = jingle(contents.map(writeContent), writeTransport(contents[0], candidates));
  const nodes = [...el.querySelectorAll('*')].flatMap((e) => [...e.attributes, ...e.localName === 'fingerprint' ? [e.firstChild] : []]);
  for (let round = 0; round < 1000; round++) {
    const saved = [nodes[round % nodes.length], pick(nodes), pick(nodes)].map((node) => [node, node.nodeValue]);
    for (const [node, value] of saved) node.nodeValue = pick([value, value, '']) + pick(pieces) + pick(['', value]);
    const read = readContents(el), sdp = toSDP(read, true, 1).split('\r\n');
    for (const line of sdp.slice(0, -1)) assert.match(line, /^[vostmca]=(?!injected)[ -~]{1,1000}$/);
    for (const line of read.flatMap((c) => c.candidates)) assert.match(line, /^candidate:[!-~]+ 1 udp \d+ [!-~]+ \d+ typ \w+( raddr [!-~]+ rport \d+)?$/);
    for (const [node, value] of saved) node.nodeValue = value;
  }
});

test('unusable STUN and TURN entries are skipped', async () => {
  const answer = parse(`<iq><services><service type='stun' host='2001:db8::1' port='3478'/><service type='turn' host='a.test'/>
    <service type='stun' host='a b'/><service type='turns' host='a.test' port='443' transport='tcp' username='u' password='p'/></services></iq>`);
  assert.deepEqual(await iceServers({ stream: { request: async () => answer } }),
    [{ urls: 'stun:[2001:db8::1]:3478' }, { urls: 'turns:a.test:443?transport=tcp', username: 'u', credential: 'p' }]);
});
