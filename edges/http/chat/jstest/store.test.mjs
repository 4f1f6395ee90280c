import assert from 'node:assert/strict';
import test from 'node:test';

import { Store, forgetOthers, kept } from '../static/store.js';

class Storage {
  getItem(key) { return this[key] ?? null; }
  setItem(key, value) { this[key] = value; }
  removeItem(key) { delete this[key]; }
}

test("a login deletes other users' texts, unless they stay logged in", () => {
  Object.assign(globalThis, { localStorage: new Storage(), sessionStorage: new Storage() });
  const texts = ['draft.0.ben@example.test', 'waiting.0', 'refused.0'];
  const stores = [['ann', true], ['ann', false], ['carla', true], ['dan', false]].map(([name, stay]) => new Store(`${name}@example.test`, stay));
  for (const store of stores) for (const key of ['settings', ...texts]) store.set(key, 'x');
  kept.set({ jid: 'carla@example.test' });
  forgetOthers('dan@example.test');
  assert.deepEqual(stores.map((store) => store.keys()), [['settings'], ['settings'], ['settings', ...texts], ['settings', ...texts]]);
});

test('an ended login deletes its own texts, and not those of the login that stays', () => {
  Object.assign(globalThis, { localStorage: new Storage(), sessionStorage: new Storage() });
  const [ended, staying] = [false, true].map((stay) => new Store('ann@example.test', stay));
  for (const store of [ended, staying]) store.set('draft.0.ben@example.test', 'x');
  kept.set({ jid: 'ann@example.test' });

  ended.erase();
  ended.set('waiting.0', 'late');
  assert.deepEqual([ended.keys(), staying.keys(), kept.get()], [[], ['draft.0.ben@example.test'], { jid: 'ann@example.test' }]);
});
