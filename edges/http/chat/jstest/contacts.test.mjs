import './browser.mjs';
import assert from 'node:assert/strict';
import test from 'node:test';
import { Attention } from '../static/attention.ts';
import { groupChanges } from '../static/contact-groups.js';
import { matches } from '../static/name-match.ts';
import { isExternalRoom, shortName, unmarked } from '../static/names.js';
import { People } from '../static/people.js';
import { Status, endOf } from '../static/status.js';
import { visibleRange } from '../static/views/visible-rows.tsx';
import { ns, parse } from '../static/xml.js';

const me = 'ann@example.test', room = 'ward@conference.example.test';

/** @returns {any} */
function session() {
  /** @type {any} */
  const s = {
    me, sent: [], stored: [], settings: { show: 'auto', line: '' }, changed() {},
    rooms: { all: new Map(), has: (/** @type {string} */ jid) => jid === room, at() {}, nick: () => 'Ann' },
    stream: { online: true, jid: `${me}/tab`, send: (/** @type {string} */ stanza) => s.sent.push(stanza) },
    set: (/** @type {object} */ changes) => Object.assign(s.settings, changes),
    publish: async (/** @type {unknown[]} */ ...args) => s.stored.push(String(args[2])),
  };
  return Object.assign(s, { people: new People(s), status: new Status(s), attention: new Attention({ conversation() {}, changed: () => s.status.update() }) });
}

test('external users are marked, whatever they are called', () => {
  const { people } = session();
  people.cards.set('ben@partner.test', { name: '\u202eBen Ray' });
  const name = people.name('ben@partner.test');
  assert.deepEqual([name, shortName(name), unmarked(name)], ['[External] Ben Ray (partner.test)', '[External] Ben', 'Ben Ray']);
  assert.equal(people.name('ben@example.test'), 'ben');
  assert.match(people.name('ben@sub.example.test'), /External/);
  assert.deepEqual([room, 'a@notexample.test', 'a@example.test.partner.test'].map(isExternalRoom), [false, true, true]);
});

test('an external occupant stays marked after leaving, and the next holder of the nickname is not', () => {
  const { people } = session();
  people.noteOccupant(parse(`<presence from='${room}/Ben'><occupant-id xmlns='${ns.occupant}' id='1'/>
    <x xmlns='${ns.mucUser}'><item jid='ben@partner.test/pc'/></x></presence>`));
  assert.equal(people.occupantName(`${room}/Ben`, { occupant: '1' }), '[External] Ben (partner.test)');
  assert.equal(people.occupantName(`${room}/Ben`, { occupant: '2' }), 'Ben');
  assert.equal(people.occupantName(`${room}/Eve`, { el: parse("<message><external xmlns='urn:muster:external:0'/></message>") }), '[External] Eve');
  assert.equal(people.name('ward@conference.partner.test/Ben'), '[External] Ben');
});

test('matching ignores accents, case and order', () => {
  assert.ok(matches('Łucja Müller-Groß', 'gross LUCJA muller'));
  assert.ok(!matches('Łucja Müller', 'miller'));
});

test('renaming a group onto another merges them, and keeps other groups', () => {
  const roster = new Map(Object.entries({ a: ['Old', 'Other'], b: ['Old', 'New'], c: ['New'], d: ['Old'] }).map(([jid, groups]) => [jid, { name: '', groups }]));
  assert.deepEqual(groupChanges(roster, 'Old', 'New', new Set(['a', 'b'])).map((c) => `${c.jid} ${c.groups}`), ['a Other,New', 'b New', 'd ']);
});

test('the visible range covers the viewport, and is never empty', () => {
  assert.deepEqual([-3000, 5000, -99_000].map((top) => visibleRange(top, 600, 30, 500)), [{ from: 90, to: 130 }, { from: 0, to: 1 }, { from: 499, to: 500 }]);
});

test('an idle tab is away only if no other client is in use', (t) => {
  t.mock.timers.enable({ apis: ['Date'] });
  const s = session();
  s.status.announce();
  s.people.presence(parse(`<presence from='${me}/phone-0a1b'/>`));
  t.mock.timers.tick(11 * 60_000);
  s.people.presence(parse(`<presence from='${me}/laptop'/>`));
  assert.match(s.sent.at(-1), /^<presence><idle /);
  s.people.presence(parse(`<presence from='${me}/laptop'><idle xmlns='urn:xmpp:idle:1'/></presence>`));
  assert.match(s.sent.at(-1), /^<presence><show>away<\/show><idle /);
  s.attention.touched();
  assert.match(s.sent.at(-1), /^<presence><c /);
});

test('a status applies once the account has it, reaches another browser and expires', async (t) => {
  t.mock.timers.enable({ apis: ['Date'] });
  const s = session(), other = session(), { publish } = s, choice = { show: 'dnd', line: 'a < b', until: endOf('30') };
  s.publish = () => Promise.reject(new Error('offline'));
  await assert.rejects(s.status.choose(choice), /offline/);
  assert.equal(s.status.mood, 'free');

  s.publish = publish;
  await s.status.choose(choice);
  other.status.take(parse(`<item>${s.stored}</item>`));
  assert.deepEqual([s.status.mood, other.status.mood, other.status.choice.line], ['dnd', 'dnd', 'a < b']);
  t.mock.timers.tick(30 * 60_000);
  assert.deepEqual([other.status.choice.show, other.status.choice.line], ['auto', '']);
  for (const day of [21, 27]) assert.equal(endOf('week', new Date(2026, 11, day, 15)), new Date(2026, 11, 28).getTime());
});

test('a user who only watches is not listed as a contact', () => {
  const { people } = session();
  const entries = { watcher: { name: 'From the directory' }, grouped: { groups: ['Team'] }, asked: { ask: true }, watched: { subscription: 'to' } };
  for (const [jid, entry] of Object.entries(entries)) people.roster.set(jid, { name: '', subscription: 'from', ask: false, groups: [], ...entry });
  assert.deepEqual(people.contacts().map((/** @type {string[]} */ [jid]) => jid), ['grouped', 'asked', 'watched']);
});

test('Away that was chosen in the web chat holds beside an available client, and automatic Away does not', () => {
  const { people } = session(), caps = `<c xmlns='${ns.caps}' node='${ns.chat}'/>`;
  const lineAfter = (resource, content) => {
    people.presence(parse(`<presence xmlns='${ns.client}' from='ben@example.test/${resource}'>${content}</presence>`));
    return people.state('ben@example.test').line;
  };

  assert.equal(lineAfter('desk', ''), 'Available');
  assert.equal(lineAfter('laptop', '<show>away</show>'), 'Available');
  assert.equal(lineAfter('chat', `<show>away</show><idle xmlns='urn:xmpp:idle:1'/>${caps}`), 'Available');
  assert.equal(lineAfter('chat', `<show>away</show><status>Lunch</status>${caps}`), 'Lunch');
});
