// Users, web chat devices and a scripted colleague, for the web chat's tests.

import { execFileSync } from "node:child_process";
import { setTimeout as sleep } from "node:timers/promises";

import { PATIENCE, chat, cluster, muster, xml } from "./desk.mjs";

/** @typedef {{jid: string, password: string}} User */

export const MUC = "http://jabber.org/protocol/muc";
export const tag = Date.now().toString(36); // a script can run again on the same cluster

/** @type {(name: string) => User} */
export function createUser(name) {
  const user = { jid: `${name.toLowerCase()}-${tag}@${cluster().domain}`, password: "a long enough password" };
  execFileSync(process.env.BIN + "/muster", ["--data", cluster().nodes[0].data, "user", "create", user.jid, "--name", name, "--stdin"],
    { input: user.password + "\n", stdio: "pipe" });
  return user;
}

/** @type {(check: () => Promise<void>) => Promise<void>} Repeats a check until it does not throw. */
export async function eventually(check) {
  for (const end = Date.now() + PATIENCE; ; await sleep(100)) {
    try { return await check(); } catch (error) { if (Date.now() > end) throw error; }
  }
}

/** @type {(more?: Record<string, string>) => () => void} Lifts the clients' rate limits. The result resets the settings. */
export function liftLimits(more) {
  const settings = { "c2s.stanza_rate": "100000", "c2s.byte_rate": "100000000", ...more };
  for (const pair of Object.entries(settings)) muster("settings", "set", ...pair);
  return () => { for (const name of Object.keys(settings)) muster("settings", "reset", name); };
}

/** @param {User} user */
export async function colleague(user) {
  const client = await chat(user, { resource: crypto.randomUUID() }), seen = new Set();
  client.on("stanza", (s) => seen.add(s.is("presence") ? s.attrs.from : s.attrs.type === "groupchat" && s.attrs.id));
  const receives = (what) => eventually(async () => { if (!seen.has(what)) throw new Error(`${user.jid} did not receive ${what}`); });
  const join = async (room) => {
    await client.send(xml("presence", { to: `${room}/Carla` }, xml("x", MUC)));
    await receives(`${room}/Carla`);
  };
  return {
    client,
    join,
    /** @type {(name: string) => Promise<string>} */
    async createRoom(name) {
      const room = `${name.toLowerCase()}-${tag}@conference.${cluster().domain}`;
      const field = (key, value) => xml("field", { var: "muc#roomconfig_" + key }, xml("value", {}, value));
      await join(room);
      const form = xml("x", { xmlns: "jabber:x:data", type: "submit" }, field("persistentroom", "1"), field("roomname", name));
      await client.iqCaller.set(xml("query", MUC + "#owner", form), room);
      return room;
    },
    /** @type {(to: string, texts: string[], extra?: object) => Promise<string>} Returns the last message's ID. */
    async post(to, texts, extra) {
      const type = to.includes("@conference.") ? "groupchat" : "chat", ids = texts.map(() => crypto.randomUUID());
      await Promise.all(texts.map((text, n) => client.send(xml("message", { to, type, id: ids[n] }, xml("body", {}, text), extra))));
      if (type === "groupchat") await receives(ids.at(-1));
      return ids.at(-1);
    },
  };
}

/** Runs in a page, whose connections then fail while window.asleep is set. */
export function interruptible() {
  const { send } = WebSocket.prototype;
  WebSocket.prototype.send = function (data) { if (window.asleep) this.close(); else send.call(window.socket = this, data); };
}

/**
 * Logs in to the web chat, by default in a browser profile of its own.
 * @param {import("puppeteer-core").Browser} browser
 * @param {User} user
 * @param {{node?: number, phone?: boolean, stay?: boolean, context?: import("puppeteer-core").BrowserContext, prepare?: string | (() => void), complain: (text: string) => void}} options prepare runs before the page's scripts
 */
export async function device(browser, user, { node = 0, phone = false, stay = true, context, prepare, complain }) {
  const page = await (context ?? await browser.createBrowserContext()).newPage(), url = `https://${cluster().nodes[node].addresses.https}/chat/`;
  const wait = (fn, ...args) => page.waitForFunction(fn, { polling: 50 }, ...args);
  const click = (selector) => wait((s) => { const el = document.querySelector(s); el?.click(); return !!el; }, selector);
  const shows = (text, selector = ".words") => wait((s, t) => document.querySelector(s)?.textContent.includes(t), selector, text);
  page.setDefaultTimeout(PATIENCE);
  page.on("pageerror", (e) => { if (!e.message.includes("five or more STUN")) complain(e.stack); }); // Firefox reports this advice as an error
  page.on("console", (m) => { if (m.type() === "error" && !/WebSocket|Failed to load|SSL/.test(m.text())) complain(m.text()); });
  await page.setViewport(phone ? { width: 390, height: 800 } : { width: 1360, height: 900 });
  if (!(await browser.version()).includes("firefox")) await page.emulateFocusedPage(true);
  await page.evaluateOnNewDocument(interruptible);
  if (prepare) await page.evaluateOnNewDocument(prepare);
  await page.goto(url);
  await page.waitForSelector("#door:not([hidden])");
  await page.$eval("#name", (name, { jid, password }, checked) => {
    [name.value, name.form.password.value, name.form.stay.checked] = [jid, password, checked];
    name.form.requestSubmit();
  }, user, stay);
  await page.waitForSelector(".hello h1");
  /** @param {string} jid */
  const open = (jid) => page.evaluate((to) => { location.hash = encodeURIComponent(to); }, jid);
  return {
    page, url, user, wait, click, shows, open,
    async close() {
      await open("");
      await wait(() => document.querySelector(".stream").hidden);
    },
    /** @param {string} room */
    async join(room) {
      await open(room);
      await click("#sheet [data-do=join]");
      await page.waitForSelector(".stream:not([hidden])");
    },
    /** @type {(to: string, text: string) => Promise<void>} */
    async say(to, text) {
      await open(to);
      await page.waitForSelector(".stream:not([hidden])");
      await page.focus("#text");
      await page.keyboard.sendCharacter(text);
      await page.$eval("#write", (form) => form.requestSubmit());
      await shows(text);
    },
    /** @param {string} words jumps to the first search result */
    async jump(words) {
      await click("[data-do=search-here]");
      await page.keyboard.sendCharacter(words);
      await wait(() => { document.querySelector("[data-do=search-on]")?.click(); return document.querySelector("[data-do=to]"); });
      await click("[data-do=to]");
      await shows(words, ".found-here");
    },
    sleep: () => page.evaluate(() => { window.asleep = true; window.socket.close(); }),
    wake: () => page.evaluate(() => { window.asleep = false; window.dispatchEvent(new Event("online")); }),
  };
}
