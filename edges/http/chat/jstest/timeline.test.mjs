import './browser.mjs';

import assert from 'node:assert/strict';
import { test } from 'node:test';

import { Conversation, countable } from '../static/conversation.js';
import { read } from '../static/message.js';
import { outdatedFilter } from '../static/search-filter.js';
import { Timeline } from '../static/timeline.js';
import { ns, parse } from '../static/xml.js';

const body = (text) => `<body>${text}</body>`;
const correct = (id, text) => `${body(text)}<replace xmlns='${ns.correct}' id='${id}'/>`;
const retract = (id, inner = '') => `<retract xmlns='${ns.retract}' id='${id}'>${inner}</retract>`;
const moderate = (id) => retract(id, `<moderated xmlns='${ns.moderate}'/>`);
const occupant = (id) => `<occupant-id xmlns='${ns.occupant}' id='${id}'/>`;

/** @type {(rows: string[][]) => object[]} Returns a room's archive. A row is a nickname, content and optionally an ID. */
const archive = (rows) => rows.map(([nick, inner, id], n) => {
  const el = parse(`<message xmlns='${ns.client}' type='groupchat' id='${id ?? `m${n}`}' from='r@muc.test${nick && `/${nick}`}'>${inner}</message>`);
  return { ...read(el), sid: `s${n}`, time: n };
});

/** @type {<T>(all: T[]) => T[][]} */
const permutations = (all) => (all.length ? all.flatMap((x, n) => permutations(all.toSpliced(n, 1)).map((rest) => [x, ...rest])) : [[]]);

for (const [name, rows, texts] of [
  ['the author retracts', [['ann', retract('s0')]], ['']],
  ['the room moderates', [['', moderate('s0')]], ['']],
  ['another occupant cannot retract', [['eve', retract('s0')], ['eve', retract('m0')]], ['hello']],
  ['an occupant cannot moderate', [['eve', moderate('s0')]], ['hello']],
  ['the next user of a nickname cannot retract', [['ann', retract('s0') + occupant('other')]], ['hello']],
  ['a correction by another occupant is a message of its own', [['eve', correct('m0', 'mine')]], ['hello', 'mine']],
  ['a copied archive ID does not divert moderation', [['ann', body('decoy'), 's0'], ['', moderate('s0')]], ['', 'decoy']],
  ['a correction does not undo moderation', [['', moderate('s0')], ['ann', correct('m0', 'again')]], ['']],
  ['the last correction wins', [['ann', correct('m0', 'one')], ['ann', correct('m1', 'two')], ['ann', correct('m0', 'three')]], ['three']],
  ['moderating a correction removes the message', [['ann', correct('m0', 'one')], ['', moderate('s1')]], ['']],
  ['a reused ID names the latest message', [['ann', correct('m0', 'one')], ['ann', body('next'), 'm0'], ['ann', correct('m0', 'two')]], ['one', 'two']],
  ['corrections of an expired message are one message', [['ann', correct('x', 'one')], ['ann', correct('x', 'two')]], ['hello', 'two']],
  ['corrections of each other', [['ann', correct('m2', 'one')], ['ann', correct('m1', 'two')]], ['hello', 'two']],
]) {
  test(`in any order: ${name}`, () => {
    const entries = archive([['ann', body('hello')], ...rows]);
    for (const order of permutations(entries)) {
      const paged = new Timeline(), live = new Timeline();
      for (const m of order) {
        paged.expect({ after: entries[m.time - 1]?.sid ?? '' })([{ ...m }], { first: m.sid, last: m.sid, complete: m === entries.at(-1) });
        live.add({ ...m });
      }
      assert.equal(paged.messages[0].text, texts[0]);
      for (const timeline of [paged, live]) {
        timeline.expect({ before: '' })(entries.map((m) => ({ ...m })), { first: 's0', last: entries.at(-1).sid, complete: true });
        assert.deepEqual(timeline.messages.map((m) => m.text), texts);
      }
    }
  });
}

test('search results omit corrected and retracted versions', () => {
  const outdated = outdatedFilter();
  const results = archive([['ann', body('a')], ['ann', correct('m0', 'b')], ['ann', correct('m0', 'c')], ['ann', body('d')], ['', moderate('s3')],
    ['ann', body('e')], ['eve', retract('s5')]]);
  assert.deepEqual(results.reverse().filter((m) => !outdated(m) && m.text).map((m) => m.text), ['e', 'c']);
});

test('the next holder of a JID or nickname changes only its own chat messages and reactions', () => {
  /** @type {(emoji: string) => string} */
  const react = (emoji) => `<reactions xmlns='${ns.reactions}' id='m0'><reaction>${emoji}</reaction></reactions>`;
  const later = [retract('m0'), retract('s0'), react('b'), body('typo'), correct('m5', 'own'), correct('m0', 'forged')];
  const timeline = new Timeline();
  for (const m of archive([body('hello'), react('a'), ...later.map((inner) => inner + occupant('next'))].map((inner) => ['ann', inner]))) timeline.add({ ...m, type: 'chat' });
  timeline.reveal('s7');
  assert.deepEqual(timeline.messages.map((m) => m.text), ['hello', 'own', 'forged']);
  assert.deepEqual([...timeline.messages[0].reactions.values()], [['a'], ['b']]);
});

test('a correction that the server reports without an original is displayed and unread', () => {
  const [hello, orphan] = archive([['ann', body('hello')], ['eve', correct('m0', 'mine')]]);
  const talk = new Conversation('r@muc.test', true, assert.fail, assert.fail);
  for (const m of [hello, orphan]) talk.timeline.add({ ...m });
  talk.summary = { requested: 0, unread: 1, id: 's1', read: 's0', preview: orphan };
  talk.count();
  assert.deepEqual([talk.unread, talk.messages.filter(countable).length], [1, 2]);
  assert.equal(talk.markRead().sid, 's1');
  assert.equal(talk.unread, 0);
});
