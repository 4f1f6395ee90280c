import { offlineSession } from './render.mjs';

import assert from 'node:assert/strict';
import test from 'node:test';
import { setImmediate as settle } from 'node:timers/promises';

import { ns, parse } from '../static/xml.js';

const item = (attributes) => parse(`<item id='settings'><settings xmlns='${ns.chat}' ${attributes}/></item>`);

test("a browser's earlier choices move to the account once, and the more private one wins", async () => {
  const s = offlineSession(), published = [];
  s.shared.set('settings', { receipts: false, typing: true, speaker: 'usb' });
  s.publish = async (_, __, content) => published.push(String(content));

  s.account.take(item("typing='false'"), true);
  await settle();
  assert.match(published.join(), /receipts='false' typing='false' sound='true' notify='all'/);
  assert.deepEqual([s.settings.receipts, s.settings.typing, s.shared.get('settings').speaker], [false, false, 'usb']);

  s.account.take(item(''), true); // another device has turned them on
  await settle();
  assert.deepEqual([s.settings.receipts, published.length], [true, 1]);
});

for (const [receipts, want] of [[true, 1], [false, 0]]) {
  test(`a delivery receipt waits for the account's choice, which is ${receipts}`, () => {
    const s = offlineSession(), sent = () => s.stream.sent.filter((stanza) => stanza.includes('<received')).length;
    s.talks.take(parse(`<message xmlns='${ns.client}' type='chat' from='ben@example.test' id='1'><body>hi</body><request xmlns='${ns.receipts}'/></message>`));
    assert.equal(sent(), 0);

    s.account.take(item(`receipts='${receipts}'`), true);
    assert.equal(sent(), want);
  });
}
