// The browser's part of new_site.py: two members of Ward 1 chat, without having added a contact or joined a room.

import assert from "node:assert/strict";

import { PATIENCE, browse } from "../browser/desk.mjs";

const [name, address, domain, password, ...users] = process.argv.slice(2);
const problems = [];
const { browser } = await browse((text) => problems.push(text), ["--ignore-certificate-errors", "--no-proxy-server", `--host-resolver-rules=MAP ${name} ${address}, MAP * ~NOTFOUND`]);
const shows = (page, text) => page.waitForFunction((t) => document.body.innerText.includes(t), { polling: 100 }, text);

async function logIn(user) {
  const page = await (await browser.createBrowserContext()).newPage();
  page.setDefaultTimeout(PATIENCE);
  await page.setViewport({ width: 1440, height: 900 });
  await page.goto(`https://${name}:8443/chat/`);
  await page.locator("#name").fill(user);
  await page.locator("#pass").fill(password);
  await page.keyboard.press("Enter");
  await shows(page, "All staff");
  return page;
}

async function say(page, jid, text) {
  await page.evaluate((hash) => { location.hash = hash; }, encodeURIComponent(jid));
  await page.waitForSelector("#text", { visible: true });
  await page.type("#text", text);
  await page.keyboard.press("Enter");
}

try {
  const [first, second] = [await logIn(users[0]), await logIn(users[1])];
  await say(first, `ward-1@conference.${domain}`, "handover at three");
  await shows(second, "handover at three");

  await shows(second, "1 contact is available");
  await say(second, `${users[0]}@${domain}`, "on my way");
  await shows(first, "on my way");
  assert.deepEqual(problems, []);
} catch (error) {
  for (const context of browser.browserContexts()) {
    for (const page of await context.pages()) console.error(page.url(), await page.evaluate(() => document.body.innerText.slice(0, 1000)));
  }
  throw error;
} finally {
  await browser.close();
}
