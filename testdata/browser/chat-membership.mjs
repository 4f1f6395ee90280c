// The web chat's memberships, group chats, slow joins and message search.
// With SHOTS=DIR, each inspected view is saved there.

import assert from "node:assert/strict";
import { execFileSync } from "node:child_process";
import { join } from "node:path";

import { PATIENCE, browse, chat, cluster, inspectPage, muster, xml } from "./desk.mjs";

const MUC = "http://jabber.org/protocol/muc";
const problems = [], { domain, nodes } = cluster();
const tag = Date.now().toString(36); // the test can run again on the same cluster
const [ann, ben, carla, dan] = ["Ann", "Ben", "Carla", "Dan"].map((name) => {
  const user = { name, jid: `${name.toLowerCase()}-${tag}@${domain}`, password: "a long enough password" };
  execFileSync(process.env.BIN + "/muster", ["--data", nodes[0].data, "user", "create", user.jid, "--name", name, "--stdin"], { input: user.password + "\n", stdio: "pipe" });
  return user;
});
const [desk, lobby, ward] = ["desk", "lobby", "ward"].map((name) => `${name}-${tag}@conference.${domain}`);

const { browser, page } = await browse((text) => problems.push(text));
const step = async (name, fn) => {
  await fn();
  console.log(`ok   chat: ${name}`);
};
const until = async (what, check) => {
  for (const end = Date.now() + PATIENCE; !(await check());) {
    if (Date.now() > end) throw new Error(`${what}: not within ${PATIENCE / 1000} s`);
    await new Promise((resolve) => { setTimeout(resolve, 50); });
  }
};
const text = (selector) => page.evaluate((s) => document.querySelector(s)?.innerText ?? "", selector);
const shows = (selector, wanted) => until(`${selector} shows “${wanted}”`, async () => (await text(selector)).includes(wanted));
const gone = (selector) => page.waitForSelector(selector, { hidden: true });
const press = (selector) => page.locator(selector).click();
const open = (jid) => page.evaluate((to) => { location.hash = encodeURIComponent(to); }, jid);
const openJID = () => page.evaluate(() => decodeURIComponent(location.hash.slice(1)));
const opened = (name) => until(`“${name}” is open`, async () => await text("#talk h1") === name);
const row = (jid) => `.talks [data-key="${jid}"]`;
const hits = (count) => until(`${count} hits`, async () => !(await text("#sought")).includes("so far") && (await page.$$("#found [data-do=to]")).length === count);
async function inspect(name) {
  await inspectPage(page, name, problems);
  if (process.env.SHOTS) await page.screenshot({ path: join(process.env.SHOTS, `${name}.png`) });
}
async function pick(...users) {
  for (const { jid } of users) {
    await page.locator("#seek").fill(jid);
    await page.waitForSelector(`[data-do=pick][aria-selected=true][data-jid="${jid}"]`);
    await page.keyboard.press("Enter");
    await page.waitForSelector(`.picked [title="${jid}"]`);
  }
}
async function say(words) {
  await page.waitForSelector("#text", { visible: true }); // it is hidden until a room is joined
  await page.focus("#text");
  await page.keyboard.sendCharacter(words);
  await page.keyboard.press("Enter");
  await shows(".words", words);
}
const bookmarks = (client) => client.iqCaller.get(xml("query", "jabber:iq:private", xml("storage", "storage:bookmarks"))).then(String);

const [benClient, danClient] = await Promise.all([chat(ben), chat(dan)]), received = [];
benClient.on("stanza", (s) => received.push(String(s)));
const receives = (part) => until(`Ben receives ${part}`, () => received.some((s) => s.includes(part)));
const enter = async (room) => {
  await benClient.send(xml("presence", { to: `${room}/Ben` }, xml("x", MUC)));
  await receives(`from="${room}/Ben"`);
};
const post = (to, body, type = "groupchat") => benClient.send(xml("message", { to, type }, xml("body", {}, body)));
try {
  muster("room", "create", desk, "--owner", ben.jid, "--name", "Desk", "--members-only", "--hidden");
  muster("room", "create", lobby, "--owner", ben.jid, "--name", "Lobby");
  await enter(desk);
  await page.evaluateOnNewDocument(() => {
    const { send } = WebSocket.prototype;
    WebSocket.prototype.send = function hold(stanza) { // keeps the order, for the stream's counters
      if (window.held && (window.held.length || stanza.startsWith("<presence to="))) window.held.push(() => send.call(this, stanza));
      else send.call(this, stanza);
    };
  });
  await page.goto(`https://${nodes[0].addresses.https}/chat/`);
  await page.locator("#name").fill(ann.jid);
  await page.locator("#pass").fill(ann.password);
  await page.$eval("[name=stay]", (el) => { el.checked = true; });
  await page.keyboard.press("Enter");
  await page.waitForSelector("#chat:not([hidden])");

  await step("a user group's room appears without a join, and a removal is explained", async () => {
    muster("usergroup", "add", `Desk${tag}`, ann.jid);
    muster("room", "add-group", desk, `Desk${tag}`);
    await post(desk, "invoice from the desk");
    await shows(row(desk), "invoice from the desk");
    await shows(`${row(desk)} .unread`, "1");
    await open(desk);
    await opened("Desk");
    muster("usergroup", "remove", `Desk${tag}`, ann.jid);
    await shows(".barred", "You were removed");
    muster("room", "affiliation", desk, ann.jid, "member");
    await gone(".barred");
    await say("Back again");
    await receives("Back again");
  });

  await step("a join shows its progress, and does not replace a conversation that was opened since", async () => {
    await open(lobby);
    await page.evaluate(() => { window.held = []; });
    await press("#sheet [data-do=join]");
    await shows("#progress", "Joining");
    await open(ben.jid);
    await page.waitForFunction(() => document.querySelector("#talk h1")?.innerText.toLowerCase().startsWith("ben"));
    await page.evaluate(() => { for (const send of window.held) send(); window.held = undefined; });
    await gone("#progress p");
    await page.waitForSelector(row(lobby));
    assert.equal(await openJID(), ben.jid);
  });

  let group;
  await step("adding people to a chat starts a group chat without its history", async () => {
    await say("Between us");
    await press("[data-do=invite], [data-do=add-people]");
    await shows("#leap", "not shared");
    await pick(carla);
    await inspect("add-people");
    await page.keyboard.press("Enter");
    await opened("Ben, Carla");
    group = await openJID();
    await say("Lunch at noon");
    await receives("<invite");
    await until("Ben's bookmark", async () => (await bookmarks(benClient)).includes(group));
    await enter(group);
    await receives("Lunch at noon");
    assert(!(await text(".words")).includes("Between us"));
  });

  await step("a new conversation with the same people opens that group chat, and members are added to it", async () => {
    await open(desk);
    await press("[data-do=new-conversation]");
    await pick(carla, ben);
    await press("[data-do=picked]");
    await opened("Ben, Carla");
    assert.equal(await openJID(), group);
    await press("[data-do=invite], [data-do=add-people]");
    await pick(dan);
    await press("[data-do=picked]");
    await opened("Ben, Carla, Dan");
    await until("Dan's bookmark", async () => (await bookmarks(danClient)).includes(group));
  });

  await step("the search pages, filters, and names an archive that refuses", async () => {
    for (let n = 0; n < 60; n++) await post(ann.jid, `invoice ${n}`, "chat");
    await shows(row(ben.jid), "invoice 59");
    await say("my invoice");
    await receives("my invoice");
    muster("room", "configure", lobby, "--archive", "false");
    await press("[data-do=leap]");
    await page.locator("#seek").fill("invoice");
    await press("#found [data-do=search]");
    await hits(50);
    await shows("#sought", "could not be searched: Lobby");
    await inspect("message-search");
    await press("[data-do=search-on]");
    await hits(62);
    await page.select("#leap [name=sender]", ann.jid);
    await hits(1);
    await page.select("#leap [name=sender]", ben.jid);
    await page.select("#leap [name=conversation]", desk);
    await hits(1);
    await shows("#found", "from the desk");
    for (const [day, count] of [["2001-01-01", 0], ["2999-01-01", 1]]) {
      await page.$eval("#leap [name=to]", (el, value) => { el.value = value; el.dispatchEvent(new Event("change", { bubbles: true })); }, day);
      await hits(count);
    }
    await press("[data-do=to]");
    await shows(".found-here", "invoice from the desk");
  });

  await step("a room and a group chat that were left stay away after a reload", async () => {
    for (const jid of [desk, group]) {
      await open(jid);
      await opened(jid === desk ? "Desk" : "Ben, Carla, Dan");
      await press("[data-do=leave-room]");
      await press("#sheet [data-do=leave-now]");
      await gone(row(jid));
    }
    await until("Ann is no member", () => !muster("room", "show", group).includes(ann.jid));
    await post(desk, "@Ann are you there?");
    await receives("are you there");
    await page.reload();
    await page.waitForSelector(row(lobby));
    await page.waitForSelector(row(ben.jid));
    assert.equal(await page.$(`${row(desk)}, ${row(group)}, [data-do=refuse]`), null);
  });

  await step("without members' bookmarks, a mention lists the room until the member joins", async () => {
    muster("settings", "set", "rooms.member_bookmarks", "false");
    muster("room", "create", ward, "--owner", ben.jid, "--name", "Ward", "--members-only");
    muster("room", "affiliation", ward, ann.jid, "member");
    await enter(ward);
    await post(ward, "@Ann bed 4");
    await receives("bed 4");
    await page.reload();
    await shows(row(ward), "bed 4");
    await open(ward);
    await opened("Ward");
    await shows(".words", "bed 4");
    await press(".barred [data-do=join]");
    await say("On my way");
    await receives("On my way");
    muster("room", "destroy", ward);
  });
  assert.deepEqual(problems, []);
} finally {
  muster("settings", "set", "rooms.member_bookmarks", "true");
  await Promise.all([browser.close(), benClient.stop(), danClient.stop()]);
  for (const room of [desk, lobby]) muster("room", "destroy", room);
}
