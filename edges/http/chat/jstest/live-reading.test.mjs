// The read marker while messages arrive in the conversation that the user is reading.

import './page.mjs';

import assert from 'node:assert/strict';
import { afterEach, beforeEach, test } from 'node:test';

import '../static/views/talk-actions.ts';
import { openConversation } from '../static/views/router.ts';
import { currentSession } from '../static/views/session.ts';
import { ns, parse } from '../static/xml.js';
import { offlineSession, rendered } from './render.mjs';

const ben = 'ben@example.test', rowHeight = 50, screenHeight = 500;
let s, talk, count;

/** jsdom has no layout. In this one, the newest message is at the bottom of the screen. */
window.Element.prototype.getBoundingClientRect = function () {
  const below = [...document.querySelectorAll('.msg')].reverse().indexOf(this), bottom = screenHeight - below * rowHeight;
  return below < 0 ? { top: 0, bottom: screenHeight } : { top: bottom - rowHeight, bottom };
};

beforeEach(async () => {
  s = offlineSession();
  s.watching = () => true;
  s.archive.page = async () => ({ results: [], complete: true });
  s.talks.ready = true;
  s.talks.markers.flush = () => {}; // the tests decide when a marker is due
  talk = s.talks.get(ben);
  count = 0;

  openConversation(ben);
  await rendered();
  Object.defineProperties(document.querySelector('.stream'), { clientHeight: { value: screenHeight }, scrollHeight: { value: 10 * screenHeight } });
});
afterEach(async () => {
  await rendered();
  currentSession.value = null;
});

/** @type {(messages: number, archived?: boolean) => Promise<void>} */
function receive(messages, archived = true) {
  for (let n = 0; n < messages; n++) {
    count++;
    const sid = archived ? `<stanza-id xmlns='${ns.sid}' by='${s.me}' id='s${count}'/>` : '';
    s.talks.take(parse(`<message xmlns='${ns.client}' type='chat' from='${ben}' id='m${count}'><body>Hello</body>${sid}</message>`));
  }

  s.changed();
  return rendered();
}

/** @type {() => [string | undefined, number]} Sends the due marker. Returns the server's marker and the unread count. */
function published() {
  const { markers } = s.talks;
  Object.getPrototypeOf(markers).flush.call(markers);
  return [[...s.stream.sent.join().matchAll(/id='(s\d+)'/g)].at(-1)?.[1], talk.unread];
}

for (const archived of [true, false]) {
  test(`${archived ? 'archived' : 'unarchived'} messages that fit the screen are read, and never counted`, async () => {
    const shown = receive(5, archived);
    assert.equal(talk.unread, 0);

    await shown;
    assert.deepEqual(published(), [archived ? 's5' : undefined, 0]);
  });
}

for (const renders of [1, 12]) {
  test(`a burst in ${renders} renders stays unread`, async () => {
    await receive(1);
    assert.deepEqual(published(), ['s1', 0]);

    for (let n = 0; n < renders; n++) await receive(60 / renders);
    assert.deepEqual(published(), ['s1', 60]);
    await rendered();
    assert.equal(document.querySelector('[data-do=to-unread]').textContent, '60 new messages');
  });
}

test('a marker that is due before the render covers only what was shown', async () => {
  await receive(2);
  receive(60);
  assert.deepEqual(published(), ['s2', 60]);
});

test('leaving the conversation reads only what was shown', async () => {
  await receive(2);
  receive(1);
  openConversation('carla@example.test');
  await rendered();
  assert.deepEqual(published(), ['s2', 1]);
});

test('a message that arrives after the user has turned away stays unread', async () => {
  await receive(2);
  s.watching = () => false;
  await receive(1);
  assert.deepEqual(published(), ['s2', 1]);
});
