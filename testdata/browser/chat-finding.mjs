// Forwarding, saving and linking messages, and finding and deleting files. With SHOTS=DIR, each inspected view is saved there.

import assert from "node:assert/strict";
import { execFileSync } from "node:child_process";
import { join } from "node:path";
import { setTimeout as sleep } from "node:timers/promises";

import { PATIENCE, browse, chat, cluster, inspectPage, muster, xml } from "./desk.mjs";

const problems = [], { domain, nodes } = cluster(), tag = Date.now().toString(36);
const room = `deals-${tag}@conference.${domain}`, home = `https://${nodes[0].addresses.https}`;
const [nina, ann, bob] = ["Nina", "Ann", "Bob"].map((name) => {
  const user = { jid: `${name.toLowerCase()}-${tag}@${domain}`, password: "a long enough password" };
  execFileSync(process.env.BIN + "/muster", ["--data", nodes[0].data, "user", "create", user.jid, "--name", name, "--stdin"], { input: user.password + "\n" });
  return user;
});
muster("room", "create", room, "--owner", nina.jid, "--name", "Deals");
muster("wall", "add-members", `a-${tag}`, ann.jid);
muster("wall", "add-members", `b-${tag}`, bob.jid);
muster("wall", "set", tag, "--side-a", `group:a-${tag}`, "--side-b", `group:b-${tag}`);

const { browser } = await browse((text) => problems.push(text), ["--ignore-certificate-errors"]);
let page;

/** @type {(what: string, check: () => unknown) => Promise<void>} */
async function until(what, check) {
  for (const end = Date.now() + PATIENCE; !(await check()); await sleep(50)) {
    if (Date.now() > end) throw new Error(`timeout: ${what} ${problems}\n${await page.evaluate(() => document.body.innerText)}`);
  }
}

/** @type {(selector: string, text: string) => Promise<void>} */
const shows = (selector, text) => until(`${selector} shows “${text}”`,
  () => page.$$eval(selector, (all, t) => all.some((el) => el.checkVisibility() && el.innerText.includes(t)), text));

/** @type {(selector: string) => Promise<void>} */
const click = (selector) => until(selector, () => page.$$eval(selector, ([el]) => {
  el?.click();
  return !!el;
}));

/** @type {(url: string) => Promise<number>} */
const status = async (url) => (await fetch(home + new URL(url).pathname, { method: "HEAD" })).status;

/** @type {(user: {jid: string, password: string}, url: string) => Promise<void>} Logs in on a new device. */
async function logIn(user, url) {
  await page?.browserContext().close();
  page = await (await browser.createBrowserContext()).newPage();
  page.on("pageerror", (error) => problems.push(String(error)));
  await page.setViewport({ width: 1440, height: 900 });

  await page.goto(url);
  await page.locator("#name").fill(user.jid);
  await page.locator("#pass").fill(user.password);
  await page.keyboard.press("Enter");
}

/** @type {(name: string) => Promise<void>} */
const isOpen = (name) => until(`${name} is open`, async () => (await page.title()).includes(name));

/** @type {(jid: string, name: string) => Promise<void>} */
async function open(jid, name) {
  await page.evaluate((hash) => { location.hash = hash; }, encodeURIComponent(jid));
  await isOpen(name);
}

/** @type {(text: string, name: string) => Promise<void>} Runs an action of the message with a text. */
const act = (text, name) => until(`${name} for “${text}”`, () => page.$$eval(".msg", (all, t, n) => {
  const message = all.findLast((el) => el.innerText.includes(t)), button = message?.querySelector(`[data-do=${n}]`);
  (button ?? message)?.click();
  return !!button;
}, text, name));

/** @type {(name: string) => Promise<void>} */
async function inspect(name) {
  await inspectPage(page, name, problems);
  for (const width of process.env.SHOTS ? [390, 1440] : []) {
    await page.setViewport({ width, height: 900 });
    await page.screenshot({ path: join(process.env.SHOTS, `finding-${name}-${width}.png`) });
  }
}

/** @type {(text: string, jid: string, inspected?: boolean) => Promise<void>} */
async function forward(text, jid, inspected) {
  await act(text, "forward");
  if (inspected) await inspect("recipients");

  await page.locator("#seek").fill(jid);
  await click(`[data-do=forward-to][data-jid="${jid}"]`);
  if (inspected) await inspect("forward");
  await click("[data-do=forward-now]");
}

/** @type {(text: string) => Promise<string>} */
async function linkOf(text) {
  await act(text, "message-link");
  const url = await (await page.waitForSelector("#message-link")).evaluate((el) => el.value);
  await inspect("link");
  await click("#sheet [data-do=close]");
  return url;
}

/** @type {(text: string) => Promise<void>} */
async function write(text) {
  await page.locator("#text").fill(text);
  await page.keyboard.press("Enter");
}

/** @type {() => Promise<string>} */
const fileURL = async () => (await page.waitForSelector(".msg a.file")).evaluate((el) => el.href);

/** @type {(name: string) => Promise<void>} */
const attach = (name) => page.$eval("#files", (input, n) => {
  const transfer = new DataTransfer();
  transfer.items.add(new File(["42"], n, { type: "text/plain" }));
  input.files = transfer.files;
  input.dispatchEvent(new Event("change"));
}, name);

/** @type {(name: string) => Promise<string>} Sends a file to Ann, and returns the URL that she receives. */
async function sendFile(name) {
  let url;
  const received = (stanza) => { url ??= stanza.getChild("x", "jabber:x:oob")?.getChildText("url"); };
  client.on("stanza", received);

  await attach(name);
  await write("One more");
  await until(`${name} arrives`, () => url);
  return url;
}

const client = await chat(ann);
try {
  await logIn(nina, `${home}/chat/#${encodeURIComponent(room)}`);
  await isOpen("Deals");
  await client.send(xml("message", { type: "chat", to: nina.jid, id: "m1" }, xml("body", {}, "The merger is on Friday")));
  await open(ann.jid, "Ann");
  await act("merger", "save");
  await shows("#progress", "Message saved");
  await forward("merger", bob.jid, true);
  await shows(".msg", "ethical wall");
  await open(ann.jid, "Ann");
  await forward("merger", room);
  await isOpen("Deals");
  await shows(".forwarded", "Forwarded from Ann");
  const roomLink = await linkOf("merger");
  console.log("ok   chat: a message is forwarded, but not across a wall");

  await open(ann.jid, "Ann");
  await attach("Übersicht.txt");
  await write("Here are the figures");
  const original = await fileURL(), chatLink = await linkOf("figures");
  await act("figures", "save");
  await click("[data-do=all-files]");
  await shows("#found", "Übersicht.txt");
  await page.locator("#seek").fill("ubersicht");
  await shows("#sought", "1 found.");
  await inspect("files");
  console.log("ok   chat: files are listed, and found by name");

  await page.evaluate(() => { // the page never gets the answer to this search
    const { send } = WebSocket.prototype;
    WebSocket.prototype.send = function (text) { send.call(this, text.includes("endless") ? text.replace(" id='", " id='lost-") : text); };
  });
  await page.locator("#seek").fill("endless");
  await shows(".search-progress", "Searching");
  await inspect("searching");
  await click("[data-do=search-stop]");
  await shows("#sought", "Older messages may have more");
  await page.keyboard.press("Escape");
  console.log("ok   chat: a search can be stopped");

  await forward("Übersicht", room);
  await isOpen("Deals");
  const copy = await fileURL();
  await page.hover(".msg:has(a.file)");
  await inspect("forwarded");
  await open(bob.jid, "Bob");
  await write(original);
  await fileURL();

  await logIn(ann, chatLink);
  await shows(".found-here", "figures");
  await write(original);
  await shows(".mine .msg", "Übersicht");
  await act("Übersicht", "retract");
  await click("[data-do=retract-now]");
  await shows("#sheet", "may still be downloadable");
  await page.keyboard.press("Escape");
  await page.goto(roomLink);
  await click("#sheet [data-do=join]");
  await shows(".found-here", "merger");
  await logIn(bob, chatLink);
  await shows("#sheet", "you do not have access");
  await logIn(nina, roomLink);
  await shows(".found-here", "merger");
  console.log("ok   chat: links open a message for its readers only");

  await client.send(xml("message", { type: "chat", to: nina.jid, id: "m2" },
    xml("retract", { xmlns: "urn:xmpp:message-retract:1", id: "m1" }), xml("store", { xmlns: "urn:xmpp:hints" })));
  await client.iqCaller.get(xml("ping", { xmlns: "urn:xmpp:ping" }), domain);
  await click("[data-do=saved]");
  await shows("#saved li:first-child", "figures");
  await shows("#saved li:last-child", "was deleted");
  await inspect("saved");
  await click("#saved li:last-child [data-do=unsave]");
  await shows("#saved li:last-child", "figures");
  await click("[data-do=show-saved]");
  await shows(".found-here", "figures");
  console.log("ok   chat: saved messages follow the user, and their deletion");

  await act("Übersicht", "retract");
  await shows("#sheet", "its link stops working");
  await inspect("delete");
  assert.equal(await status(original), 200);
  await click("[data-do=retract-now]");
  await shows(".msg", "You deleted this message");
  await until("the download ends", async () => await status(original) === 404);
  await page.waitForSelector("#sheet[open]", { hidden: true });
  assert.equal(await status(copy), 200);
  assert.deepEqual(problems, []);
  console.log("ok   chat: the uploader's deletion ends the download, and a forwarded copy stays");

  await client.send(xml("presence"));
  const walled = await sendFile("walled.txt");
  const other = await chat(nina);
  for (const each of [client, other]) {
    await each.iqCaller.set(xml("prefs", { xmlns: "urn:xmpp:mam:2", default: "never" }));
  }
  await other.stop();

  const unarchived = await sendFile("unarchived.txt");
  await act("unarchived.txt", "retract");
  await click("[data-do=retract-now]");
  await shows("#sheet", "may still be downloadable");
  assert.equal(await status(unarchived), 200);
  await page.keyboard.press("Escape");
  console.log("ok   chat: the uploader is warned if the download continues");

  muster("wall", "add-members", `b-${tag}`, nina.jid);
  await act("walled.txt", "retract");
  await click("[data-do=retract-now]");
  await shows("body", "ethical wall");
  await until("the download ends", async () => await status(walled) === 404);
  console.log("ok   chat: a wall refuses the deletion, but the download ends");
} finally {
  await Promise.all([browser.close(), client.stop()]);
  muster("wall", "delete", tag);
  muster("room", "destroy", room);
}
