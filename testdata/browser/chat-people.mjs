// Chinese names, IME input, and the names, availability and notices in the web chat's rooms.
// With SHOTS=DIR, each inspected view is saved there.

import assert from "node:assert/strict";
import { join } from "node:path";

import { MUC, colleague, createUser, device, eventually, tag } from "./chat-devices.mjs";
import { browse, inspectPage, muster, xml } from "./desk.mjs";

const problems = [], complain = (text) => problems.push(text);
const [ann, li, ben, dan] = ["Ann", "Ming", "Ben", "Dan"].map(createUser);
muster("user", "name", li.jid, "李小明");
const peer = await colleague(li), received = []; // his nickname is Carla
peer.client.on("stanza", (s) => received.push(String(s)));
const receives = (...parts) => eventually(async () => assert.ok(received.some((s) => parts.every((part) => s.includes(part))), parts.join(" ")));
const step = async (name, fn) => { await fn(); console.log(`ok   chat: ${name}`); };
const { browser } = await browse(complain);

try {
  const { page, click, shows, wait, join: enter } = await device(browser, ann, { complain });
  const inspect = async (name) => {
    await inspectPage(page, name, problems);
    for (const width of process.env.SHOTS ? [390, 1360] : []) {
      await page.setViewport({ width, height: 700 });
      await page.screenshot({ path: join(process.env.SHOTS, `${name}-${width}.png`) });
    }
  };
  const pick = async (term, { jid }) => {
    await page.locator("#seek").fill(term);
    await click(`[data-do=pick][data-jid="${jid}"]`);
    await page.waitForSelector(`.picked [title="${jid}"]`);
  };

  let group;
  await step("the directory finds pinyin initials, and words in any order", async () => {
    await click("[data-do=new-conversation]");
    await pick("lxm", li);
    await pick(`${tag} ben`, ben);
    await click("[data-do=picked]");
    await shows("Ben, 李小明", "#talk h1");
    group = await page.evaluate(() => decodeURIComponent(location.hash.slice(1)));
    await receives("<invite");
  });

  await step("a group chat shows the account's name, and who is added", async () => {
    await peer.join(group);
    await peer.post(group, ["早上好"]);
    await shows("李小明", ".words h3");

    await click("[data-do=invite], [data-do=add-people]");
    await pick(dan.jid, dan);
    await click("[data-do=picked]");
    await shows("Dan was added to the group chat.");
    await receives("<body>Dan was added");
  });

  await step("the mention picker finds pinyin, and shows the occupant's availability", async () => {
    await peer.client.send(xml("presence", { to: `${group}/Carla` }, xml("show", {}, "dnd")));
    await page.type("#text", "@xiaom");
    await shows("李小明Do not disturb", "#mentions");
    await inspect("people");
    await page.keyboard.press("Enter");
  });

  await step("the Enter that confirms IME input sends nothing, in Chromium's and in Safari's order of events", async () => {
    const input = await page.createCDPSession();
    const confirm = () => input.send("Input.dispatchKeyEvent", { type: "rawKeyDown", key: "Enter", windowsVirtualKeyCode: 229 });
    await input.send("Input.imeSetComposition", { text: "nihao", selectionStart: 5, selectionEnd: 5 });
    await confirm();
    await input.send("Input.insertText", { text: "你好" });
    await confirm();

    await page.keyboard.type("!\n");
    await receives("<body>@Carla 你好!</body>", `xmpp:${li.jid}`);
  });

  await step("the room sees the user's availability, and a reload keeps it, the notice and an absent author's name", async () => {
    await click("[data-do=presence]");
    await click("#sheet [value=dnd]");
    await page.evaluate(() => document.querySelector("#sheet form")?.requestSubmit());
    await receives(`${group}/Ann`, "<show>dnd");

    await peer.client.send(xml("presence", { to: `${group}/Carla`, type: "unavailable" }));
    await page.reload();
    await shows("Dan was added to the group chat.");
    await shows("李小明", ".words h3");
    received.length = 0;
    await peer.join(group);
    await receives(`${group}/Ann`, "<show>dnd");
  });

  await step("a message from a room's anonymous time keeps its nickname, even for a moderator", async () => {
    const room = await peer.createRoom("Survey");
    const showJIDs = (to) => peer.client.iqCaller.set(xml("query", `${MUC}#owner`,
      xml("x", { xmlns: "jabber:x:data", type: "submit" }, xml("field", { var: "muc#roomconfig_whois" }, xml("value", {}, to)))), room);
    await showJIDs("moderators");
    await peer.post(room, ["in confidence"]);
    await showJIDs("anyone");
    await peer.post(room, ["in the open"]);
    await enter(room);
    await shows("in the open");

    muster("room", "affiliation", room, ann.jid, "admin");
    await page.reload();
    await wait(() => [...document.querySelectorAll(".words h3")].map((h) => h.textContent).join() === "Carla,李小明");
  });
  assert.deepEqual(problems, []);
} finally {
  await Promise.all([browser.close(), peer.client.stop()]);
}
