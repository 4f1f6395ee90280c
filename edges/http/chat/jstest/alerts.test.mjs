import { Server } from './simulated-server.mjs';

import assert from 'node:assert/strict';
import { createHash } from 'node:crypto';
import test from 'node:test';

import { Alerts } from '../static/alerts.ts';
import { forgetAlerts, setQuiet, showAlert, showPushed, withdrawPushed } from '../static/notifications.ts';
import { ns, parse } from '../static/xml.js';

globalThis.AbortController = window.AbortController;
globalThis.Notification = { permission: 'granted' };
document.documentElement.setAttribute('data-preview', '');

/** A service worker's registration. raised has the texts that would attract attention. */
class Registration {
  active = true;
  raised = [];
  #displayed = new Map();

  async showNotification(title, options) {
    if (options.renotify) this.raised.push(options.body);
    this.#displayed.set(options.tag, { title, ...options, close: () => this.#displayed.delete(options.tag) });
  }

  async getNotifications() { return [...this.#displayed.values()]; }
  get displayed() { return [...this.#displayed.values()].map(({ body }) => body); }
}

async function browser(t) {
  t.mock.timers.enable({ apis: ['setTimeout'] });
  let now = Date.now();
  t.mock.method(Date, 'now', () => now += 1000); // no notification is too new to be listed
  t.mock.method(crypto.subtle, 'digest', async (_, bytes) => new Uint8Array(createHash('sha256').update(bytes).digest()).buffer); // without a thread
  await forgetAlerts();
  const registration = new Registration();
  navigator.serviceWorker = Object.assign(new window.EventTarget(), { getRegistration: async () => registration });
  navigator.setAppBadge = async (count) => { registration.badge = count; };
  return registration;
}

/** A page in the background. before fills the archive before it logs in. */
async function page(t, options, before = () => {}) {
  const registration = await browser(t), server = new Server({ skew: 3_600_000, ...options }), { session, talks } = server;
  session.pauses = { own: async () => session.pause };
  const alerts = new Alerts(session), settle = () => server.settle(() => t.mock.timers.tick(1000));
  Object.assign(session, {
    talks, shared: new Map(), mood: 'free', status: {}, announcements: { all: [] }, preferences: { muted: () => false, markedUnread: () => false },
    attention: { refresh() {}, reads: () => false }, changed: () => alerts.changed(),
  });
  Object.assign(session.rooms, { extensions: new Map(), at: () => options?.room && { features: new Set() } });
  Object.assign(session.people, { devices: new Map(), occupantName: (from) => from });
  before(server);
  alerts.start();
  t.after(() => alerts.stop());
  const connect = () => { server.connect(); alerts.catchUp(talks.sync.refresh()); return settle(); };
  const after = async (change) => { const result = change(); server.down.push(session.changed); await settle(); return result; };
  await connect();
  return { server, registration, connect, after, post: (text) => after(() => server.post({ author: 'ben', text })) };
}

test('each message alerts once, and a read marker from another device withdraws the alert', async (t) => {
  const { server, registration, post, after } = await page(t);
  const first = await post('one'), second = await post('two');
  await after(() => server.deliver(second));
  await after(() => server.mark(first.sid));
  assert.deepEqual([registration.raised, registration.displayed, registration.badge], [['one', 'two'], ['two'], 1]);
  await after(() => server.mark(second.sid));
  assert.deepEqual([registration.raised.length, registration.displayed, registration.badge], [2, [], 0]);
});

test('a message that arrived during a disconnection alerts, unless it is read by then', async (t) => {
  const { server, registration, post, connect } = await page(t);
  server.disconnect();
  server.mark((await post('read on the phone')).sid);
  await connect();
  server.disconnect();
  const missed = await post('missed');
  await connect();
  server.disconnect();
  await connect();
  assert.deepEqual([registration.raised, registration.displayed], [['missed'], ['missed']]);
  server.disconnect();
  server.mark(missed.sid);
  await post('as many are unread as before');
  await connect();
  assert.deepEqual(registration.raised, ['missed', 'as many are unread as before']);
});

test('a mention during a disconnection alerts, although other messages follow it', async (t) => {
  const { server, registration, post, connect } = await page(t, { room: true });
  await post('good morning');
  server.disconnect();
  for (const text of ['@me urgent', 'anyway']) await post(text);
  await connect();
  await post('lunch');
  assert.deepEqual(registration.raised, ['@me urgent']);
});

test('a room\'s alert has the nickname too, unless the name contains it', async (t) => {
  const { server, registration, post } = await page(t, { room: true });
  const shown = t.mock.method(registration, 'showNotification');
  for (const name of ['Ben Okafor', 'B. Okafor']) {
    server.session.people.occupantName = () => name;
    await post('@me urgent');
  }
  assert.deepEqual(shown.mock.calls.map((call) => call.arguments[0].split(' in ')[0]), ['Ben Okafor', 'B. Okafor (ben)']);
});

test('a call that was missed during a disconnection alerts once', async (t) => {
  const { server, registration, connect } = await page(t);
  server.session.watching = () => false;
  server.disconnect();
  const [propose] = ['propose', 'retract'].map((action) => {
    const row = server.post({ author: 'ben', kind: action === 'propose' ? 'message' : 'reaction', text: '' });
    row.el.firstElementChild.replaceWith(parse(`<${action} xmlns='${ns.calls}' id='c1'/>`));
    return row;
  });
  server.replay = () => [{ row: propose, text: '' }];
  await connect();
  server.disconnect();
  await connect();
  assert.deepEqual(registration.raised, ['Voice call · Missed']);
});

test('messages from before the login count for the badge, and do not alert', async (t) => {
  const { registration } = await page(t, { skew: -60_000 }, (server) => server.post({ author: 'ben', text: 'old' }, false));
  assert.deepEqual([registration.raised, registration.badge], [[], 1]);
});

test('a retraction withdraws the alert, and a correction raises none', async (t) => {
  const { server, registration, post, after } = await page(t);
  await post('one');
  const target = await post('two');
  await after(() => server.post({ author: 'ben', kind: 'correction', text: 'three', target }));
  await after(() => server.post({ author: 'ben', kind: 'retraction', target }));
  assert.deepEqual([registration.raised, registration.displayed], [['one', 'two'], []]);
});

test('there is no alert while the user reads or has turned it off, and none afterwards', async (t) => {
  const { server: { session }, registration, post } = await page(t);
  for (const [object, name, value] of [[session.attention, 'reads', () => true], [session.settings, 'notify', 'never'], [session.preferences, 'muted', () => true]]) {
    const usual = object[name];
    object[name] = value;
    await post(`suppressed by ${name}`);
    object[name] = usual;
  }
  await post('wanted');
  assert.deepEqual(registration.raised, ['wanted']);
});

test('a pause holds the alerts, and then one counts what is still unread', async (t) => {
  const { server, registration, post, after } = await page(t), { session } = server;
  const pause = (value) => after(() => Object.assign(session, { pause: value, mood: value ? 'dnd' : 'free' }));
  await pause({});
  const first = await post('one');
  await post('two');
  const last = await post('three');
  await after(() => server.mark(first.sid));
  assert.deepEqual([registration.raised, registration.badge], [[], 1]);

  await pause(undefined);
  await after(() => {});
  assert.deepEqual(registration.raised, ['2 unread messages']);
  await after(() => server.mark(last.sid));
  assert.deepEqual(registration.displayed, []);
});

test('a page that is opened during a pause sums up at its end', async (t) => {
  const { server, registration, after } = await page(t, {}, (earlier) => {
    earlier.session.pause = {};
    earlier.epoch = 0; // before the login, so it raises no alert of its own
    earlier.post({ author: 'ben', text: 'one' }, false);
  });
  await after(() => server.disconnect());
  await after(() => {});
  assert.deepEqual(registration.raised, []);

  await after(() => Object.assign(server.session, { pause: undefined }) && server.connect());
  await after(() => {});
  assert.deepEqual(registration.raised, ['1 unread message']);
});

test('there is no summary of messages that were read during the pause', async (t) => {
  const { server, registration, post, after } = await page(t);
  server.session.pause = {};
  const message = await post('one');
  await after(() => server.mark(message.sid));
  await after(() => Object.assign(server.session, { pause: undefined, mood: 'away' }));
  await after(() => {});
  assert.deepEqual(registration.raised, []);
});

test('tabs and Web Push raise one alert and one sound for a message', async (t) => {
  const registration = await browser(t), chime = t.mock.fn(() => true), where = { registration, icon: '', chime };
  const alert = (id) => ({ kind: 'chat', jid: 'ben@example.test', id, title: 'Ben', body: id });
  await Promise.all([showAlert(where, alert('one')), showAlert(where, alert('one')), showPushed(where, alert('one'), true)]);
  await showPushed({ registration }, alert('two'), true);
  await showAlert(where, alert('two'));
  await showPushed(where, alert('one'), true); // it was held
  await setQuiet(true);
  await showAlert(where, alert('three'));
  assert.deepEqual([registration.raised, registration.displayed, chime.mock.callCount()], [['one', 'two', 'three'], ['three'], 1]);
});

test('a withdrawal displays a notice briefly, and spares a newer notification', async (t) => {
  const registration = await browser(t), where = { registration, icon: '' };
  const alert = (id, body = id) => ({ kind: 'chat', jid: 'ben@example.test', id, title: 'Ben', body });
  await showPushed(where, alert('two'), false);
  await withdrawPushed(where, alert('one', 'read'));
  assert.deepEqual(registration.displayed, ['two']);
  await withdrawPushed(where, alert('two', 'read'));
  assert.deepEqual(registration.displayed, ['read']);
  t.mock.timers.tick(5000);
  await new Promise(setImmediate);
  assert.deepEqual([registration.raised, registration.displayed], [['two'], []]);
});
