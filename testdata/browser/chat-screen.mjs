// What the web chat draws on an ordinary day, on a computer and on a phone. With SHOTS=DIR, each inspected view is saved there.

import assert from "node:assert/strict";
import { join } from "node:path";

import { colleague, createUser, device, eventually, liftLimits } from "./chat-devices.mjs";
import { browse, cluster, inspectPage, muster, xml } from "./desk.mjs";
import { hiddenControls, isTopRow, newestIsUncovered } from "./screen.mjs";

const problems = [], complain = (text) => problems.push(text), origin = `https://${cluster().nodes[0].addresses.https}`;
const [ann, ...others] = ["Ann", "Ben", "Carla", "Dan", "Eve"].map(createUser), senders = await Promise.all(others.map(colleague));
const [ben, , dan] = others, [benClient, , danClient] = senders;
const resetSettings = liftLimits({ "chat.email": "true" });
const { browser } = await browse(complain, ["--ignore-certificate-errors"]);
const desk = await device(browser, ann, { context: browser.defaultBrowserContext(), complain }), { page } = desk;
const step = async (name, fn) => { await fn(); console.log(`ok   screen: ${name}`); };
const unreadRows = (count) => desk.wait((n) => document.querySelectorAll(".talks .unread").length === n, count);
const lines = (count) => Array.from({ length: count }, (_, n) => `line ${n}`);

async function inspect(on, name) {
  if (process.env.SHOTS) await on.page.screenshot({ path: join(process.env.SHOTS, `${name}.png`) });
  const viewport = on.page.viewport();
  await inspectPage(on.page, name, problems);
  await on.page.setViewport(viewport);
}

/** Runs in the page, and attaches a photo that JPEG compresses badly. */
async function attachPhoto() {
  const canvas = new OffscreenCanvas(2400, 1600), context = canvas.getContext("2d");
  for (let n = 0; n < 60_000; n++) {
    context.fillStyle = `hsl(${n % 360} 70% ${n % 97}%)`;
    context.fillRect(Math.random() * 2400, Math.random() * 1600, 12, 12);
  }

  const data = new DataTransfer(), input = document.querySelector("#files");
  data.items.add(new File([await canvas.convertToBlob({ type: "image/jpeg", quality: 0.95 })], "photo.jpg", { type: "image/jpeg" }));
  input.files = data.files;
  input.dispatchEvent(new Event("change", { bubbles: true }));
}

try {
  await step("the conversation with the newest message is drawn at the top", async () => {
    for (let n = 0; n < 24; n++) {
      const sender = n * 3 % others.length;
      await senders[sender].post(ann.jid, [`number ${n}`]);
      await desk.shows(`number ${n}`, ".talks");
      await desk.wait(isTopRow, others[sender].jid);
    }
  });

  await step("all conversations are marked as read at once", async () => {
    await unreadRows(4);
    await desk.click("[data-do=read-everything]");
    await unreadRows(0);
  });

  await step("an answer reads a chat whose backlog was skipped", async () => {
    await benClient.post(ann.jid, lines(60));
    await desk.shows("line 59", ".talks");
    await desk.say(ben.jid, "noted");
    await unreadRows(0);
  });

  await step("styling characters are not drawn, but copied", async () => {
    await benClient.post(ann.jid, ["a *bold* `word`"]);
    await desk.shows("bold", ".words strong");
    await desk.wait(newestIsUncovered);
    assert.deepEqual(await page.$eval(".words strong", (strong) => {
      getSelection().selectAllChildren(strong.parentElement);
      return [String(getSelection()).trim(), [...strong.parentElement.querySelectorAll(".directive")].map((el) => el.getBoundingClientRect().width)];
    }), ["a *bold* `word`", [0, 0, 0, 0]]);
  });

  const room = await benClient.createRoom("Ward");
  await step("a mentioned colleague who is not in the room can be invited", async () => {
    const invited = new Promise((resolve) => { danClient.client.on("stanza", (s) => { if (s.attrs.from === room) resolve(); }); });
    await desk.join(room);
    await desk.say(room, "@Dan can you check this?");
    await desk.shows("Dan", ".recipient");
    await inspect(desk, "mention");
    await desk.click(`[data-do=invite-mentioned][data-jid="${dan.jid}"]`);
    await invited;
    await desk.shows("Dan is invited", ".recipient");
  });

  await step("an answered mention is read", async () => {
    await desk.close();
    await benClient.post(room, [...lines(60), "@Ann are you there?"]);
    await unreadRows(1);
    await desk.say(room, "yes");
    await unreadRows(0);
  });

  await step("a user keeps notes", async () => {
    await desk.click("[data-do=leap]");
    await page.keyboard.sendCharacter(ann.jid.split("@")[0]);
    await desk.click(`#found [data-jid="${ann.jid}"]`);
    await desk.say(ann.jid, "buy milk");
    await desk.wait(() => !JSON.stringify(Object.values(localStorage)).includes("buy milk"));
    await page.reload();
    await desk.shows("buy milk");
    await desk.wait(isTopRow, ann.jid);
    assert.equal(await page.$$eval(".msg[data-key]", (all) => all.length), 1);
    await unreadRows(0);
    await inspect(desk, "notes");
  });

  const phone = await device(browser, ann, { phone: true, complain });
  await step("a preview loads only the thumbnail, which ends with its picture", async () => {
    const loaded = [];
    phone.page.on("response", (r) => { if (r.url().includes("/files/")) loaded.push({ url: r.url(), size: Number(r.headers()["content-length"]) }); });
    await desk.open(ben.jid);
    await desk.shows("noted");
    await page.evaluate(attachPhoto);
    await desk.click("#write .send:enabled");
    await phone.open(ben.jid);
    await phone.wait(() => document.querySelector("[data-do=view] img")?.naturalWidth === 640);
    assert.deepEqual(loaded.map(({ url, size }) => [/thumbnail-of-/.test(url), size < 200_000]), [[true, true]]);

    muster("file", "delete", await phone.page.$eval("[data-do=view]", (a) => a.href));
    await eventually(async () => assert.equal((await fetch(loaded[0].url)).status, 404));
  });

  await step("nothing covers the newest message above a skipped backlog", async () => {
    await Promise.all([desk.close(), phone.close()]);
    await benClient.post(room, lines(40));
    await phone.shows("line 39", ".talks");
    await phone.open(room);
    await phone.click("[data-do=latest]:not([hidden])");
    await benClient.post(room, ["Does the release go out tonight, or do we wait for the last review?"]);
    await phone.shows("last review");
    await phone.page.waitForSelector("[data-do=to-unread]", { visible: true });
    await phone.wait(newestIsUncovered);
    await inspect(phone, "backlog");
  });

  await step("a long status and a short window hide no control", async () => {
    const long = "Unbroken".repeat(25);
    await benClient.client.send(xml("presence", { to: ann.jid }, xml("status", {}, long)));
    await desk.click("[data-do=presence]");
    await page.locator("#line").fill(long);
    await page.keyboard.press("Enter");
    await desk.shows(long, ".me");
    await desk.open(ben.jid);
    for (const viewport of [{ width: 1000, height: 330 }, { width: 1360, height: 900 }]) {
      await page.setViewport(viewport);
      await eventually(async () => assert.deepEqual(await page.evaluate(hiddenControls, ".list > :not(.list-body), #talk > header, #write"), []));
    }
  });

  await step("the guide leads to a QR code, and the page can be installed", async () => {
    await desk.click("[data-do=guide]");
    await inspect(desk, "guide");
    await desk.click("[data-do=on-phone]");
    await desk.wait(() => document.querySelector(".qr-code img").naturalWidth > 0);
    await inspect(desk, "qr-code");
    await page.keyboard.press("Escape");
    const devtools = await page.createCDPSession();
    assert.deepEqual((await devtools.send("Page.getInstallabilityErrors")).installabilityErrors, []);
  });

  await step("an iPhone is led to the home screen", async () => {
    await phone.page.setUserAgent("Mozilla/5.0 (iPhone; CPU iPhone OS 18_0 like Mac OS X) AppleWebKit/605.1.15 Version/18.0 Mobile/15E148 Safari/604.1");
    await phone.close();
    await phone.page.reload();
    await phone.click("[data-do=installation]");
    await phone.shows("Add to Home Screen", "#sheet");
    await inspect(phone, "installation");
  });

  await step("the choice about email applies to all browsers", async () => {
    await desk.click("[data-do=settings]");
    await page.select("#missed-email", "never");
    await phone.page.keyboard.press("Escape");
    await phone.click("[data-do=settings]");
    await phone.wait(() => document.querySelector("#missed-email")?.value === "never");
  });

  await step("the bare address leads on to the chat", async () => {
    await page.goto(origin);
    await Promise.all([page.waitForNavigation(), page.click("#to-chat")]);
    assert.equal(new URL(page.url()).pathname, "/chat/");
  });
  assert.deepEqual(problems, []);
} finally {
  await Promise.all([browser.close(), ...senders.map(({ client }) => client.stop())]);
  resetSettings();
}
