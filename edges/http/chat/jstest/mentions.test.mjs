import './browser.mjs';
import assert from 'node:assert/strict';
import test from 'node:test';

import { Inbox } from '../static/inbox.js';
import { findMentions, matchMembers, mentionElements, mentionQuery, mentionsUser, ownIdentity, readMentions, roomMembers } from '../static/mentions.js';
import { readLevel, writeExtensions } from '../static/notification-level.js';
import { parse, xml } from '../static/xml.js';

const members = [['Ben Ott', 'bott'], ['Ben Roe', 'broe'], ['Müller, Jörg', 'jm'], ['王伟', 'ww']].map(([name, user]) => (
  { name, jid: `${user}@x`, target: `${user}@x`, present: false }));
const ben = { names: ['Ben Ott'], localpart: 'bott', ids: ['bott@x'] };

test('the members that a text mentions', () => {
  for (const [text, want] of [
    ['@BEN, hi', 'bott@x broe@x'], ['*@ben roe*', 'broe@x'], ['@jorg @bott.', 'jm@x bott@x'], ['请@王伟看', 'ww@x'], ['@All @here', 'all here'],
    ['@benny a@ben.test https://x.test/@ben @all-hands', ''], ['> @ben\n`@all`\n```\n@ben\n```', ''],
  ]) assert.equal(findMentions(text, members).flatMap((m) => [...m.targets]).join(' '), want, text);
  assert.match(String(xml`${mentionElements('😀 @jm', members, false)(10)}`), /begin='12' end='15' uri='xmpp:jm@x'/);
});

test('who counts as mentioned', () => {
  for (const [text, want, { known = members, permitted = true, live = true } = {}] of [
    ['@ben', true], ['@Ben Roe', false], ['ask ben ott', true], ['> Ben Ott', false], ['ben', false], ['@bEn', true, { known: [] }],
    ['@all', true, { live: false }], ['@all', false, { permitted: false }], ['@here', true], ['@here', false, { live: false }],
  ]) {
    const mentioned = readMentions(parse(String(xml`<message>${mentionElements(text, known, permitted)(0)}</message>`)));
    assert.equal(mentionsUser(ben, { text, mentioned, live }), want, text);
  }
});

test('a message mentions the user by the JID of its time', async () => {
  const inbox = new Inbox({ stream: { get: async () => parse(`<iq><former-jids xmlns='urn:muster:inbox:0'>
    <item until='1970-01-01T00:00:01Z'/><item jid='bob@x' until='1970-01-01T00:00:02.000000001Z'/></former-jids></iq>`) } });
  await inbox.loadFormerJIDs();
  const session = { me: 'rob@x', inbox, people: { name: () => 'rob' }, rooms: { at: () => ({ nick: 'rob' }) } };
  for (const [message, want] of [
    [{ text: '@bob' }, [1500]], [{ text: '@rob' }, [2500]], [{ mentioned: { users: ['bob@x'] } }, [1500]], [{ text: 'meet @ 5' }, []],
    [{ mentioned: { users: [], group: 'all' } }, [500, 1500, 2500]],
  ]) assert.deepEqual([500, 1500, 2500].filter((time) => mentionsUser(ownIdentity(session, 'r@muc', { time }), message)), want);
});

test("a moderator's mention does not disclose a JID in a semi-anonymous room", () => {
  const room = { jid: 'r@muc', features: new Set(['muc_semianonymous']), people: new Map([['A? B', { nick: 'A? B', jid: 'secret@x' }]]) };
  const sent = String(xml`${mentionElements('@secret @a? b', roomMembers({ rooms: { absent: () => [] } }, room), false)(0)}`);
  assert.deepEqual(sent.match(/uri='.*?'/g), ["uri='xmpp:r@muc/A%3F%20B'"]);
});

test('the picker', () => {
  assert.deepEqual(['hi @', '(@Ben R', 'a@b', 'meet @ 5', '```\n@b'].map(mentionQuery), ['', 'Ben R', undefined, undefined, undefined]);
  assert.deepEqual(['MULL', 'ro', 'ben', 'en'].map((query) => matchMembers(members, query).length), [1, 1, 2, 0]);
});

test("a notification level keeps other clients' extensions", () => {
  /** @type {(inner: unknown) => Element} */
  const extensions = (inner) => parse(`<extensions xmlns='urn:xmpp:bookmarks:1'>${inner}</extensions>`);
  const before = extensions(`<color xmlns='other'/><joined xmlns='urn:muster:chat'/><notify xmlns='urn:xmpp:notification-settings:1'>
    <on-mention/><never identity-category='client' identity-type='phone'/><always identity-category='client'><advanced/></always></notify>`);
  const after = extensions(xml`${writeExtensions(before, 'never')}`);
  assert.deepEqual([null, before, after, extensions(xml`${writeExtensions(null, 'all')}`)].map(readLevel), [undefined, 'all', 'never', 'all']);
  assert.deepEqual([...after.querySelectorAll('*')].map((el) => el.localName), ['color', 'notify', 'on-mention', 'never', 'never', 'advanced']);
  assert.equal(readLevel(extensions("<notify xmlns='urn:xmpp:notification-settings:0'><never client-type='pc'/><always/></notify>")), 'all');
});
