import './browser.mjs';

import assert from 'node:assert/strict';
import { test } from 'node:test';

import { isAlias, unmarked } from '../static/names.js';
import { Session } from '../static/session.js';
import { speak } from '../static/texts.js';
import { link } from '../static/views/router.ts';
import { Talk } from '../static/views/talk.tsx';
import { offlineSession, show } from './render.mjs';

const alias = 'a#berg#deleted-7f3a09c1@example.test';
const session = () => Object.assign(new Session('me@example.test', { place: 0 }, [], { changed() {} }), { stream: {} });

test('an alias is named after its original localpart, and survives in a link', async () => {
  const s = session();
  for (const [language, name] of [['zh-CN', 'a#berg（已删除）'], ['en', 'a#berg (deleted)']]) {
    await speak(language);
    assert.deepEqual([s.name(alias), unmarked(name)], [name, 'a#berg']);
  }
  for (const jid of ['a#deleted-7f3a09c@example.test', 'a#deleted-7f3a09c1@partner.test', `room@example.test/${alias}`]) assert.ok(!isAlias(jid), jid);
  assert.equal(decodeURIComponent(new URL(link(alias), location.href).hash.slice(1)), alias);
});

test('a chat with an alias shows its stored draft instead of the composer and call buttons', () => {
  let pane;
  const $ = (selector) => pane.querySelector(selector);
  globalThis.RTCPeerConnection = navigator.mediaDevices = {};
  for (const jid of ['aberg@example.test', alias]) {
    const closed = session(), s = offlineSession();
    closed.talks.draft(closed.talks.get(jid), 'for Anna');
    s.open = s.talks.get(jid);
    pane = show(Talk);
    assert.deepEqual([$('.write').hidden, !$('[data-do=call-voice]')], [jid === alias, jid === alias]);
  }
  assert.match($('.barred').textContent, /was deleted.*Draft: for Anna/);
});
