import './browser.mjs';

import assert from 'node:assert/strict';
import { test } from 'node:test';

import { leaveHandover, takeHandover } from '../static/handover.ts';
import { IdleTimer, noteLogin } from '../static/idle-timeout.ts';
import { UpgradeCheck } from '../static/upgrade.ts';

const login = { jid: 'me@example.test', agent: 'agent', place: 1, token: 'a-secret-token' };

for (const [type, seconds, token] of [['reload', 5, login.token], ['reload', 61], ['back_forward', 5], ['navigate', 5]]) {
  test(`a page load of type ${type} after ${seconds} s gets ${token ? 'the' : 'no'} token`, (t) => {
    t.mock.timers.enable({ apis: ['Date'], now: Date.now() });
    t.mock.method(performance, 'getEntriesByType', () => [{ type }]);
    t.mock.method(performance, 'now', () => seconds * 1000 + 50);
    leaveHandover(login);
    assert(!sessionStorage.getItem('muster-chat.handover').includes(login.token));

    t.mock.timers.tick(seconds * 1000);
    assert.equal(takeHandover()?.token, token);
    assert.deepEqual([sessionStorage.length, document.cookie, takeHandover()], [0, '', undefined]);
  });
}

test('a reopened tab gets nothing, even if the browser calls it a reload', (t) => {
  t.mock.timers.enable({ apis: ['Date'], now: Date.now() });
  t.mock.method(performance, 'getEntriesByType', () => [{ type: 'reload' }]);
  t.mock.method(performance, 'now', () => 300);
  leaveHandover(login);

  t.mock.timers.tick(1000);
  assert.equal(takeHandover(), undefined);
});

test('a reload is offered once the rolling upgrade is complete', async (t) => {
  const stream = { online: true, node: 'a', nodes: ['a', 'b'] }, check = new UpgradeCheck(stream, 'old');
  const answers = ['404 page not found', '{"files":"new","upgrading":true}', '{"files":"old","upgrading":true}', '{"files":"new"}'];
  const { mock } = t.mock.method(globalThis, 'fetch', async () => new Response(answers.shift()));
  await check.run();
  assert.equal(mock.callCount(), 0);

  stream.since = 1;
  for (const offered of [false, false, false, true, true]) {
    await check.run();
    assert.equal(check.available.value, offered);
  }
  assert.equal(mock.callCount(), 4);
});

test('a page load does not extend the idle timeout of a single sign-on session', (t) => {
  t.mock.timers.enable({ apis: ['Date'], now: Date.now() });
  document.documentElement.dataset.idleTimeout = '900';
  const leftAfter = (seconds, sso) => {
    t.mock.timers.tick(seconds * 1000);
    noteLogin(login.jid, sso);
    return new IdleTimer(login.jid).left / 1000;
  };

  assert.deepEqual([leftAfter(0, 'first'), leftAfter(1000, 'first'), leftAfter(0, 'second'), leftAfter(1000), leftAfter(1000)], [900, -100, 900, 900, 900]);
});
