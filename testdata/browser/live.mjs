// Pages that are left open follow the cluster as a whole, and the alarm history is the same on every node.
// SHOTS=DIR saves screenshots.

import assert from "node:assert/strict";
import { setTimeout as sleep } from "node:timers/promises";

import { browse, choose, cluster, console_, demo, inspectPage, logIn, muster, PATIENCE, says } from "./desk.mjs";

const LIVE_PAGES = ["", "nodes", "nodes/node1", "nodes/node3", "alarms", "certificates", "users", "backups"];

/** @type {string[]} */
const problems = [];
const { browser, page } = await browse((text) => problems.push(text));

/** @param {number} number */
const kill = (number) => process.kill(cluster().nodes[number - 1].pid, "SIGKILL");

/**
 * Inspects the page, and saves it at desk and phone width.
 * @param {string} name
 */
async function inspect(name) {
  await inspectPage(page, name, problems);
  if (!process.env.SHOTS) return;

  await page.emulateMediaFeatures([{ name: "prefers-color-scheme", value: "light" }]);
  for (const width of [360, 1280]) {
    await page.setViewport({ width, height: 800 });
    await page.screenshot({ path: `${process.env.SHOTS}/${name}-${width}.png`, fullPage: true });
  }
}

/**
 * Opens a page in a tab that counts as visible.
 * @param {string} path
 */
async function leaveOpen(path) {
  const tab = await browser.newPage();
  tab.setDefaultTimeout(PATIENCE);
  tab.on("pageerror", (e) => problems.push(`${path}: ${e.message}`));
  await tab.setExtraHTTPHeaders({ "Accept-Language": "en" });
  await tab.evaluateOnNewDocument(() => Object.defineProperty(document, "hidden", { value: false }));
  await tab.goto(console_() + path);
  return tab;
}

/** Runs in a page. Returns where it differs from a fresh load, apart from numbers and durations; "" if nowhere. */
async function difference() {
  const fresh = new DOMParser().parseFromString(await (await fetch(location.href)).text(), "text/html");
  /** @param {Document} from */
  const outline = (from) => [...from.querySelectorAll("main *:not(svg *)")].map((element) => {
    const text = [...element.childNodes].filter((n) => n.nodeType === Node.TEXT_NODE).map((n) => n.nodeValue).join("");
    return `${element.nodeName}#${element.id} ${text.replace(/[\d,.]+( (seconds?|minutes?|[KMG]?B))?/g, "0").trim()}`;
  });

  const shown = outline(document), wanted = outline(fresh);
  const at = [...shown, ""].findIndex((line, i) => line !== (wanted[i] ?? ""));
  return at < 0 ? "" : `shows "${shown[at]}" instead of "${wanted[at]}"`;
}

/**
 * Waits until a tab that is left alone equals a fresh load.
 * @param {import("puppeteer-core").Page} tab
 */
async function follows(tab) {
  const deadline = Date.now() + PATIENCE;
  for (let found = await tab.evaluate(difference); found; found = await tab.evaluate(difference)) {
    assert.ok(Date.now() < deadline, `${tab.url()} ${found}`);
    await sleep(1000);
  }
}

async function forms() {
  muster("user", "create", "--generate", "nadia.night");
  muster("room", "create", "nights", "--owner", "nadia.night");

  await page.goto(console_() + "features/usergroup");
  await choose(page, "New user group");
  await page.type("#f-name", "Night shift");
  await page.type("#f-users", "nadia.ni");
  await page.waitForSelector("#suggestions option[value^='nadia.night@']");
  await choose(page, "Create group");
  await says(page, "there is no user nadia.ni@");
  assert.equal(await page.evaluate(() => document.activeElement?.id), "f-users");
  await inspect("refused-name");

  await page.locator("#f-users").fill("nadia.night");
  await choose(page, "Create group");
  muster("room", "add-group", "nights", "Night shift");
  await says(page, "nights@");
  await inspect("usergroup");
  await page.goto(console_() + "features/usergroup");
  await inspect("usergroups");

  await page.goto(console_() + "rooms/nights");
  await inspect("room");
  await page.select("#o-persistent", "false");
  await choose(page, "Save");
  await says(page, "message archive, members and webhooks");
  await inspect("deletion");

  muster("absence", "set", "nadia.night", "On leave", "--until", "2090-01-18");
  muster("compliance", "hold", "Case 9", "nadia.night", "pat@partner.example", "--allow-unknown");
  for (const [name, path] of [["user", "users/nadia.night"], ["holds", "compliance/holds"], ["audit", "audit"]]) {
    await page.goto(console_() + path);
    await inspect(name);
  }
}

async function doubleClick() {
  muster("bot", "create", "night-bot");
  await page.goto(console_() + "do/webhook.create?name=Nightly&to=nights&bot=night-bot");
  await page.evaluate(() => {
    const button = /** @type {HTMLElement} */ (document.querySelector("main button.main"));
    button.click();
    setTimeout(() => button.click(), 5);
  });

  await says(page, "/hooks/");
  assert.equal(JSON.parse(muster("webhook", "list", "--json")).webhooks.filter((w) => w.name === "Nightly").length, 1);
}

async function deathAndReturn() {
  const tabs = [];
  for (const path of LIVE_PAGES) tabs.push(await leaveOpen(path));
  const victim = tabs[LIVE_PAGES.indexOf("nodes/node3")];
  await victim.bringToFront();
  await victim.type("#site", "half typ");

  kill(3);
  await victim.waitForSelector("#why");
  for (const tab of tabs) await follows(tab);
  await tabs[0].$eval("#tasks a", (link) => link.focus());

  demo("node", "3");
  await victim.waitForSelector("#why", { hidden: true });
  await says(tabs[LIVE_PAGES.indexOf("alarms")], "Lasted");
  for (const tab of tabs) await follows(tab);

  assert.deepEqual(await victim.evaluate(() => [document.activeElement?.id, document.activeElement?.value]), ["site", "half typ"]);
  for (const tab of tabs) await tab.close();
}

async function lostQuorum() {
  kill(2);
  kill(3);
  await page.goto(console_());
  await page.waitForSelector(".day .bad");
  await sleep(6000); // longer than notify.after

  kill(1);
  await sleep(500);
  for (const number of ["1", "2", "3"]) demo("node", number);

  for (const node of cluster().nodes) {
    const root = `https://${node.addresses.https}/console/`;
    await page.goto(root + "alarms");
    await page.waitForFunction(() => /quorum/i.test(document.getElementById("past")?.textContent ?? ""), { polling: 500 });
    await page.goto(root);
    await page.waitForSelector(".day .bad");
  }
  await inspect("overview");
  await page.goto(console_() + "alarms");
  await inspect("alarms");
}

try {
  muster("settings", "set", "notify.after", "2s");
  await logIn(page);
  for (const step of [forms, doubleClick, deathAndReturn, lostQuorum]) {
    await step();
    console.log("ok", step.name);
  }
  muster("settings", "reset", "notify.after");
} finally {
  await browser.close();
}
assert.deepEqual(problems, []);
