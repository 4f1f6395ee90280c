// A working day in the web chat for two users with two devices each, with sleep, a node failure and a weekend's backlog.
// After each part, every device's unread badges must match the message archive. With SHOTS=DIR, screenshots are saved there.

import assert from "node:assert/strict";

import { MUC, colleague, createUser, device, eventually, liftLimits } from "./chat-devices.mjs";
import { browse, chat, cluster, demo, inspectPage, muster, xml } from "./desk.mjs";

const [MAM, RSM, RETRACT, CORRECT] = ["urn:xmpp:mam:2", "http://jabber.org/protocol/rsm", "urn:xmpp:message-retract:1", "urn:xmpp:message-correct:0"];
const problems = [], complain = (text) => problems.push(text);
const resetSettings = liftLimits({ "c2s.resume_timeout": "2s" });
const [ann, ben, carla] = ["Ann", "Ben", "Carla"].map((name) => ({ ...createUser(name), name }));
const { browser } = await browse(complain);
const auditors = new Map(), devices = [];
let team, killed;

/** @type {(name: string, fn: () => Promise<void>) => Promise<void>} */
const step = async (name, fn) => {
  const start = Date.now();
  await fn();
  console.log(`ok   chat day: ${name} (${((Date.now() - start) / 1000).toFixed(1)} s)`);
};
/** @type {(prefix: string, length: number) => string[]} */
const series = (prefix, length) => Array.from({ length }, (_, n) => `${prefix} ${n}.`);

/**
 * Counts unread messages from the archives and read markers, without the server's conversation list.
 * @param {typeof ann} user
 * @returns {Promise<Record<string, number | string>>} by JID; "@3" is three with a mention
 */
async function unreadInArchive(user) {
  if (auditors.get(user)?.status !== "online") auditors.set(user, await chat(user, { resource: "audit" }));
  const client = auditors.get(user), results = [], unread = {};
  const collect = (s) => { if (s.getChild("result", MAM)) results.push(s.getChild("result")); };
  client.on("stanza", collect);
  for (const owner of [undefined, team]) {
    for (let fin; fin?.attrs.complete !== "true";) {
      const set = xml("set", RSM, xml("max", {}, "250"), fin && xml("after", {}, fin.getChild("set").getChildText("last")));
      fin = (await client.iqCaller.request(xml("iq", { type: "set", to: owner }, xml("query", MAM, set)))).getChild("fin");
    }
  }
  client.off("stanza", collect);
  const stored = await client.iqCaller.get(xml("pubsub", "http://jabber.org/protocol/pubsub", xml("items", { node: "urn:xmpp:mds:displayed:0" })));
  const markers = stored.getChild("items").children.map((item) => item.getChild("displayed").getChild("stanza-id").attrs.id);
  for (const result of results) {
    const m = result.getChild("forwarded").getChild("message"), { from, to, type } = m.attrs;
    const mine = from.startsWith(user.jid) || from === `${team}/${user.name}`, [jid] = (mine && type === "chat" ? to : from).split("/");
    const readable = ["chat", "groupchat"].includes(type) && ["body", "encrypted", "propose"].some((name) => m.getChild(name));
    if (readable && !m.getChild("replace") && !m.getChild("retract") && !mine) unread[jid] = [...unread[jid] ?? [], m];
    if (markers.includes(result.attrs.id)) unread[jid] = [];
  }
  return Object.fromEntries(Object.entries(unread).filter(([, all]) => all.length)
    .map(([jid, all]) => [jid, all.some((m) => m.getChildText("body")?.includes("@" + user.name)) ? "@" + all.length : all.length]));
}

/** @type {(user: typeof ann, counts: Record<string, number | string>) => Promise<void>} */
async function expectUnread(user, counts) {
  for (const { page } of devices.filter((d) => d.user === user)) {
    await eventually(async () => {
      const badges = await page.evaluate(() => [...document.querySelectorAll(".talks .unread")].map((el) => {
        const count = parseInt(el.title, 10); // the badge itself stops at 99
        return [el.closest("li").dataset.key, el.textContent.includes("@") ? "@" + count : count];
      }));
      assert.deepEqual(Object.fromEntries(badges), counts);
    });
  }
  await eventually(async () => assert.deepEqual(await unreadInArchive(user), counts));
}

/** @type {(page: import("puppeteer-core").Page, name: string) => Promise<void>} */
async function screenshot(page, name) {
  for (const value of process.env.SHOTS ? ["light", "dark"] : []) {
    await page.emulateMediaFeatures([{ name: "prefers-color-scheme", value }]);
    await page.screenshot({ path: `${process.env.SHOTS}/store-${name}-${value}.png` });
  }
}

try {
  let peer = await colleague(carla);
  team = await peer.createRoom("Team");
  await peer.post(team, ["Welcome"]);
  for (const [user, node, phone] of [[ann, 1, false], [ann, 0, true], [ben, 2, false], [ben, 1, true]]) {
    devices.push(await device(browser, user, { node, phone, complain }));
  }
  const [annLaptop, annPhone, benLaptop, benPhone] = devices;
  const read = async (on, jid, text) => {
    await on.open(jid);
    await on.shows(text);
    await on.wait((key) => !document.querySelector(`.talks [data-key="${key}"] .unread`), jid);
    await on.close();
  };
  const say = async (on, jid, ...texts) => {
    for (const text of texts) await on.say(jid, text);
    await on.close();
  };
  const sessionsEnd = (user, left) => eventually(async () => assert.equal(muster("sessions", "list", user.jid).match(/\bchat[^ ]+ /g)?.length ?? 0, left));

  await step("reading on one device clears the other", async () => {
    for (const on of [annLaptop, benLaptop]) {
      await on.join(team);
      await read(on, team, "Welcome");
    }
    await say(benLaptop, ann.jid, "Good morning", "Do you have the figures?");
    await peer.post(team, ["Stand-up at ten", "@Ben you go first"]);
    await expectUnread(ann, { [ben.jid]: 2, [team]: 2 });
    await read(annPhone, ben.jid, "figures");
    await say(annPhone, ben.jid, "After lunch");
    await expectUnread(ann, { [team]: 2 });
    await expectUnread(ben, { [ann.jid]: 1, [team]: "@2" });
  });
  await step("a laptop sleeps until its session has expired", async () => {
    await read(annLaptop, ben.jid, "After lunch");
    await annLaptop.sleep();
    await sessionsEnd(ann, 1);
    await read(annPhone, team, "you go first");
    await read(benPhone, ann.jid, "After lunch");
    await read(benPhone, team, "you go first");
    await say(benPhone, ann.jid, "Do not ship the release");
    await say(benPhone, team, "The build is red");
    await peer.post(ann.jid, ["Deleted"], xml("retract", { xmlns: RETRACT, id: await peer.post(ann.jid, ["Wrong window"]) }));
    await peer.post(ann.jid, ["The code is in the vault"], xml("replace", { xmlns: CORRECT, id: await peer.post(ann.jid, ["The code is 4711"]) }));
    for (const content of [xml("encrypted", "urn:xmpp:omemo:2", xml("payload", {}, "AA==")), xml("propose", { xmlns: "urn:xmpp:jingle-message:0", id: "c" })]) {
      await peer.client.send(xml("message", { type: "chat", to: ann.jid }, content, xml("store", "urn:xmpp:hints")));
    }
    await annLaptop.wake();
    await say(benPhone, ann.jid, "Did you see that?");
    await expectUnread(ann, { [ben.jid]: 2, [carla.jid]: 3, [team]: 1 });
    await expectUnread(ben, {});
    await read(annLaptop, ben.jid, "Do not ship the release");
    await annLaptop.open(carla.jid);
    for (const text of ["in the vault", "deleted this message", "Encrypted message", "Voice call"]) await annLaptop.shows(text);
    assert.doesNotMatch(await annLaptop.page.$eval("#chat", (el) => el.textContent), /is 4711|Wrong window/);
    await screenshot(annLaptop.page, "notices");
    await annLaptop.close();
    await expectUnread(ann, { [team]: 1 });
  });
  await step("a node fails while both write", async () => {
    await read(annLaptop, team, "The build is red");
    await expectUnread(ann, {});
    await Promise.all([peer.client, ...auditors.values()].map((client) => client.stop()));
    muster("settings", "reset", "c2s.resume_timeout");
    killed = process.kill(cluster().nodes[1].pid, "SIGKILL");
    await say(benPhone, ann.jid, ...series("During the failure", 3));
    await say(annLaptop, team, ...series("Still here", 2));
    await expectUnread(ann, { [ben.jid]: 3 });
    await expectUnread(ben, { [team]: 2 });
    await Promise.all([...auditors.values()].map((client) => client.stop()));
  });
  await step("a weekend's backlog hides no conversation, mention or invitation", async () => {
    muster("settings", "set", "c2s.resume_timeout", "2s");
    for (const on of [annLaptop, benPhone]) await on.sleep();
    for (const on of [annPhone, benLaptop]) await on.page.goto("about:blank");
    peer = await colleague(carla);
    const budget = await peer.createRoom("Budget"), invitation = `[data-do=refuse][data-jid="${budget}"]`;
    await peer.join(team);
    for (const user of [ann, ben]) await sessionsEnd(user, 0);
    await peer.client.send(xml("message", { to: budget }, xml("x", MUC + "#user", xml("invite", { to: ann.jid }))));
    await peer.post(ann.jid, series("Disk check", 260));
    await peer.post(team, ["@Ann please approve the order", ...series("Note", 1200)]);
    for (const on of [annLaptop, benPhone]) await on.wake();
    for (const on of [annPhone, benLaptop]) await on.page.goto(on.url);
    await expectUnread(ann, { [ben.jid]: 3, [carla.jid]: 260, [team]: "@1201" });
    await expectUnread(ben, { [team]: 1203 });
    await annPhone.page.waitForSelector(invitation);
    await screenshot(annPhone.page, "monday");
    await annLaptop.click(invitation);
    await annPhone.wait((s) => !document.querySelector(s), invitation);
    await annPhone.page.reload();
    await annPhone.page.waitForSelector(".hello h1");
    assert.equal(await annPhone.page.$(invitation), null);
  });
  await step("the keyboard reaches every message across a gap, with few in the document", async () => {
    const { page } = annLaptop;
    await annLaptop.open(team);
    await annLaptop.shows("please approve the order", ".since + .turn");
    await annLaptop.click(".latest");
    await annLaptop.shows("Note 1199.");
    await page.focus(".stream");
    await page.keyboard.press("ArrowUp");
    for (let focused = 1199; focused > 950;) {
      await eventually(async () => {
        await page.keyboard.press("PageUp");
        assert(!(await page.evaluate(() => document.activeElement.textContent)).includes(`Note ${focused}.`));
      });
      const [now, ...rendered] = await page.evaluate(() => (
        [document.activeElement, ...document.querySelectorAll(".words .msg")].map((el) => Number(/Note (\d+)/.exec(el.textContent)[1]))));
      assert(now < focused && now >= focused - 10, `the focus moved from ${focused} to ${now}`);
      assert(rendered.length <= 100 && rendered.every((n, i) => n === rendered[0] + i), `rendered: ${rendered}`);
      focused = now;
    }
    await page.keyboard.press("End");
    await annLaptop.shows("Note 1199.", ".msg:focus");
    await screenshot(page, "first-unread");
    await annLaptop.click("[data-do=read-all]");
    await annLaptop.close();
    await expectUnread(ann, { [ben.jid]: 3, [carla.jid]: 260 });
  });
  await step("after a jump back, a new message stays unread and moves nothing", async () => {
    const { page } = annPhone, top = () => page.$eval(".found-here", (el) => Math.round(el.getBoundingClientRect().top));
    await annPhone.open(team);
    await annPhone.shows("Note 1199.");
    await annPhone.jump("approve the order");
    const before = await top();
    await peer.post(team, ["One more"]);
    await annPhone.shows("One new message", ".latest");
    assert(before > 0 && before < 800 && Math.abs(await top() - before) <= 1);
    await screenshot(page, "jump");
    await inspectPage(page, "a jump", problems);
    await annPhone.click(".latest");
    await annPhone.shows("One more");
    await expectUnread(ann, { [ben.jid]: 3, [carla.jid]: 260 });
    await expectUnread(ben, { [team]: 1204 });
  });
  await step("a renamed colleague corrects earlier messages", async () => {
    const renamed = { ...carla, jid: "new-" + carla.jid }, { page } = annLaptop;
    await annLaptop.say(carla.jid, "Thanks");
    await expectUnread(ann, { [ben.jid]: 3 }); // the answer has read her 260 messages
    const sent = [[ann.jid, await peer.post(ann.jid, ["PIN 1234"])], [team, await peer.post(team, ["PIN 1234"])]];
    await annLaptop.shows("PIN 1234");
    await page.focus("#text");
    await page.keyboard.press("ArrowUp"); // edits the last own message
    await page.keyboard.type(" a lot");
    await peer.client.stop();
    muster("user", "rename", carla.jid, renamed.jid);
    await eventually(async () => { peer = await colleague(renamed); });
    await peer.join(team);
    for (const [to, id] of sent) await peer.post(to, ["No PIN here"], xml("replace", { xmlns: CORRECT, id }));
    for (const on of [annLaptop, annPhone]) {
      await on.shows("No PIN here");
      await on.wait((key) => !document.querySelector(`.talks [data-key="${key}"]`) && !document.body.innerText.includes("PIN 1234"), carla.jid);
    }
    await page.keyboard.press("Enter");
    await annLaptop.shows("Thanks a lot");
    assert.equal(await page.$eval(".words", (el) => el.textContent.match(/Thanks/g).length), 1);
    await expectUnread(ann, { [ben.jid]: 3 });
  });
} catch (e) {
  problems.push(e.stack);
  for (const { page } of devices) problems.push((await page.evaluate(() => document.body.innerText).catch(() => "")).replace(/\n+/g, " | ").slice(0, 600));
}
await browser.close();
if (killed) demo("node", "2");
resetSettings();
for (const p of new Set(problems)) console.log("FAIL " + p);
process.exit(problems.length ? 1 : 0);
