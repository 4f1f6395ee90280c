// Meetings against a real Galène, configured as docs/operator/calls.md says. GALENE is a directory with its source and its built program.

import assert from "node:assert/strict";
import { execFileSync, execSync, spawn } from "node:child_process";
import { mkdirSync, mkdtempSync, rmSync, writeFileSync } from "node:fs";
import { tmpdir } from "node:os";
import { setTimeout as sleep } from "node:timers/promises";

import { FAKE_DEVICES } from "./chat-calls-devices.mjs";
import { createUser, device, eventually } from "./chat-devices.mjs";
import { PATIENCE, browse, cluster, muster } from "./desk.mjs";

assert(process.env.GALENE, "set GALENE to a directory in which `go build` has built Galène");
const problems = [], complain = (text) => problems.push(text), dir = mkdtempSync(`${tmpdir()}/galene.`);
const address = `127.0.0.1:${Number(cluster().nodes[0].addresses.https.split(":")[1]) + 600}`;

const secret = execSync("openssl rand 32 | basenc --base64url | tr -d =", { encoding: "utf8" }).trim();
for (const name of ["groups", "data"]) mkdirSync(`${dir}/${name}`);
writeFileSync(`${dir}/groups/chat.json`, JSON.stringify({ "auto-subgroups": true, authKeys: [{ kty: "oct", alg: "HS256", k: secret }] }));
const galene = spawn(`${process.env.GALENE}/galene`, ["-http", address, "-static", `${process.env.GALENE}/static`, "-turn", ""], { cwd: dir, stdio: "ignore" });

execFileSync(`${process.env.BIN}/muster`, ["--data", cluster().nodes[0].data, "secret", "set", "meeting"], { input: `${secret}\n` });
const settings = { "calls.meeting_token": "galene", "calls.meeting_url": `https://${address}/group/chat/{id}/`, "calls.meeting_token_lifetime": "1m" };
for (const pair of Object.entries(settings)) muster("settings", "set", ...pair);
const { browser } = await browse(complain, FAKE_DEVICES);

/** Clicks the latest meeting link. Returns the new tab, and the URL that it was sent to. */
async function follow(d) {
  const opened = d.page.browserContext().waitForTarget((target) => target.url().includes(address), { timeout: PATIENCE });
  await d.page.waitForSelector(".say a[href*=muster-meeting]");
  await (await d.page.$$(".say a[href*=muster-meeting]")).at(-1).click();
  const page = await (await opened).page();
  await page.waitForSelector("#loginform");
  return { page, url: await page.evaluate(() => performance.getEntriesByType("navigation")[0].name) };
}

/** Presses Connect with camera and microphone, if Galène offers that without a password. */
async function connect(page) {
  await page.waitForFunction(() => document.querySelector("#connectbutton")?.checkVisibility() && !document.querySelector("#password").checkVisibility());
  await page.evaluate(() => {
    document.querySelector("#presentboth").click();
    document.querySelector("#connectbutton").click();
  });
}

const says = (page, text) => page.waitForFunction((t) => document.body.innerText.includes(t), { polling: 100 }, text);

/** @type {(url: string, refusal: string) => Promise<void>} */
async function refused(url, refusal) {
  const page = await browser.newPage();
  await page.goto(url);
  await says(page, refusal);
  assert.equal(await page.$$eval("#users > *", (all) => all.length), 0);
  await page.close();
}

try {
  const [ann, ben, eve] = await Promise.all(["Ann", "Ben", "Eve"].map((name) => device(browser, createUser(name), { complain })));
  await ann.open(ben.user.jid);
  await ben.open(ann.user.jid);
  await ann.click("#meeting:not([hidden])");
  const tabs = [await follow(ann), await follow(ben)], expiry = Date.now() + 60_000;
  for (const { page } of tabs) await connect(page);
  for (const { page } of tabs) {
    await eventually(async () => assert.deepEqual(await page.$$eval("#users > *", (all) => all.map((el) => el.textContent).sort()), [ann.user.jid, ben.user.jid]));
    await page.waitForFunction(() => [...document.querySelectorAll("video")].filter((video) => video.videoWidth).length === 2, { polling: 200 });
  }
  console.log("ok   Galène: both users of a chat join with their tokens, and see each other's video");
  for (const { page } of tabs) await page.close();

  const link = await ann.page.$eval(".say a[href*=muster-meeting]", (a) => a.href);
  await ann.say(eve.user.jid, link);
  await eve.open(ann.user.jid);
  const stranger = await follow(eve);
  assert.equal(new URL(stranger.url).searchParams.get("token"), null);
  await stranger.page.evaluate(() => {
    document.querySelector("#username").value = "eve";
    document.querySelector("#connectbutton").click();
  });
  await says(stranger.page, "not authorised");
  await stranger.page.close();
  await refused(tabs[0].url.replace(/chat\/\w+\//, "chat/another/"), "not authorised");
  console.log("ok   Galène: a stranger with the link is refused, as is a token for another meeting");

  await sleep(expiry + 7000 - Date.now()); // Galène allows five seconds of clock skew
  await refused(tabs[0].url, "not authorised");
  const again = await follow(ben);
  await connect(again.page);
  await says(again.page, ben.user.jid);
  console.log("ok   Galène: an expired token is refused, and the link gives a new one");
} catch (e) {
  complain(e.stack);
  for (const page of await browser.pages(true)) complain(`${page.url()}: ${await page.evaluate(() => document.body.innerText.replace(/\s+/g, " ").slice(0, 300)).catch(String)}`);
}
await browser.close();
galene.kill();
rmSync(dir, { recursive: true });
for (const name of Object.keys(settings)) muster("settings", "reset", name);
for (const p of new Set(problems)) console.log("FAIL " + p);
process.exit(problems.length ? 1 : 0);
