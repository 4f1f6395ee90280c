import assert from 'node:assert/strict';
import { readFileSync } from 'node:fs';
import { createRequire } from 'node:module';
import { test } from 'node:test';

const require = createRequire(new URL('../../../../.cache/chat/', import.meta.url));
const vendored = (name) => readFileSync(new URL(`../third_party/${name}`, import.meta.url), 'utf8');

test('the vendored files are those of the versions in package.json', () => {
  for (const [name, file] of Object.entries(JSON.parse(vendored('imports.json')))) {
    const original = require.resolve(name).replace(/\.js$/, '.mjs');
    assert.ok(vendored(file) === readFileSync(original, 'utf8'), `copy ${original} to third_party/${file}`);
  }
});
