// The server's table of wanted messages, applied to the page.

import { offlineSession } from './render.mjs';

import assert from 'node:assert/strict';
import { readFileSync } from 'node:fs';
import test from 'node:test';

import { ns, parse } from '../static/xml.js';

const examples = JSON.parse(readFileSync(new URL('../../../../feature/messaging/wanted/testdata/examples.json', import.meta.url), 'utf8'));
const me = 'alee@example.com', room = 'talk@conference.example.com', ben = 'ben@example.com';

for (const { name, conversation, stored = '', message, mentioned, wanted } of examples) {
  test(`wanted: ${name}`, () => {
    const s = offlineSession(me), chat = conversation === 'chat';
    s.people.cards.set(me, { name: 'Ann Lee' });
    if (chat) s.preferences.take([parse(`<item id='${ben}'><conversation xmlns='${ns.chat}'>${stored}</conversation></item>`)]);
    else {
      const features = [conversation.includes('members-only') ? 'muc_membersonly' : 'muc_open', conversation.includes('anonymous') ? 'muc_semianonymous' : 'muc_nonanonymous'];
      if (conversation.includes('all-staff')) features.push('urn:muster:rooms#many-members');
      s.rooms.all.set(room, { jid: room, nick: 'Ann Lee', features: new Set(features), people: new Map() });
      s.rooms.extensions.set(room, parse(`<extensions xmlns='${ns.bookmarks}'>${stored}</extensions>`));
    }
    const talk = Object.assign(s.talks.get(chat ? ben : room, !chat), { tracked: true });
    s.talks.take(parse(`<message xmlns='${ns.client}' type='${chat ? 'chat' : 'groupchat'}' from='${talk.jid}/Ben' id='m2'>${message}<stanza-id xmlns='${ns.sid}' by='${chat ? me : room}' id='s2'/></message>`));
    assert.deepEqual({ unread: talk.unread, mentioned: talk.mentioned, wanted: s.alerts.count === 1 }, { unread: 1, mentioned, wanted });
  });
}
