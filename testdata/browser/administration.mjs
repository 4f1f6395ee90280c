// The console's list pages, announcements, server log and TOTP second factor, on three nodes.

import assert from "node:assert/strict";

import { totp } from "./authenticator.mjs";
import { browse, chat, choose, cluster, console_, inspectPage, logIn, muster, press, says } from "./desk.mjs";

/** @type {string[]} */
const problems = [];
const { browser, page } = await browse((/** @type {string} */ text) => problems.push(text));
const { admin, nodes } = cluster();
const SUBMIT = "form.form button.main";

/**
 * Logs out, and logs in at another node.
 * @param {number} node
 * @param {string} code
 */
async function logInWithCode(node, code) {
  await press(page, "form[action='/console/logout'] button");
  await page.goto(`https://${nodes[node].addresses.https}/console/`);
  await page.type("#name", admin.jid);
  await page.type("#pass", admin.password);
  await press(page, "form button.main");
  await page.type("#code", code);
  await press(page, "form button.main");
}

try {
  await logIn(page);
  await page.goto(console_() + "features/wall");
  await says(page, "An ethical wall blocks");
  await press(page, ".empty a");
  await page.type("#f-name", "merger");
  await page.type("#f-side_a", "domain:bank.test domain:fund.test");
  await page.type("#f-side_b", "domain:broker.test");
  await press(page, SUBMIT);
  await page.goto(console_() + "features/wall?search=nothing");
  await choose(page, "Show all");
  await inspectPage(page, "a list with rows", problems);
  await choose(page, "Edit");
  await page.type("#f-reason", "Project Heron");
  await press(page, SUBMIT);
  await page.goto(console_() + "features/wall?search=heron");
  await says(page, "domain:bank.test, domain:fund.test");
  await choose(page, "Delete");
  await press(page, SUBMIT);
  await says(page, "No ethical walls");

  const client = await chat(admin, { node: 1 });
  let received = "";
  client.on("stanza", (/** @type {object} */ stanza) => { received += stanza; });
  await page.goto(console_() + "users/" + admin.jid);
  await says(page, "Logged in on");
  await page.goto(console_() + "announcements/new");
  await page.type("#body", "<b>维护</b> at 22:00");
  await press(page, SUBMIT);
  await says(page, "<b>维护</b> at 22:00");
  await page.exposeFunction("announced", () => received.includes("&lt;b&gt;维护"));
  await page.waitForFunction("announced()", { polling: 200 });
  await client.stop();

  await page.goto(console_() + "totp");
  const key = await page.evaluate("document.getElementById('key').textContent");
  await page.type("#pass", admin.password);
  await page.type("#code", totp(key, 0));
  await press(page, SUBMIT);
  await says(page, "Second factor enrolled");
  const code = totp(key, 1);
  await logInWithCode(1, code);
  await logInWithCode(2, code);
  await says(page, "already used");
  await inspectPage(page, "the code prompt", problems);
  muster("totp", "reset", admin.jid);
  await logIn(page);

  await page.goto(console_() + "logs?level=warn&search=totp");
  assert.match(await page.evaluate("document.getElementById('log').innerText"), /node3\s+Warning\s+login_failed/);
  console.log("ok   lists, announcements, second factor and server log");
} catch (e) {
  problems.push(`${page.url()}: ${e instanceof Error ? e.stack : e}`, await page.evaluate("document.body.innerText.slice(0, 1500)"));
}
await browser.close();
for (const p of problems) console.log("FAIL " + p);
process.exit(problems.length ? 1 : 0);
