import { loadPage, offlineSession, rendered, show } from './render.mjs';

import assert from 'node:assert/strict';
import { afterEach, test } from 'node:test';

import { dialable, isPhone } from '../static/phone-numbers.ts';
import { offerCall } from '../static/views/call-number.tsx';
import { DialPadButton } from '../static/views/dial-pad.tsx';
import { ns, parse } from '../static/xml.js';
import { jingleViolations } from './jingle-rules.mjs';

const me = 'me@example.test', gateway = 'softphone.example.test', number = `2001@${gateway}`, line = `${number}/r`;
const offer = { allowed: ['1'], 'emergency-numbers': ['112', '0112'], 'emergency-routed': ['0'], 'voicemail-pilot': ['5000'], 'voicemail-waiting': ['1'], 'voicemail-new': ['2'] };
const failure = (code) => `<failure xmlns='${ns.softphone}' code='${code}'/>`;
const reason = (condition, more = '') => `<reason xmlns='${ns.jingle}'><${condition}/>${more}</reason>`;
const signal = (from, action, id, inner = '', extra = '') => parse(`<message xmlns='${ns.client}' type='chat' from='${from}' to='${from === me ? number : me}'>
  <${action} xmlns='${ns.calls}' id='${id}'>${action === 'propose' ? `<description xmlns='${ns.rtp}' media='audio'/>` : inner}</${action}>${extra}</message>`);

let current;
afterEach(() => current?.calls.live.forEach((call) => call.close()));

/** A session whose server lists the gateway with these fields, or does not list it. The media never connects. */
async function page(fields) {
  const s = current = offlineSession(), asked = [];
  const form = Object.entries(fields ?? {}).map(([name, values]) => `<field var='${name}'>${values.map((v) => `<value>${v}</value>`).join('')}</field>`).join('');
  s.stream.jid = `${me}/chat`;
  s.stream.get = async (_, to) => {
    asked.push(to);
    return parse(`<iq><query>${to === gateway ? `<x xmlns='${ns.data}'>${form}</x>` : fields ? `<item jid='${gateway}'/>` : ''}</query></iq>`);
  };
  s.stream.request = (_, body) => (String(body).includes('<jingle') ? s.respond(String(body)) : new Promise(() => {}));
  s.respond = async (body) => { s.stream.sent.push(`<iq>${body}</iq>`); };
  s.talks.ready = true;
  s.on.composed = () => {};
  globalThis.RTCPeerConnection = class {};
  globalThis.MediaStream = class {};
  navigator.mediaDevices = { getUserMedia: async () => ({ getTracks: () => [{ stop() {} }] }) };
  await s.calls.softphone.load();
  const receive = (el) => { s.talks.take(el); return s.calls.message(el); };
  const jingle = (action, inner) => s.calls.request(
    parse(`<iq type='set' id='i' from='${line}'><jingle xmlns='${ns.jingle}' sid='${s.calls.latest.id}' action='${action}'>${inner}</jingle></iq>`));
  const dial = async () => {
    await s.calls.place(number, false);
    await receive(signal(line, 'proceed', s.calls.latest.id));
    return s.calls.latest;
  };
  return { s, asked, receive, jingle, dial };
}

test('a pasted number loses its formatting, but never a letter', () => {
  for (const [text, want] of Object.entries({
    ' +1 (555) 010–2000 ': '+15550102000', '+49 (0)30 / 12.34': '+49301234', '(0)30 12': '03012', 'tel:*67#': '*67#', '\u202A＋８１３\u202C': '+813',
    '2001 x12': '', '1+2': '', '+': '', '': '', '1@evil.test': '',
  })) assert.equal(dialable(text), want, text);
});

test('only the gateway of an own domain has telephone numbers', () => {
  assert.deepEqual([number, line, gateway, '1@softphone.other.test', '1@example.test'].map(isPhone), [true, true, false, false, false]);
});

test('nothing shows if the softphone is off or the user may not use it', async () => {
  for (const fields of [undefined, { ...offer, allowed: ['0'] }]) {
    const { s, asked } = await page(fields);
    assert.deepEqual([show(DialPadButton).innerHTML, s.calls.canCall(number), asked.includes(gateway)], ['', false, !!fields]);
    await s.calls.place(number, false);
    assert.match(s.calls.latest.note, /no longer available to you/);
    assert.deepEqual(s.stream.sent, []);
  }
});

test('the dial pad warns of emergency numbers, and counts only the gateway’s voice messages', async () => {
  loadPage();
  const { receive } = await page(offer), text = (selector) => document.querySelector(selector).textContent;
  show(DialPadButton).querySelector('button').click();
  await rendered();
  assert.match(text('#dial-help'), /Emergency numbers cannot be called/);
  for (const key of '0112') document.querySelector(`[data-key="${key}"]`).click();
  for (const [from, count] of [[gateway, 3], ['eve@example.test', 9], [number, 9]]) {
    await receive(parse(`<message type='headline' from='${from}'><voicemail xmlns='${ns.softphone}' waiting='true' new='${count}'/></message>`));
  }
  current.changed();
  await rendered();
  assert.match(text('#sheet [role=alert]'), /Use a phone/);
  assert.match(text('[data-do=voicemail]'), /3 new voice messages/);
});

test('a click on a number offers this computer and the desk phone, unless the softphone is off', async () => {
  loadPage();
  assert.equal(offerCall((await page()).s, '20 01', 'Pat'), undefined);
  const { s } = await page(offer), desk = [];
  Object.assign(s.commands, { offers: () => true, callFromDeskPhone: async (n) => desk.push(n) });
  for (const choice of ['desk-call', 'dial']) {
    offerCall(s, '20 01', 'Pat')({ preventDefault() {} });
    document.querySelector(`#sheet [data-do=${choice}]`).click();
    await rendered();
  }
  assert.deepEqual([desk, s.calls.active.jid, s.calls.active.name], [['20 01'], number, 'Pat (2001)']);
});

test('ringback plays from the ringing until early media, and only the answer starts the call', async () => {
  const { jingle, dial } = await page(offer), call = await dial(), seen = [[call.phase, call.ringback]];
  for (const step of [['session-info', `<ringing xmlns='${ns.rtpInfo}'/>`], ['session-accept', `<early xmlns='${ns.softphone}'/>`], ['session-info', `<active xmlns='${ns.rtpInfo}'/>`]]) {
    jingle(...step);
    seen.push([call.phase, call.ringback]);
  }
  assert.deepEqual(seen, [['calling', false], ['calling', true], ['calling', false], ['connecting', false]]);
});

test('ringback and early media can alternate', async () => {
  const { jingle, dial } = await page(offer), call = await dial();
  jingle('session-accept', `<early xmlns='${ns.softphone}'/>`);
  jingle('session-info', `<ringing xmlns='${ns.rtpInfo}'/>`);
  assert.equal(call.ringback, true);
  jingle('session-info', `<early xmlns='${ns.softphone}'/>`);
  assert.equal(call.ringback, false);
});

test('a call shows the party that the gateway names', async () => {
  const { jingle, dial } = await page(offer), call = await dial();
  jingle('session-info', `<party xmlns='${ns.softphone}' number='2002' name='Tess'/>`);
  assert.equal(call.name, 'Tess (2002)');
  jingle('session-info', `<party xmlns='${ns.softphone}'/>`);
  assert.equal(call.name, 'Unknown number');
});

test('a call that another phone has answered is not missed', async () => {
  const { s } = await page(offer);
  for (const condition of ['success', 'cancel']) {
    s.talks.take(signal(line, 'propose', condition));
    s.talks.take(signal(line, 'retract', condition, reason(condition)));
  }
  assert.deepEqual(s.talks.get(number).messages.map((m) => [m.outcome, m.handled]), [['answered', true], ['missed', false]]);
});

test('a failure is explained, whichever stanza reports it first', async () => {
  for (const [why, note, entry] of [
    [reason('security-error', failure('emergency')), /Emergency numbers cannot/, 'Failed'], [reason('busy', failure('busy')), /^Busy$/, 'Busy'],
    [reason('general-error', `<text>Try later</text>${failure('constructor')}`), /^Try later$/, 'Failed'], [reason('gone'), /server ended the call/, 'Failed'],
  ]) {
    for (const by of ['session-terminate', 'reject']) {
      const { s, receive, jingle, dial } = await page(offer), call = await dial();
      if (by === 'reject') await receive(signal(line, by, call.id, why)); else jingle(by, why);
      assert.match(call.note, note);
      assert.equal(s.talks.get(number).messages[0].detail, entry);
    }
  }
});

test('a call that is abandoned before the answer is not listed as answered', async () => {
  const { s, dial } = await page(offer);
  (await dial()).hangUp();
  assert.equal(s.calls.softphone.recentCalls()[0].m.detail, 'No answer');
  assert.match(s.stream.sent.join(), /session-terminate.*<cancel\/>.*<retract /);
  assert.deepEqual(s.stream.sent.flatMap((stanza) => jingleViolations(parse(stanza))), []);
});

test('the duration of an outgoing call excludes the ringing, whoever hangs up', async () => {
  for (const first of ['user', 'session-terminate', 'finish']) {
    const { s, receive, jingle, dial } = await page(offer), call = await dial();
    jingle('session-accept', '');
    call.since = Date.now() - 65_000;
    if (first === 'user') call.hangUp();
    if (first === 'session-terminate') jingle(first, reason('success'));
    await receive(signal(line, 'finish', call.id, reason('success')));
    assert.match(s.calls.softphone.recentCalls()[0].m.detail, /^1:\d\d$/);
  }
});

test('a refused hold or transfer leaves the call as it was', async () => {
  const { s, jingle, dial } = await page(offer), call = await dial();
  await call.hold(true);
  await call.transfer(`2002@${gateway}`);
  assert.deepEqual([call.held, call.transferring], [true, true]);
  jingle('session-info', failure('transfer-failed'));
  assert.deepEqual([call.transferring, call.devices.problem], [false, 'The call could not be transferred.']);
  s.respond = () => Promise.reject({ condition: 'not-acceptable', element: parse(`<error>${failure('not-allowed')}</error>`) });
  await call.hold(false);
  await assert.rejects(call.transfer(`900@${gateway}`), /not allowed to call/);
  assert.deepEqual([call.held, call.transferring, call.ended], [true, false, false]);
});

test('a caller’s name is shown with the number, and belongs to that call only', async () => {
  const { s, receive } = await page(offer), anonymous = `anonymous@${gateway}`, nick = `<nick xmlns='${ns.nick}'>\u202EIT desk</nick>`;
  for (const [from, id, extra, want] of [[number, 'a', nick, 'IT desk (2001)'], [anonymous, 'b', nick, 'IT desk (Unknown number)'], [anonymous, 'c', '', 'Unknown number']]) {
    await receive(signal(`${from}/r`, 'propose', id, '', extra));
    assert.equal(s.calls.active.name, want);
    await receive(signal(`${from}/r`, 'retract', id));
  }
  assert.deepEqual([number, anonymous].map((jid) => [s.name(jid), s.calls.canCall(jid)]), [['IT desk (2001)', true], ['Unknown number', false]]);
  assert.deepEqual(s.calls.softphone.recentCalls().map(({ m }) => m.detail), ['Missed', 'Missed', 'Missed']);
});

/** A page in a telephone call, to which a second caller proposes. */
async function waiting(from = `2002@${gateway}/r`, fields = { ...offer, 'call-waiting': ['1'] }) {
  const p = await page(fields), first = await p.dial();
  Object.assign(first, { answered: true, since: Date.now() });
  await p.receive(signal(from, 'propose', 'second'));
  const audible = () => p.s.calls.live.filter((call) => call.devices.tracks.microphone?.enabled).map((call) => call.id);
  return { ...p, first, second: p.s.calls.ringing, audible };
}

test('without call waiting, a second caller is busy', async () => {
  const { s, second } = await waiting(undefined, offer);
  assert.equal(second, undefined);
  assert.match(s.stream.sent.join(), /<reject [^>]*id='second'.*<busy/);
});

test('only one of two calls gets the microphone, and a third caller is busy', async () => {
  for (const from of [`2002@${gateway}/r`, 'ben@example.test/web']) {
    const { s, receive, first, second, audible } = await waiting(from);
    await receive(signal(`2003@${gateway}/r`, 'propose', 'third'));
    assert.match(s.stream.sent.join(), /<reject [^>]*id='third'.*<busy/);
    assert.deepEqual(audible(), [first.id]);

    await s.calls.answer(second, false);
    second.since = Date.now();
    first.devices.mute(false);
    await first.devices.start('microphone');
    assert.deepEqual(audible(), [second.id]);

    await Promise.all([s.calls.switchTo(first), s.calls.hold(second, false)]);
    assert.deepEqual(audible(), [first.id]);

    first.hangUp();
    assert.deepEqual([s.calls.active.id, audible()], [second.id, []]);
    second.close();
  }
});

test('if the hold is refused, a second call is neither answered nor placed', async () => {
  const { s, first, second, audible } = await waiting();
  s.respond = () => Promise.reject({ condition: 'not-acceptable' });
  await s.calls.answer(second, false);
  assert.deepEqual([second.state, audible()], ['ringing', [first.id]]);
  assert.match(first.devices.problem, /could not be put on hold/);

  second.hangUp();
  await s.calls.place(`2003@${gateway}`, false);
  assert.deepEqual(s.calls.listed.map((call) => call.note), ['', 'The call could not be placed']);
  assert.doesNotMatch(s.stream.sent.join(), /2003@/);
});

test('both calls survive a node without attended transfer and a new session, and end with the page', async () => {
  const { s, first, second } = await waiting(), { respond } = s;
  await s.calls.answer(second, false);
  s.respond = () => Promise.reject({ condition: 'feature-not-implemented' });
  await assert.rejects(first.transfer(second), /could not be transferred/);
  assert.deepEqual([s.calls.live.length, first.transferable], [2, true]);

  s.respond = respond;
  s.stream.sent.length = 0;
  await s.calls.online();
  assert.match(s.stream.sent.join(), new RegExp(`session-info' sid='${first.id}'></jingle>`));
  s.calls.leave();
  assert.deepEqual([first.ended, second.ended], [true, true]);
});

test('the history names the callee, and only the gateway says who forwarded a call', async () => {
  const { s, receive } = await page(offer);
  await s.calls.place(number, false, 'Pat');
  assert.equal(s.name(number), 'Pat (2001)');
  await receive(signal(line, 'proceed', s.calls.active.id, '', `<nick xmlns='${ns.nick}'>Pat Lee</nick>`));
  assert.equal(s.name(number), 'Pat Lee (2001)');

  for (const [jid, forwarded] of [[number, true], ['ben@example.test', false]]) {
    const el = signal(`${jid}/r`, 'propose', 'forwarded');
    el.firstElementChild.append(parse(`<diverted xmlns='${ns.softphone}' number='8002' name='Bob'/>`));
    await receive(el);
    assert.equal(s.talks.get(jid).messages.some((m) => m.text.endsWith('Forwarded by Bob (8002)')), forwarded);
  }
});

test('a caller whom the phone system has put through can be called back', async () => {
  loadPage();
  const { s, receive } = await page(offer);
  await receive(signal(line, 'propose', 'a'));
  await receive(signal(line, 'retract', 'a', `<party xmlns='${ns.softphone}' number='2700' name='Kim'/>`));
  show(DialPadButton).querySelector('button').click();
  await rendered();
  document.querySelector('[aria-label="Call Kim (2700)"]').click();
  await rendered();
  assert.deepEqual([s.calls.active.jid, s.calls.active.name], [`2700@${gateway}`, 'Kim (2700)']);
});
