import { Server } from './simulated-server.mjs';

import assert from 'node:assert/strict';
import { test } from 'node:test';

import { MentionList } from '../static/mention-list.ts';

test('the list has all unread mentions, older ones on request, and only what the archive still returns', async () => {
  const server = new Server({ room: true }), { session, talks, jid } = server;
  const settle = () => server.settle(() => {});
  const rows = Array.from({ length: 40 }, (_, n) => server.post({ author: 'ben', text: n % 10 ? 'other' : `@me ${n}` }, false));
  server.marker = rows[15].sid;
  server.connect();
  await settle();

  session.talks = talks;
  session.rooms.all = new Map([[jid, { jid }]]);
  const texts = async (list, read = 'load') => {
    list[read]();
    await settle();
    return list.mentions.map(({ message, unread }) => message.text + (unread ? ' unread' : ''));
  };
  const list = new MentionList(session);
  assert.deepEqual([await texts(list), list.completeSince > 0], [['@me 30 unread', '@me 20 unread'], true]);
  assert.deepEqual([(await texts(list, 'more')).slice(2), list.completeSince], [['@me 10', '@me 0'], 0]);

  server.post({ author: 'ben', kind: 'retraction', target: rows[10] }, false);
  server.post({ author: 'ben', kind: 'correction', target: rows[30], text: '@me corrected' }, false);
  server.archive.shift();
  assert.deepEqual(await texts(new MentionList(session)), ['@me corrected unread', '@me 20 unread']);

  server.disconnect();
  const offline = new MentionList(session);
  assert.deepEqual([await texts(offline), [...offline.failed]], [[], [jid]]);
});
