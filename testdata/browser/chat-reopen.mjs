// On a shared computer, a reload keeps the web chat's login and reopening its closed tab does not. Only a Chromium with
// a window reopens tabs.

import assert from "node:assert/strict";

import { createUser, device } from "./chat-devices.mjs";
import { PATIENCE, puppeteer } from "./desk.mjs";
import { desktop } from "./desktop.mjs";

const ann = createUser("Ann"), screen = await desktop("chromium"), problems = [];
const browser = await puppeteer.launch({
  executablePath: "/usr/bin/chromium",
  headless: false,
  args: ["--no-sandbox", "--disable-dev-shm-usage", "--ignore-certificate-errors"],
  env: { ...process.env, DISPLAY: screen.display },
  timeout: PATIENCE,
});

/** @type {(keys: string) => string} */
const press = (keys) => screen.run("xdotool", "mousemove", "600", "600", "key", keys);

/** @type {(page: import("puppeteer-core").Page) => Promise<boolean>} */
async function isLoggedIn(page) {
  await page.waitForSelector(".hello h1, #door:not([hidden]) #name", { timeout: PATIENCE });
  return !!await page.$(".hello h1");
}

const options = { stay: false, context: browser.defaultBrowserContext(), complain: (text) => problems.push(text) };
try {
  for (const reloads of [0, 2]) {
    const { page, url } = await device(browser, ann, options);
    for (let n = 0; n < reloads; n++) {
      await Promise.all([page.waitForNavigation(), press("F5")]);
      assert.ok(await isLoggedIn(page), "a reload has lost the login");
    }

    await Promise.all([new Promise((resolve) => { page.once("close", resolve); }), press("ctrl+w")]);
    press("ctrl+shift+t");
    const target = await browser.waitForTarget((one) => one.type() === "page" && one.url().startsWith(url), { timeout: PATIENCE });
    const reopened = await target.page();
    assert.ok(!await isLoggedIn(reopened), `the tab is logged in again after ${reloads} reloads`);

    await reopened.reload();
    assert.ok(!await isLoggedIn(reopened), "a reload of the reopened tab is logged in");
    await reopened.close();
    console.log(`ok   chat: a tab that was closed after ${reloads} reloads reopens without its login`);
  }

  // As if the next user reloaded a reopened tab before its scripts have run.
  const { page, url } = await device(browser, ann, options);
  await page.goto(`${url}version`);
  await page.setJavaScriptEnabled(false);
  await page.goto(url);
  await page.setJavaScriptEnabled(true);
  await page.reload();
  assert.ok(!await isLoggedIn(page), "a later reload is logged in");
  console.log("ok   chat: a reload that begins after the page was left gets no login");
  assert.deepEqual(problems, []);
} finally {
  await browser.close();
  await screen.close();
}
