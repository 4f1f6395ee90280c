import './browser.mjs';

import assert from 'node:assert/strict';
import test from 'node:test';

import { Attention } from '../static/attention.ts';

const minute = 60_000, ben = 'ben@example.test';
const channels = new Set();
let focused;

globalThis.AbortController = window.AbortController;
globalThis.BroadcastChannel = class {
  constructor(name) { this.name = name; channels.add(this); }
  postMessage(data) { for (const other of channels) if (other !== this && other.name === this.name) other.onmessage?.({ data }); }
  close() { channels.delete(this); }
};
Object.defineProperty(document, 'visibilityState', { value: 'visible' });
document.hasFocus = () => focused;

function start(t) {
  t.mock.timers.enable({ apis: ['Date'], now: 1e12 });
  const levels = [], attention = new Attention({ conversation: () => ben, changed: () => levels.push(attention.value) });
  focused = true;
  attention.start('me');
  t.after(() => attention.stop());
  return { attention, levels, pass: (ms) => t.mock.timers.tick(ms) };
}

const fire = (type, more) => document.body.dispatchEvent(new window.MouseEvent(type, more));

test('attention lapses without input, and the next input is reported even if no timer has noticed', (t) => {
  const { attention, levels, pass } = start(t);
  pass(minute + 1);
  assert.equal(attention.value, 'present');
  pass(9 * minute);
  assert.equal(attention.value, 'absent');
  fire('wheel');
  focused = false;
  window.dispatchEvent(new window.Event('blur'));
  assert.deepEqual(levels, ['reading', 'reading', 'present']);
});

test('a moving pointer is input; a resting one and the scrolling of the page are not', (t) => {
  const { attention, pass } = start(t);
  fire('pointermove', { screenX: 5 });
  pass(2 * minute);
  fire('pointermove', { screenX: 5 });
  fire('scroll');
  assert.equal(attention.value, 'present');
  fire('pointermove', { screenX: 6 });
  assert.equal(attention.value, 'reading');
});

test('input in another tab keeps this one present, but only that tab reads', (t) => {
  const { attention, pass } = start(t), carla = 'carla@example.test';
  const [tab, otherUser] = ['me', 'other'].map((user) => new BroadcastChannel(`muster-chat attention ${user}`));
  pass(11 * minute);
  otherUser.postMessage({ tab: 'x', input: Date.now() });
  assert.equal(attention.value, 'absent');
  tab.postMessage({ tab: 'b', input: Date.now(), reading: carla });
  assert.deepEqual([attention.value, attention.reads(carla), attention.reads(ben)], ['present', true, false]);
  pass(minute + 1); // that tab may have crashed
  assert.equal(attention.reads(carla), false);
  tab.onmessage = ({ data }) => { tab.reading = data.reading; };
  fire('keydown');
  assert.equal(tab.reading, ben);
});

test('with idle detection, work in another program is present and a locked screen is absent', async (t) => {
  let detector;
  const system = (userState, screenState = 'unlocked') => Object.assign(detector, { userState, screenState }).dispatchEvent(new window.Event('change'));
  const { attention, levels, pass } = start(t);
  globalThis.IdleDetector = class extends window.EventTarget {
    static requestPermission = async () => 'granted';
    async start() { detector = this; system('active'); }
  };
  t.after(() => delete globalThis.IdleDetector);
  await attention.requestDetection();
  focused = false;
  pass(60 * minute);
  assert.equal(attention.value, 'present');
  system('active', 'locked');
  assert.equal(levels.at(-1), 'absent');
  system('active');
  pass(5 * minute);
  system('idle'); // a minute after the last input
  pass(8 * minute);
  assert.equal(attention.value, 'present');
  pass(minute);
  assert.deepEqual([attention.value, attention.detection.value], ['absent', 'granted']);
});
