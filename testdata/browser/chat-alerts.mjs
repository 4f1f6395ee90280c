// A working day with two tabs on a laptop and a phone whose tab is closed: no alert is missed, and none comes twice.
// The notifications, service workers and idle detection are Chromium's own. The push service is a mock.

import assert from "node:assert/strict";
import { dirname } from "node:path";

import { MUC, colleague, createUser, device, eventually, interruptible, liftLimits } from "./chat-devices.mjs";
import { browse, cluster, inspectPage, xml } from "./desk.mjs";
import { startPushService } from "./push-service.mjs";

const problems = [], complain = (text) => problems.push(text), origin = `https://${cluster().nodes[0].addresses.https}`;
const [ann, ...others] = ["Ann", "Ben", "Carla"].map(createUser);
const [ben, carla] = await Promise.all(others.map(colleague));
const services = [await startPushService(dirname(process.env.CLUSTER)), await startPushService(dirname(process.env.CLUSTER))];
const resetSettings = liftLimits({
  "chat.notify_text": "true", "push.web": "true", "push.web_hosts": services.map((s) => s.host).join(" "), "push.web_authorities": `\n${services.map((s) => s.cert).join("")}`,
});

/** Runs in a tab or a service worker, and records the notifications that attract attention. */
function record() {
  const { showNotification } = ServiceWorkerRegistration.prototype;
  self.raised = [];
  ServiceWorkerRegistration.prototype.showNotification = function (title, options) {
    if (options.renotify) self.raised.push(options.body);
    return showNotification.call(this, title, options);
  };
}

/** Runs in a service worker. Chromium forgets a notification if the list is read while it is being displayed. */
function listDisplayed() {
  return navigator.locks.request("muster-alerts", async () => {
    await new Promise((resolve) => { setTimeout(resolve, 1000); });
    return (await self.registration.getNotifications()).map(({ body }) => body).sort();
  });
}

/** Runs in a tab. The browser must not contact its vendor's push service. */
function instrument(subscription) {
  Object.assign(window, { sounds: 0, skipped: 0, hiddenTab: false });
  PushManager.prototype.getSubscription = async () => null;
  PushManager.prototype.subscribe = async () => ({ toJSON: () => subscription });
  window.AudioContext = class extends AudioContext { constructor() { super(); window.sounds++; } };
  navigator.setAppBadge = async (count) => { window.badge = count; };
  document.hasFocus = () => !window.hiddenTab;
  Object.defineProperty(document, "visibilityState", { get: () => (window.hiddenTab ? "hidden" : "visible") });
  for (const clock of [Date, performance]) {
    const now = clock.now.bind(clock);
    clock.now = () => now() + window.skipped;
  }
}

/** A browser that is logged in, and receives what its push service accepts. */
async function computer(service, phone) {
  const { browser, page: idle } = await browse(complain, ["--ignore-certificate-errors"]), context = browser.defaultBrowserContext();
  const prepare = `if (location.origin === "${origin}") { (${record})(); (${instrument})(${JSON.stringify(service.subscription)}); }`;
  const first = await device(browser, ann, { context, phone, prepare, complain }), tabs = [first.page];
  const worker = await (await browser.waitForTarget((target) => target.type() === "service_worker")).worker();
  const devtools = await idle.createCDPSession();
  let registrationId, delivered = 0;
  devtools.on("ServiceWorker.workerRegistrationUpdated", ({ registrations }) => { registrationId ??= registrations[0]?.registrationId; });
  await devtools.send("ServiceWorker.enable");
  await first.page.evaluate(() => navigator.serviceWorker.ready.then(() => {}));
  await worker.evaluate(record);
  const receive = async () => {
    while (registrationId && delivered < service.received.length) await devtools.send("ServiceWorker.deliverPushMessage", { origin, registrationId, data: service.received[delivered++].payload });
  };
  const raised = async () => (await Promise.all([worker, ...tabs].map((where) => where.evaluate(() => self.raised)))).flat().sort();
  const expected = [];
  return {
    ...first, browser, tabs, raised,
    allow: () => context.overridePermissions(origin, ["notifications", "idle-detection"]),
    pushed: () => service.received.map(({ payload }) => JSON.parse(payload).text).filter(Boolean),
    async newTab() {
      const tab = await context.newPage();
      await tab.emulateFocusedPage(true);
      await tab.evaluateOnNewDocument(interruptible);
      await tab.evaluateOnNewDocument(prepare);
      await tab.goto(first.url);
      await tab.waitForSelector(".hello h1");
      tabs.push(tab);
      return tab;
    },
    /** Waits for exactly these further alerts. */
    alerts: (...texts) => { expected.push(...texts); return eventually(async () => { await receive(); assert.deepEqual(await raised(), expected.toSorted()); }); },
    /** Waits until exactly these notifications are displayed. */
    displays: (...texts) => eventually(async () => {
      await receive();
      assert.deepEqual(await worker.evaluate(listDisplayed), texts.toSorted());
    }),
  };
}

const setHidden = (tab, hidden) => tab.evaluate((value) => { window.hiddenTab = value; document.dispatchEvent(new Event("visibilitychange")); }, hidden);
const step = async (name, fn) => { await fn(); console.log(`ok   alerts: ${name}`); };
const [laptop, phone] = [await computer(services[0], false), await computer(services[1], true)];
const presences = new Map(), displayed = new Set();
ben.client.on("stanza", (s) => {
  if (s.is("presence") && s.attrs.from.startsWith(`${ann.jid}/`)) presences.set(s.attrs.from, s.attrs.type ?? s.getChildText("show") ?? (s.getChild("idle") ? "idle" : "available"));
  displayed.add(s.getChild("displayed")?.attrs.id);
});
/** Waits for the presence of the laptop's tabs, whose resources end alike. That of the phone's closed tab changes with time. */
const status = (...want) => eventually(async () => {
  const installation = [...presences.keys()].find((from) => from.includes("/chat-2/"))?.split("/").at(-1);
  assert.deepEqual([...presences].filter(([from]) => from.endsWith(`/${installation}`)).map(([, show]) => show), want);
});
const write = (sender, text) => sender.post(ann.jid, [text], xml("markable", "urn:xmpp:chat-markers:0"));
const system = async (state) => { for (const tab of laptop.tabs) await tab.emulateIdleState({ isUserActive: true, isScreenUnlocked: true, ...state }); };
const sounds = async () => (await Promise.all(laptop.tabs.map((tab) => tab.evaluate(() => window.sounds)))).reduce((a, b) => a + b);
/** Brings the first tab to the front, reads conversations there, and returns to other work. */
async function read(...jids) {
  await setHidden(laptop.page, false);
  for (const jid of jids) {
    await laptop.open(jid);
    await laptop.wait((href) => document.querySelector(`.talks a[href="${href}"][aria-current]`) && !document.querySelector(`.talks a[href="${href}"] .unread`), `#${encodeURIComponent(jid)}`);
  }
  await laptop.displays();
  await setHidden(laptop.page, true);
}

try {
  await step("a banner says that notifications are off until they are allowed, and a test notification arrives", async () => {
    await laptop.shows("Notifications are", ".alert-banner");
    await inspectPage(laptop.page, "alert banner", problems);
    for (const { allow, wait, click, shows } of [phone, laptop]) {
      await allow();
      await wait(() => !document.querySelector(".alert-banner"));
      await click("[data-do=settings]");
      await shows("You are also notified", "#push-note");
    }
    await laptop.shows("lock the screen", "#idle-note");
    await laptop.click("[data-do=test-alert]");
    await laptop.alerts("Notifications work on this device.");
    await laptop.displays("Notifications work on this device.");
    await laptop.page.evaluate(async () => { for (const n of await (await navigator.serviceWorker.ready).getNotifications()) n.close(); });
    await laptop.click("#sheet [data-do=close]");
    await ben.client.send(xml("presence", { to: ann.jid, type: "subscribe" }));
    await eventually(async () => { await laptop.page.evaluate(() => document.querySelector("[data-do=accept]")?.click()); assert.ok([...presences.values()].includes("available")); });
    await phone.tabs.pop().goto("about:blank");
    await setHidden(await laptop.newTab(), true);
    await system({});
    await status("available", "available");
  });

  await step("what is read at once alerts nowhere; what is not alerts once on the laptop, and later on the phone", async () => {
    await laptop.say(others[0].jid, "good morning");
    const id = await write(ben, "read at once");
    await eventually(async () => assert.ok(displayed.has(id)));
    await setHidden(laptop.page, true);
    for (const tab of laptop.tabs) await tab.evaluate(() => { window.skipped += 3000; window.sounds = 0; }); // an evaluation counts as interaction
    await write(carla, "are you there?");
    await eventually(async () => assert.equal(await sounds(), 1));
    await laptop.alerts("are you there?");
    await laptop.displays("are you there?");
    await phone.alerts("are you there?"); // the first message's 30 seconds have ended earlier
    assert.deepEqual(phone.pushed(), ["are you there?"]);
    await phone.displays("are you there?");
    assert.equal(await sounds(), 1);
    await laptop.wait(() => window.badge === 1);
  });

  await step("reading on the laptop withdraws the alert on both devices", async () => {
    await read(others[1].jid);
    await phone.displays();
    await laptop.wait(() => window.badge === 0);
  });

  const room = await carla.createRoom("Orders"), group = await carla.createRoom("Team");
  await step("a private group, a reply and a second message alert; other room messages do not", async () => {
    const field = (name, value) => xml("field", { var: `muc#roomconfig_${name}` }, xml("value", {}, value));
    await setHidden(laptop.page, false);
    await laptop.join(room);
    await laptop.join(group);
    await laptop.say(group, "hello");
    await carla.client.iqCaller.set(xml("query", `${MUC}#admin`, xml("item", { jid: ann.jid, affiliation: "member" })), group);
    await carla.client.iqCaller.set(xml("query", `${MUC}#owner`, xml("x", { xmlns: "jabber:x:data", type: "submit" }, field("membersonly", "1"), field("whois", "anyone"))), group);
    await laptop.say(room, "may I ship order 4711?");
    await laptop.close();
    await setHidden(laptop.page, true);
    await carla.post(room, ["lunch, anybody?"]);
    await carla.post(room, ["no, it is on hold"], xml("reply", { xmlns: "urn:xmpp:reply:0", to: `${room}/Ann`, id: "question" }));
    await laptop.alerts("no, it is on hold");
    for (const text of ["meeting in five minutes", "in room 2"]) {
      await carla.post(group, [text]);
      await laptop.alerts(text);
    }
    await laptop.displays("no, it is on hold", "in room 2");
    await read(room, group);
  });

  await step("a locked screen is Away, reads nothing, and lets the phone alert", async () => {
    await setHidden(laptop.page, false);
    await laptop.open(others[0].jid);
    await system({ isScreenUnlocked: false });
    await status("away", "away");
    const id = await write(ben, "the delivery needs your signature");
    await Promise.all([laptop, phone].map(({ alerts }) => alerts("the delivery needs your signature")));
    assert.ok(!displayed.has(id));
    await system({});
    await status("available", "available");
    await eventually(async () => assert.ok(displayed.has(id)));
    await Promise.all([laptop.displays(), phone.displays()]);
  });

  await step("a message that arrived while the laptop was offline alerts once", async () => {
    await setHidden(laptop.page, true);
    for (const tab of laptop.tabs) await tab.evaluate(() => { window.asleep = true; window.socket.close(); });
    await write(carla, "sent while you were offline");
    for (const tab of laptop.tabs) await tab.evaluate(() => { window.asleep = false; window.dispatchEvent(new Event("online")); });
    for (const tab of laptop.tabs) await tab.waitForFunction(() => window.badge === 1, { polling: 50 });
    await eventually(async () => assert.ok((await laptop.raised()).includes("sent while you were offline"))); // before its push is delivered
    await laptop.alerts("sent while you were offline");
    await laptop.displays("sent while you were offline");
    await read(others[1].jid);
  });

  await step("a missed call replaces the pushed notification of its ringing", async () => {
    const signal = (name, ...media) => carla.client.send(xml("message", { to: ann.jid, type: "chat" }, xml(name, { xmlns: "urn:xmpp:jingle-message:0", id: "call" }, ...media)));
    await signal("propose", xml("description", { xmlns: "urn:xmpp:jingle:apps:rtp:1", media: "audio" }));
    await phone.displays("Voice or video call");
    await signal("retract");
    await phone.displays("Missed call");
  });
  assert.deepEqual(problems, []);
} finally {
  await Promise.all([laptop.browser.close(), phone.browser.close(), ben.client.stop(), carla.client.stop()]);
  resetSettings();
}
