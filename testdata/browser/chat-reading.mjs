// Back from leave: the read marker, the Mentions view, a full offline storage, and reloading. With SHOTS=DIR, screenshots are saved there.

import assert from "node:assert/strict";
import { execFileSync } from "node:child_process";

import { colleague, createUser, device, eventually, liftLimits, tag } from "./chat-devices.mjs";
import { browse, chat, cluster, inspectPage, muster, xml } from "./desk.mjs";

const BACKLOG = 2400;
const problems = [], complain = (text) => problems.push(text);
const resetSettings = liftLimits({ "offline.max_messages": "1" });
const [ann, ben, carla] = ["Ann", "Ben", "Carla"].map(createUser);
const peer = await colleague(carla), ward = await peer.createRoom("Ward"), lab = await peer.createRoom("Lab");
const { browser } = await browse(complain);
const tab = await device(browser, ann, { stay: false, complain }), { page } = tab;
page.on("dialog", (dialog) => dialog.accept()); // a reload with a draft

/** @type {(name: string, run: () => Promise<void>) => Promise<void>} */
async function step(name, run) {
  await run();
  console.log(`ok   chat reading: ${name}`);
}

/** @param {string} name */
async function inspect(name) {
  for (const width of process.env.SHOTS ? [1360, 390] : []) {
    await page.setViewport({ width, height: 900 });
    await page.screenshot({ path: `${process.env.SHOTS}/${name}-${width}.png` });
  }
  await inspectPage(page, name, problems);
}

async function logIn() {
  await page.locator("#name").fill(ann.jid);
  await page.locator("#pass").fill(ann.password);
  await page.keyboard.press("Enter");
  await page.waitForSelector(".rooms");
}

/** @type {(from: number, to: number) => string[]} */
const notes = (from, to) => Array.from({ length: to - from }, (_, n) => `Note ${from + n}.`);
/** @type {() => Promise<number>} */
const unread = () => page.$eval(".reading", (el) => Number(el.textContent.replace(/\D/g, "")));
/** @type {(jid: string) => Promise<unknown>} */
const isRead = (jid) => page.waitForSelector(`.talks [data-key="${jid}"]:not(:has(.unread))`);
/** @type {() => Promise<number[]>} The numbers of the notes whose ends are on the screen, above the buttons. */
const onScreen = () => page.$eval(".stream", (stream) => {
  const { top, bottom } = stream.getBoundingClientRect();
  const visible = [...stream.querySelectorAll(".msg")].filter((el) => el.getBoundingClientRect().bottom > top && el.getBoundingClientRect().bottom <= bottom - 40);
  return visible.flatMap((el) => /Note (\d+)/.exec(el.textContent)?.[1] ?? []).map(Number);
});
const readToScreenEnd = () => eventually(async () => assert.equal(await unread(), BACKLOG - 1 - (await onScreen()).at(-1)));

/** @type {(note: number) => Promise<void>} */
async function beginsAt(note) {
  await tab.shows(`Note ${note}.`, ".since + .turn .msg");
  assert((await onScreen()).includes(note));
  await readToScreenEnd();
}

/** @type {() => Promise<string[]>} */
async function mentions() {
  await tab.click("[data-do=mentions]");
  await page.waitForSelector(".mention-list[aria-busy=false]");
  return page.$$eval(".mention-list .mute", (all) => all.map((el) => el.textContent));
}

try {
  let mistake;
  await step("a room opens at the read marker, which follows the screen", async () => {
    for (const room of [lab, ward]) {
      await tab.join(room);
      await peer.post(room, [`Enjoy your leave, says ${room}`]);
      await tab.shows(room);
      await isRead(room);
    }
    await page.goto("about:blank");
    await peer.post(ward, [...notes(0, 1200), "Note 1200. @Ann please approve", ...notes(1201, BACKLOG)]);
    await peer.post(lab, ["The results are in"], xml("reply", { xmlns: "urn:xmpp:reply:0", to: `${lab}/Ann`, id: "earlier" }));
    mistake = await peer.post(lab, ["@Ann wrong room"]);
    await page.goto(tab.url);
    await logIn();

    await tab.open(ward);
    await beginsAt(0);
    await eventually(async () => {
      await page.$eval(".stream", (el) => { el.scrollTop += el.clientHeight; });
      assert((await onScreen())[0] > 250);
    });
    await readToScreenEnd();
  });

  await step("a reload keeps the login and the place", async () => {
    const next = BACKLOG - await unread();
    await page.reload();
    await beginsAt(next);
    await inspect("backlog");
  });

  await step("a mention opens in context, and no jump reads what it skips", async () => {
    assert.deepEqual(await mentions(), ["@Ann wrong room", "The results are in", "Note 1200. @Ann please approve"]);
    await inspect("mentions");
    const before = await unread();
    await tab.click(".mention-list li:last-child a");
    await tab.shows("please approve", ".found-here");
    await inspect("skipped");
    await tab.click(".latest");
    await tab.shows(`Note ${BACKLOG - 1}.`);
    await peer.post(ward, ["One more"]);
    await tab.shows("One more");
    assert.equal(await unread(), before + 1);

    await tab.click("[data-do=to-unread]");
    await tab.shows(`Note ${BACKLOG - before}.`, ".since + .turn .msg");
  });

  await step("Mark as read is one action", async () => {
    await tab.click("[data-do=read-all]");
    await tab.shows("One more");
    await isRead(ward);
    await tab.click(`.talks [data-key="${lab}"] > .tool`);
    await tab.click(".chat-menu [data-do=mark-read]");
    await isRead(lab);
  });

  await step("a live burst stays unread", async () => {
    await peer.post(ward, notes(BACKLOG, BACKLOG + 200));
    await tab.shows(`Note ${BACKLOG + 199}.`);
    await page.waitForSelector("[data-do=to-unread]");
    await tab.click("[data-do=read-all]");
    await isRead(ward);
  });

  await step("deleted messages and those behind a wall are no mentions", async () => {
    await peer.post(lab, ["Deleted"], xml("retract", { xmlns: "urn:xmpp:message-retract:1", id: mistake }));
    assert.deepEqual(await mentions(), ["The results are in", "Note 1200. @Ann please approve"]);
    await peer.client.stop();
    muster("wall", "add-members", `a-${tag}`, ann.jid);
    muster("wall", "add-members", `b-${tag}`, carla.jid);
    muster("wall", "set", tag, "--side-a", `group:a-${tag}`, "--side-b", `group:b-${tag}`);
    await eventually(async () => assert.deepEqual(await mentions(), []));
    await tab.click("#sheet [data-do=close]");

    muster("wall", "delete", tag);
    for (const side of ["a", "b"]) muster("wall", "delete-group", `${side}-${tag}`);
  });

  await step("the sender learns that the offline storage is full", async () => {
    await tab.say(ben.jid, "This one fits");
    await tab.say(ben.jid, "This one waits");
    await tab.shows("the offline storage of Ben is full");
  });

  await step("the reload after an upgrade keeps the draft and the pending message", async () => {
    await page.type("#text", "A draft");
    const served = await page.evaluate(async () => (await fetch("/chat/version")).json());
    assert.deepEqual(served, { files: await page.$eval("script", (el) => new URL(".", el.src).pathname), upgrading: false });
    await page.evaluate(() => {
      window.fetch = async () => Response.json({ files: "/chat/next/" });
      window.socket.close();
    });
    await tab.wait(() => document.dispatchEvent(new Event("visibilitychange")) && document.querySelector(".upgrade-offer"));
    await inspect("upgrade");

    await Promise.all([page.waitForNavigation(), page.click("[data-do=reload]")]);
    await tab.shows("the offline storage of Ben is full");
    assert.equal(await page.$eval("#text", (el) => el.value), "A draft");
    const client = await chat(ben), received = [];
    client.on("stanza", (stanza) => received.push(stanza.getChildText("body")));
    await eventually(async () => assert(received.includes("This one waits")));
    await client.stop();
    await page.waitForSelector(".turn.wait", { hidden: true });
  });

  await step("a duplicated tab gets no login", async () => {
    const popup = new Promise((resolve) => { page.once("popup", resolve); });
    await page.evaluate(() => { window.open(location.href); }); // with a copy of the tab's storage
    const copy = await popup;
    await copy.waitForSelector("#name");
    await copy.reload();
    await copy.waitForSelector("#name");
    await copy.close();
    assert(await page.$(".rooms"));
  });

  const newPassword = () => execFileSync(`${process.env.BIN}/muster`, ["--data", cluster().nodes[0].data, "user", "passwd", ann.jid, "--stdin"], { input: `${ann.password}\n` });
  /** @type {(revoke: () => unknown) => () => Promise<void>} The page does not learn of it, and presents its token. */
  const unnoticed = (revoke) => async () => { await tab.sleep(); revoke(); };
  for (const [name, end] of Object.entries({
    "logout": async () => {
      await page.type("#text", "Typed text");
      await tab.click("[data-do=settings]");
      await tab.click("[data-do=log-out]");
      await tab.shows("has not been sent", "dialog[open]");
      await tab.click("[data-do=log-out-now]");
      await page.waitForSelector("#name");
    },
    "sessions end": async () => { muster("sessions", "end", ann.jid); await page.waitForSelector("#name"); },
    "sessions end while it is disconnected": unnoticed(() => muster("sessions", "end", ann.jid)),
    "a new password": unnoticed(newPassword),
    "disabling": unnoticed(() => { muster("user", "disable", ann.jid); muster("user", "enable", ann.jid); }),
    "re-creation": unnoticed(() => { muster("user", "delete", ann.jid); createUser("Ann"); }),
  })) {
    await step(`the tab's login ends with ${name}`, async () => {
      await end();
      await page.reload();
      await logIn();
    });
  }
} catch (error) {
  complain(error.stack);
  if (process.env.SHOTS) await page.screenshot({ path: `${process.env.SHOTS}/failure.png` });
}
await browser.close();
resetSettings();
for (const problem of new Set(problems)) console.log(`FAIL ${problem}`);
process.exit(problems.length ? 1 : 0);
