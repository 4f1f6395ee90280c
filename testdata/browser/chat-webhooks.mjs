// A room owner's webhook dialog, and the marker of bot messages. With SHOTS=DIR, each inspected view is saved there.

import assert from "node:assert/strict";
import { execFileSync } from "node:child_process";
import { join } from "node:path";
import { setTimeout as sleep } from "node:timers/promises";

import { PATIENCE, browse, chat, cluster, console_, inspectPage, logIn, muster, xml } from "./desk.mjs";

const problems = [], { domain, nodes } = cluster(), tag = Date.now().toString(36);
const room = `ops-${tag}@conference.${domain}`, bot = `ci-${tag}-bot@${domain}`;
/** @type {(input: string, ...args: string[]) => unknown} */
const pipe = (input, ...args) => execFileSync(process.env.BIN + "/muster", ["--data", nodes[0].data, ...args], { input });
const [owner, other] = ["Olga", "Pete"].map((name) => {
  const user = { jid: `${name.toLowerCase()}-${tag}@${domain}`, password: "a long enough password" };
  pipe(user.password + "\n", "user", "create", user.jid, "--name", name, "--stdin");
  return user;
});
muster("settings", "set", "bots.owner_webhooks", "true");
muster("room", "create", room, "--owner", owner.jid, "--name", "Operations");
muster("bot", "create", bot, "--name", "Builds");

const { browser, page } = await browse((text) => problems.push(text), ["--ignore-certificate-errors"]);
/** @type {(what: string, check: () => unknown) => Promise<void>} */
const until = async (what, check) => {
  for (const end = Date.now() + PATIENCE; !(await check()); await sleep(50)) if (Date.now() > end) throw new Error(`timeout: ${what} ${problems}`);
};
/** @type {(selector: string, text: string) => Promise<void>} */
const shows = (selector, text) => until(`${selector} shows “${text}”`,
  () => page.evaluate((s, t) => document.querySelector(s)?.innerText.includes(t), selector, text));
/** @type {(selector: string) => Promise<void>} */
const click = (selector) => page.locator(selector).click();
/** @type {(jid: string) => Promise<void>} */
const open = (jid) => page.evaluate((hash) => { location.hash = hash; }, encodeURIComponent(jid));
/** @param {string} name */
async function inspect(name) {
  await inspectPage(page, name, problems);
  for (const width of process.env.SHOTS ? [390, 1440] : []) {
    await page.setViewport({ width, height: 900 });
    for (const value of ["light", "dark"]) {
      await page.emulateMediaFeatures([{ name: "prefers-color-scheme", value }]);
      await page.screenshot({ path: join(process.env.SHOTS, `webhooks-${name}-${width}-${value}.png`) });
    }
  }
}

const client = await chat(other);
try {
  await page.goto(`https://${nodes[0].addresses.https}/chat/#${encodeURIComponent(room)}`);
  await page.locator("#name").fill(owner.jid);
  await page.locator("#pass").fill(owner.password);
  await page.keyboard.press("Enter");
  await click("[data-do=webhooks]");
  await page.locator("#webhook-name").fill("Monitoring");
  await page.keyboard.press("Enter");
  const url = await (await page.waitForSelector("#webhook-url")).evaluate((el) => el.value);
  /** @type {(text: string) => Promise<number>} */
  const post = async (text) => (await fetch(url, { method: "POST", headers: { connection: "close" }, body: JSON.stringify({ text }) })).status;
  await inspect("url");
  await page.keyboard.press("Escape");
  await until("the webhook works on this node", async () => await post("*Disk full* on <b>db1</b>: <https://wiki.test/disk|runbook>") === 200);
  await shows(".words", "<b>db1</b>");
  await shows(".turn .bot", "Bot");
  assert.ok(await page.$('.words a[href="https://wiki.test/disk"]'));
  await inspect("marker");
  await click("[data-do=webhooks]");
  await shows("#sheet .entries", "Monitoring");
  await inspect("list");
  await click("[data-do=revoke-webhook]");
  await click("[data-do=revoke-webhook-now]");
  await page.waitForSelector("#webhook-name");
  await until("the URL is revoked", async () => await post("") === 404);
  await page.keyboard.press("Escape");
  console.log("ok   chat: an owner creates, lists and revokes a webhook");

  pipe("Build 7 passed\n", "message", "send", "--bot", bot, owner.jid);
  await open(bot);
  await shows(".words", "Build 7 passed");
  await shows(".turn .bot", "Bot");
  await client.send(xml("message", { to: owner.jid, type: "chat" }, xml("body", {}, "from a user"), xml("bot", "urn:muster:bot:0")));
  await open(other.jid);
  await shows(".words", "from a user");
  assert.equal(await page.$(".turn .bot"), null);
  console.log("ok   chat: only a bot's messages are marked");

  await fetch(JSON.parse(muster("webhook", "create", "Builds", "--to", room, "--bot", bot, "--json")).url, { method: "POST", body: "{}" });
  await logIn(page);
  for (const list of ["bot", "webhook"]) {
    await page.goto(`${console_()}features/${list}`);
    await shows("main table", bot);
    await inspect(`console-${list}`);
  }
  assert.deepEqual(problems, []);
  console.log("ok   console: bots and webhooks are listed");
} finally {
  await Promise.all([browser.close(), client.stop()]);
  muster("settings", "reset", "bots.owner_webhooks");
  muster("room", "destroy", room);
  muster("user", "delete", bot);
}
