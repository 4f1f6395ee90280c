// The web chat in a browser set to Austrian German: the login page, the sidebar and the settings.
// With SHOTS=DIR, each inspected view is saved there.

import assert from "node:assert/strict";
import { join } from "node:path";

import { colleague, createUser, device } from "./chat-devices.mjs";
import { browse, inspectPage } from "./desk.mjs";

const problems = [], complain = (text) => problems.push(text);
const [ann, ben] = ["Ann", "Ben"].map(createUser);
const bens = await colleague(ben);
const { browser } = await browse(complain);

const austrian = () => Object.defineProperties(navigator, { language: { value: "de-AT" }, languages: { value: ["de-AT", "en"] } });

async function inspect(page, name) {
  await inspectPage(page, name, problems);
  for (const width of [360, 1440]) {
    await page.setViewport({ width, height: 900 });
    const overflowing = await page.$$eval(".login, nav.list, dialog[open], .button, [role=tab]",
      (all) => all.filter((el) => el.scrollWidth > el.clientWidth + 1).map((el) => el.textContent.slice(0, 60)));
    for (const text of overflowing) complain(`${name}: "${text}" overflows at ${width} px`);
    if (process.env.SHOTS) await page.screenshot({ path: join(process.env.SHOTS, `german-${name}-${width}.png`) });
  }
  console.log(`ok   languages: ${name}`);
}

try {
  const { page, click, shows, url } = await device(browser, ann, { prepare: austrian, complain });
  assert.equal(await page.evaluate(() => document.documentElement.lang), "de");
  await shows("Zur Unterhaltung springen", ".skip");
  await bens.post(ann.jid, ["Guten Morgen"]);
  await shows("1 ungelesener Chat", "#tab-chats");
  await inspect(page, "sidebar");

  await click("[data-do=settings]");
  await shows("Einstellungen", "#sheet-title");
  await shows("Deutsch (maschinell übersetzt)", "#language :checked");
  await inspect(page, "settings");

  const login = await (await browser.createBrowserContext()).newPage();
  await login.evaluateOnNewDocument(austrian);
  await login.goto(url);
  await login.waitForSelector("#door:not([hidden]) #name");
  assert.match(await login.$eval(".login", (form) => form.textContent), /Beim Chat anmelden/);
  assert.equal(await login.title(), "Anmelden · Muster-Chat");
  await inspect(login, "login");
} catch (e) {
  complain(e.stack);
}
await browser.close();
for (const p of new Set(problems)) console.log("FAIL " + p);
process.exit(problems.length ? 1 : 0);
