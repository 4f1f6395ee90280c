// The web chat's main path in Firefox: login, a chat, a room, an alert and a reload.

import assert from "node:assert/strict";

import { colleague, createUser, eventually } from "./chat-devices.mjs";
import { PATIENCE, cluster, firefox } from "./desk.mjs";
import { isTopRow, newestIsUncovered } from "./screen.mjs";

const problems = [], [ann, carla] = ["Ann", "Carla"].map(createUser), peer = await colleague(carla), received = [];
peer.client.on("stanza", (s) => received.push(s.getChildText("body")));
const browser = await firefox({ "permissions.default.desktop-notification": 1, "alerts.useSystemBackend": false });

try {
  const page = await browser.newPage();
  page.setDefaultTimeout(PATIENCE);
  page.on("pageerror", (e) => problems.push(e.message));
  const wait = (fn, ...args) => page.waitForFunction(fn, { polling: 100 }, ...args);
  const shows = (selector, text) => wait((s, t) => document.querySelector(s)?.textContent.includes(t), selector, text);
  const open = (jid) => page.evaluate((to) => { location.hash = encodeURIComponent(to); }, jid);
  const step = async (name, fn) => { await fn(); console.log(`ok   firefox: ${name}`); };
  const say = async (text) => {
    await page.waitForSelector(".stream:not([hidden])");
    await page.type("#text", text);
    await page.keyboard.press("Enter");
    await eventually(async () => assert.ok(received.includes(text), `Carla did not receive “${text}”`));
  };
  const notifications = () => page.evaluate(async () => {
    const registration = await navigator.serviceWorker?.getRegistration("/chat/");
    return [...await registration?.getNotifications() ?? [], ...window.notifications].map(({ title }) => title);
  });
  await page.evaluateOnNewDocument(() => {
    window.notifications = new Set(); // those that no service worker displays
    window.Notification = class extends Notification {
      constructor(...all) { super(...all); window.notifications.add(this); }
      close() { super.close(); window.notifications.delete(this); }
    };
  });

  await step("login", async () => {
    await page.setViewport({ width: 1360, height: 900 });
    await page.goto(`https://${cluster().nodes[0].addresses.https}/chat/`);
    await page.waitForSelector("#door:not([hidden])");
    await page.$eval("[name=stay]", (box) => { box.checked = true; });
    await page.type("#name", ann.jid);
    await page.type("#pass", ann.password);
    await page.keyboard.press("Enter");
    await page.waitForSelector(".hello h1");
  });

  await step("a chat", async () => {
    await open(carla.jid);
    await say("good morning");
    await peer.post(ann.jid, ["*welcome* back"]);
    await shows(".words strong", "welcome");
    await wait(newestIsUncovered);
    await wait(isTopRow, carla.jid);
  });

  const room = await peer.createRoom("Ward");
  await step("a room", async () => {
    await open(room);
    await (await page.waitForSelector("#sheet [data-do=join]", { visible: true })).click();
    await shows("#talk", "Ward");
    await say("hello all");
    await peer.post(room, ["hello Ann"]);
    await shows(".words", "hello Ann");
  });

  await step("a message in another conversation alerts until it is read", async () => {
    await peer.post(ann.jid, ["can you call me?"]);
    await eventually(async () => assert.deepEqual(await notifications(), ["Carla"]));
    await wait(() => document.title.startsWith("(1)"));
    await open(carla.jid);
    await shows(".words", "can you call me?");
    await eventually(async () => assert.deepEqual(await notifications(), []));
  });

  await step("a reload keeps the login, the history and the room", async () => {
    await page.reload();
    await shows(".words", "good morning");
    await shows(".talks", "Ward");
    await open(room);
    await shows(".words", "hello Ann");
    await say("still here");
  });
  assert.deepEqual(problems, []);
} finally {
  await Promise.all([browser.close(), peer.client.stop()]);
}
