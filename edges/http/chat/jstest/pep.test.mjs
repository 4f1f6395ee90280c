import './browser.mjs';

import assert from 'node:assert/strict';
import { test } from 'node:test';

import { publishItem } from '../static/pep.js';

test('a conflict drops the preferred publish options, but never the required ones', async () => {
  const stream = {
    set: async (payload) => {
      if (String(payload).includes('conflicting')) throw Object.assign(new Error(), { condition: 'conflict' });
      return String(payload);
    },
  };
  const publish = (...options) => publishItem(stream, 'node', 'id', '', ...options);
  assert.match(await publish({ a: 'whitelist' }, { b: 'never' }), /whitelist.*never/);
  assert.match(await publish({ a: 'whitelist' }, { b: 'conflicting' }), /whitelist/);
  assert.doesNotMatch(await publish({}, { b: 'conflicting' }), /publish-options/);
  await assert.rejects(publish({ a: 'conflicting' }, {}), { condition: 'conflict' });
});
