// The browser's part of smoke.py, in which bob answers each message with an echo.

import assert from "node:assert/strict";

import { browse, cluster, console_, logIn, says } from "../browser/desk.mjs";

const problems = [], { nodes, users: [alice, bob] } = cluster();
const { browser, page } = await browse((text) => problems.push(text), ["--ignore-certificate-errors"]);
const shows = (text) => page.waitForFunction((t) => document.body.innerText.includes(t), { polling: 100 }, text);

try {
  await logIn(page);
  for (const { name } of nodes) await says(page, name);
  await page.goto(console_() + "users");
  await says(page, "Alice of Release");

  await page.goto(`https://${nodes[1].addresses.https}/chat/#${encodeURIComponent(bob.jid)}`);
  await page.locator("#name").fill(alice.jid);
  await page.locator("#pass").fill(alice.password);
  await page.keyboard.press("Enter");
  await shows("during the kill 18"); // not the last message, which the conversation list shows too
  await page.type("#text", "<b>hello</b>");
  await page.keyboard.press("Enter");
  await shows("echo: <b>hello</b>");
  assert.deepEqual(problems, []);
} catch (error) {
  console.error(page.url(), problems, await page.evaluate(() => document.body.innerText));
  throw error;
} finally {
  await browser.close();
}
