// The web chat's sidebar on two devices: tabs, favorites, muting, closing, marking as unread, and the order of rows.
// With SHOTS=DIR, each inspected view is saved there.

import assert from "node:assert/strict";
import { join } from "node:path";

import { colleague, createUser, device, eventually } from "./chat-devices.mjs";
import { browse, chat, inspectPage, xml } from "./desk.mjs";

const problems = [], complain = (text) => problems.push(text);
const [ann, ben, carla, dan] = ["Ann", "Ben", "Carla", "Dan"].map(createUser);
const [bens, carlas, dans] = await Promise.all([ben, carla, dan].map(colleague));
const room = await carlas.createRoom("Operations"), desk = await chat(ann, { resource: "desk" });
const { browser } = await browse(complain);

const step = async (name, fn) => {
  await fn();
  console.log(`ok   sidebar: ${name}`);
};
const row = (jid) => `.talks [data-key="${jid}"]`;
const listed = (on, list, jids) => eventually(async () => {
  assert.deepEqual(await on.page.$$eval(`[data-key=${list}] > [data-key]`, (rows) => rows.map((li) => li.dataset.key)), jids);
});
const choose = async (on, jid, action) => {
  await on.click(`${row(jid)} [data-do=chat-menu]`);
  await on.click(`.chat-menu [data-do=${action}]`);
};
const items = async (node) => String(await desk.iqCaller.get(xml("pubsub", "http://jabber.org/protocol/pubsub", xml("items", { node }))));

async function inspect({ page }, name) {
  await inspectPage(page, name, problems);
  for (const [width, value] of process.env.SHOTS ? [[390, "dark"], [1440, "light"]] : []) {
    await page.setViewport({ width, height: 800 });
    await page.emulateMediaFeatures([{ name: "prefers-color-scheme", value }]);
    await page.screenshot({ path: join(process.env.SHOTS, `sidebar-${name}-${width}.png`) });
  }
}

try {
  const laptop = await device(browser, ann, { complain }), phone = await device(browser, ann, { phone: true, complain });
  const both = (check) => Promise.all([laptop, phone].map(check));
  const { page } = laptop;

  await step("a room without messages is below an unread chat", async () => {
    await bens.post(ann.jid, ["Lunch?"]);
    await page.waitForSelector(`${row(ben.jid)} .unread`);
    await laptop.join(room);
    await listed(laptop, "talks", [ben.jid, room]);
  });

  await step("favorites are a roster group and a pinned bookmark", async () => {
    await carlas.post(ann.jid, ["The report is ready"]);
    await choose(laptop, carla.jid, "favorite");
    await laptop.click(".card-side [data-do=favorite]");
    await both((on) => listed(on, "favorites", [carla.jid, room]));
    assert.match(String(await desk.iqCaller.get(xml("query", "jabber:iq:roster"))), /<group>Favorites<\/group>/);
    assert.match(await items("urn:xmpp:bookmarks:1"), /<pinned xmlns="urn:xmpp:bookmarks-pinning:0"/);
    await choose(phone, room, "favorite");
    await both((on) => listed(on, "favorites", [carla.jid]));
  });

  await step("a muted chat does not count", async () => {
    await laptop.wait(() => document.title.startsWith("(2)"));
    await choose(phone, ben.jid, "mute");
    await both((on) => on.page.waitForSelector(`${row(ben.jid)}.muted .unread`));
    await laptop.wait(() => document.title.startsWith("(1)"));
    await choose(laptop, room, "mute");
    await laptop.wait(() => document.querySelector("#notify").value === "never");
    await choose(laptop, room, "mute");
    await laptop.wait(() => document.querySelector("#notify").value === "mention");
  });

  await step("a chat is marked as unread with the keyboard, and the read marker stays", async () => {
    await page.focus(`${row(carla.jid)} a`);
    await page.keyboard.press("Enter");
    await both((on) => on.page.waitForSelector(`${row(carla.jid)}:not(.new)`));
    await inspect(laptop, "card");
    const markers = await items("urn:xmpp:mds:displayed:0");
    await page.focus(`${row(carla.jid)} a`);
    for (const key of ["Tab", "Enter", "Escape", "Enter", "End"]) await page.keyboard.press(key);
    await laptop.shows("Mark as unread", ":focus");
    await page.keyboard.press("Enter");
    await both((on) => on.page.waitForSelector(`${row(carla.jid)} .unread.marked`));
    assert.equal(await items("urn:xmpp:mds:displayed:0"), markers);
    await page.reload();
    await page.waitForSelector(`${row(carla.jid)} .unread.marked`);
    await inspect(laptop, "chats");
    await page.click(row(ben.jid), { button: "right" });
    await page.waitForSelector(".chat-menu");
    await inspect(laptop, "menu");
    await page.keyboard.press("Escape");
    await phone.open(carla.jid);
    await page.waitForSelector(`${row(carla.jid)}:not(.new)`);
    await phone.close();
  });

  await step("a closed chat returns with the next message, and stays muted", async () => {
    await page.click(`${row(ben.jid)} a`);
    await choose(laptop, ben.jid, "close-chat");
    await both((on) => listed(on, "talks", [room]));
    await page.reload();
    await page.waitForSelector(".rooms");
    await listed(laptop, "talks", [room]);
    await bens.post(ann.jid, ["Tomorrow, then"]);
    await both((on) => on.page.waitForSelector(`${row(ben.jid)}.muted .unread`));
  });

  await step("a new conversation comes first although the pointer rests on the list", async () => {
    await page.hover(row(room));
    await dans.post(ann.jid, ["The server room is flooding"]);
    await listed(laptop, "talks", [dan.jid, ben.jid, room]);
  });

  await step("the tab Chats counts unread chats while the contacts are displayed", async () => {
    await laptop.click("#tab-contacts");
    await laptop.shows("Carla", '[data-key="people Favorites"]');
    await laptop.shows("1 unread chat", "#tab-chats");
    await inspect(laptop, "contacts");
    await laptop.click("[data-do=settings]");
    await inspect(laptop, "settings");
  });

  await step("a chosen language is loaded, and stays after a reload", async () => {
    await page.select("#language", "zh-CN");
    await laptop.shows("设置", "#sheet-title");
    await page.reload();
    await laptop.shows("搜索", ".jump");
    assert.equal(await page.evaluate(() => document.documentElement.lang), "zh-CN");
  });
} catch (e) {
  complain(e.stack);
}
await browser.close();
for (const p of new Set(problems)) console.log("FAIL " + p);
process.exit(problems.length ? 1 : 0);
