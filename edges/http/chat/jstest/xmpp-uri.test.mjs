import assert from 'node:assert/strict';
import { test } from 'node:test';

import { readXMPPLink } from '../static/xmpp-uri.ts';

test('an xmpp: link names a user or a room', () => {
  const chat = { jid: 'ann@example.com', join: false, body: '' };
  for (const link of ['xmpp:ann@example.com', 'XMPP:Ann@Example.com/desk', 'xmpp://me@example.com/ann@example.com', 'xmpp:ann%40example.com?roster;body=x#y']) {
    assert.deepEqual(readXMPPLink(link), chat, link);
  }
  assert.deepEqual(readXMPPLink('xmpp:ann@example.com?message;subject=x;body=a%3Bb+c'), { ...chat, body: 'a;b+c' });
  assert.deepEqual(readXMPPLink('xmpp:%C3%A4@conference.example.com?join'), { jid: 'ä@conference.example.com', join: true, body: '' });
});

test('other links are refused', () => {
  const long = `xmpp:a@b?message;body=${'x'.repeat(2001)}`;
  for (const link of ['xmpp:', 'xmpp:example.com', 'xmpp://me@example.com', 'xmpp:a%2Fb@example.com', 'xmpp:%E0@example.com', 'xmpp:a b@c', 'mailto:a@b', long]) {
    assert.equal(readXMPPLink(link), undefined, link);
  }
});
