// The server's examples of matching names, applied to the page.

import './browser.mjs';

import assert from 'node:assert/strict';
import { readFileSync } from 'node:fs';
import test from 'node:test';

import { findMentions, matchMembers, mentionQuery } from '../static/mentions.js';
import { isSpecific, matches, textNames } from '../static/name-match.ts';
import { setReadingsSource } from '../static/pinyin.ts';

const examples = JSON.parse(readFileSync(new URL('../../../../internal/format/namematch/testdata/examples.json', import.meta.url), 'utf8'));

/** @type {(...names: string[]) => import('../static/mentions.js').Member[]} */
const members = (...names) => names.map((name) => ({ name, target: name, present: true }));

test('the readings are loaded once, when letters are compared with a Chinese name', async (t) => {
  const source = t.mock.fn(async () => examples.readings);
  setReadingsSource(source);
  assert.ok(matches('Ann', 'an') && matches('李小明', '李'));
  assert.equal(source.mock.callCount(), 0);

  assert.ok(!matches('李小明', 'lx') && !matches('李小明', 'lxm'));
  await source.mock.calls[0].result;
  assert.ok(matches('李小明', 'lxm'));
  assert.equal(source.mock.callCount(), 1);
});

test('search', () => {
  for (const { name, yes, no } of examples.search) assert.deepEqual([...yes, ...no].filter((term) => matches(name, term)), yes);
  for (const [term, want] of Object.entries(examples.specific)) assert.equal(isSpecific(term), want, term);
});

test('the recipient and the sender of a text find the same mentions', () => {
  for (const { name, others = [], yes, no } of examples.text) {
    const all = [name, ...others];
    assert.deepEqual([...yes, ...no].filter((text) => textNames(text, [name], '', () => all)), yes);
    assert.deepEqual([...yes, ...no].filter((text) => findMentions(text, members(...all)).some(({ targets }) => targets.has(name))),
      yes.filter((text) => /[@＠]/.test(text)));
  }
});

test('the mention picker offers a member until the name is complete', () => {
  const all = members('李小明', 'Anna Maria Schmidt');
  const yes = ['@小明', 'これは＠小', '@lxm', '@xiaoming', '@xiao\'m', '@anna schmidt'], no = ['@李小明 ', '@李小明 明', '@anna,', '@schmidt ', '@Anna Maria Schmidt a'];
  assert.deepEqual([...yes, ...no].filter((typed) => matchMembers(all, mentionQuery(typed)).length === 1), yes);
});
