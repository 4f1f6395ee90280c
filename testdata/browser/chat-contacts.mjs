// The web chat's contact list, groups, directory search, status and Web Push.
// With SHOTS=DIR, each inspected view is saved there.

import assert from "node:assert/strict";
import { execFileSync } from "node:child_process";
import { writeFileSync } from "node:fs";
import { dirname, join } from "node:path";
import { setTimeout as sleep } from "node:timers/promises";

import { PATIENCE, browse, chat, cluster, inspectPage, muster, xml } from "./desk.mjs";
import { startPushService } from "./push-service.mjs";

const problems = [], dir = dirname(process.env.CLUSTER), { domain, nodes } = cluster(), origin = `https://${nodes[0].addresses.https}`;
const tag = Date.now().toString(36), contacts = 110; // more than a page of search results
const [ann, ben] = ["Ann Lee", "Ben Müller"].map((name) => {
  const user = { jid: `${name.slice(0, 3).toLowerCase()}-${tag}@${domain}`, password: "a long enough password" };
  execFileSync(process.env.BIN + "/muster", ["--data", nodes[0].data, "user", "create", user.jid, "--name", name, "--stdin"], { input: user.password + "\n" });
  return user;
});
const staff = Array.from({ length: contacts }, (_, i) => ({ jid: `staff${i}-${tag}@${domain}`, name: `Zoë Nørgaard ${i}` }));
writeFileSync(join(dir, "staff.csv"), ["user,password,name", ...staff.map((u) => `${u.jid},${ann.password},${u.name}`)].join("\n"));
muster("user", "import", join(dir, "staff.csv"));

const service = await startPushService(dir);
const settings = {
  "presence.auto_approve": "true",
  "push.web_hosts": service.host, "push.web_authorities": service.cert, "outbound.proxy": service.proxy,
};
for (const [name, value] of Object.entries(settings)) muster("settings", "set", "--", name, value);

const { browser, page } = await browse((text) => problems.push(text), ["--ignore-certificate-errors"]);
await browser.defaultBrowserContext().overridePermissions(origin, ["notifications"]);
await page.evaluateOnNewDocument((json) => { // the browser must not contact its vendor
  PushManager.prototype.getSubscription = async () => null;
  PushManager.prototype.subscribe = async ({ applicationServerKey }) => { window.vapidKey = applicationServerKey; return { toJSON: () => json }; };
}, service.subscription);

/** @type {(name: string, fn: () => Promise<void>) => Promise<void>} */
const step = async (name, fn) => {
  const start = Date.now();
  await fn();
  console.log(`ok   chat: ${name} (${((Date.now() - start) / 1000).toFixed(1)} s)`);
};
/** @type {(what: string, check: () => unknown) => Promise<void>} */
const until = async (what, check) => {
  for (const end = Date.now() + PATIENCE; !(await check()); await sleep(50)) if (Date.now() > end) throw new Error(`timeout: ${what} ${problems}`);
};
/** @type {(selector: string, text: string) => Promise<void>} */
const shows = (selector, text) => until(`${selector} shows “${text}”`,
  () => page.evaluate((s, t) => document.querySelector(s)?.innerText.includes(t), selector, text));
/** @type {(selector: string) => Promise<unknown>} */
const gone = (selector) => page.waitForSelector(selector, { hidden: true });
/** Activates a control with the keyboard. @type {(selector: string, key?: string) => Promise<void>} */
const press = async (selector, key = "Enter") => {
  await (await page.waitForSelector(selector, { visible: true })).focus();
  await page.keyboard.press(key);
};
/** @type {(selector: string, text: string) => Promise<void>} */
const fill = async (selector, text) => {
  await (await page.waitForSelector(selector, { visible: true })).evaluate((el) => { el.focus(); el.select(); });
  await page.keyboard.sendCharacter(text);
};
const submit = async () => { await press("#sheet .main"); await gone("#sheet[open]"); };

/** @param {string} name */
async function inspect(name) {
  await inspectPage(page, name, problems);
  for (const width of process.env.SHOTS ? [390, 1440] : []) {
    await page.setViewport({ width, height: 900 });
    for (const value of ["light", "dark"]) {
      await page.emulateMediaFeatures([{ name: "prefers-color-scheme", value }]);
      await page.screenshot({ path: join(process.env.SHOTS, `contacts-${name}-${width}-${value}.png`) });
    }
  }
}

const desk = await chat(ann), peer = await chat(ben, { node: 1, show: "dnd", status: "In surgery" });
/** @type {(text: string) => Promise<void>} */
const write = (text) => peer.send(xml("message", { to: ann.jid, type: "chat" }, xml("body", {}, text)));
try {
  await peer.iqCaller.set(xml("vCard", "vcard-temp", xml("TITLE", {}, "Surgeon"), xml("ORG", {}, xml("ORGUNIT", {}, "Cardiology"))));
  await page.goto(`${origin}/chat/`);
  await fill("#name", ann.jid);
  await fill("#pass", ann.password);
  await press("[name=stay]", "Space");
  await press("#pass");
  await page.waitForSelector(".rooms");

  await step("the directory search ignores accents, shows details and pages", async () => {
    await press(".jump");
    await fill("#seek", `muller ${tag}`);
    await shows("#found [aria-selected=true]", "Surgeon, Cardiology");
    await shows("#found [aria-selected=true]", "In surgery");
    await inspect("search");
    await fill("#seek", `zoe norgaard ${tag}`);
    for (let shown = 8; shown < contacts; shown += 25) {
      await shows("#found", `${shown} of ${contacts} results`);
      await page.$eval("[data-do=more-results]", (el) => el.click());
    }
    await gone("[data-do=more-results]");
    assert.equal(await page.$$eval("#found [data-do=go]", (all) => all.length), contacts);
    await page.keyboard.press("ArrowUp");
    const name = await page.$eval("#seek", (el) => document.getElementById(el.getAttribute("aria-activedescendant")).querySelector("b").innerText);
    await page.keyboard.press("Enter");
    await shows("#talk h1", name);
  });

  await step("only visible contacts are rendered, and Tab reaches the others", async () => {
    for (const item of [...staff, { jid: "ann@partner.test", name: "Ann Lee" }]) await desk.iqCaller.set(xml("query", "jabber:iq:roster", xml("item", item)));
    await press("#tab-chats", "ArrowRight");
    await shows(".list-body", "[External] Ann Lee (partner.test)");
    assert.ok(await page.$$eval(".list-body li", (all) => all.length) < 50);
    await page.focus(`.roster [data-key="${staff[0].jid}"] a`);
    for (const { jid } of staff.slice(1, 41)) {
      await page.waitForSelector(`.roster [data-key="${jid}"]`);
      await page.keyboard.press("Tab");
    }
    await shows(":focus", staff[40].name);
    await page.$eval(".list-body", (el) => { el.scrollTop = el.scrollHeight; });
    await page.waitForSelector(`.roster [data-key="${staff.at(-1).jid}"]`);
  });

  await step("groups are created, renamed and collapsed, and a contact is renamed", async () => {
    await press(".new-group");
    await fill("#group-name", "Ward <7>");
    await press(`#sheet [value="${staff[0].jid}"]`, "Space");
    await fill("#group-filter", "norgaard 11");
    await press(`#sheet [value="${staff[11].jid}"]`, "Space");
    await inspect("group");
    await submit();
    await press('[data-do=edit-group][data-group="Ward <7>"]');
    await fill("#group-name", "Night shift");
    await submit();
    await gone('[data-group="Ward <7>"]');
    await press('[data-key="people Night shift"] a');
    await press(`[data-do=edit-contact][data-jid="${staff[0].jid}"]`);
    await fill("#contact-name", "Zo");
    await fill("#contact-group", "Friends");
    await inspect("contact");
    await submit();
    await press('[data-do=toggle-group][data-group="Night shift"]');
    await gone('[data-key="people Night shift"]');
    await page.goto(`${origin}/chat/`);
    await press("#tab-contacts");
    await shows('[data-group="Night shift"][aria-expanded=false]', "0 of 2");
    assert.equal(await page.$eval('[data-key="people Friends"] b', (el) => el.innerText), "Zo");
    await inspect("list");
  });

  await step("a shared roster group cannot be renamed", async () => {
    muster("roster", "group-add", tag, ann.jid, ben.jid);
    await press(`[data-do=edit-group][data-group="${tag}"]`);
    await fill("#group-name", "Mine");
    await page.keyboard.press("Enter");
    await shows("#sheet [role=alert]", "Your administrator manages");
    await gone('[data-group="Mine"]');
    await page.keyboard.press("Escape");
  });

  await step("a status has an expiry, and is restored from the server", async () => {
    let presence;
    peer.on("stanza", (s) => { if (s.getChildText("status") === "Lunch") presence = s; });
    await press("[data-do=presence]");
    await page.keyboard.press("ArrowDown");
    await page.keyboard.press("ArrowDown");
    await fill("#line", "Lunch");
    await page.select("#period", "30");
    await inspect("status");
    await submit();
    await until("Ben sees the status", () => presence?.getChildText("show") === "away" && presence.getChild("expires"));
    await page.reload();
    await shows(".me", "Lunch");
  });

  await step("a message is pushed while the tab is closed, until logout", async () => {
    assert.equal(await page.evaluate(() => window.vapidKey), undefined, "the browser subscribed while Web Push was off");
    for (const { data } of nodes) execFileSync(process.env.BIN + "/muster", ["--data", data, "settings", "set", "push.web", "true"]);
    await press("[data-do=settings]");
    await shows("#push-note", "You are also notified");
    await inspect("settings");
    const key = await page.evaluate(() => window.vapidKey);
    await press("[data-do=password]");
    await inspect("password");
    await page.goto(`${origin}/console/`);
    await until("a notification arrives", async () => { await write("hello"); await sleep(300); return service.received.length; });
    assert.equal(service.received[0].key, key);
    assert.equal(service.tunnels[0], service.host);
    assert.ok(muster("push", "status").includes(service.host));

    const devtools = await page.createCDPSession();
    let registrationId;
    devtools.on("ServiceWorker.workerRegistrationUpdated", ({ registrations }) => { registrationId ??= registrations[0]?.registrationId; });
    await devtools.send("ServiceWorker.enable");
    await until("the worker is known", () => registrationId);
    await until("the worker displays it", async () => {
      await devtools.send("ServiceWorker.deliverPushMessage", { origin, registrationId, data: service.received[0].payload });
      await sleep(300);
      return page.evaluate(async () => (await (await navigator.serviceWorker.getRegistration("/chat/")).getNotifications())[0]?.title === "Ben Müller");
    });

    await page.goto(`${origin}/chat/`);
    await page.waitForSelector(".rooms");
    await press("[data-do=settings]");
    await shows("#push-note", "You are also notified");
    await press("[data-do=log-out]");
    await page.waitForSelector("#door:not([hidden])");
    await until("the subscription is deleted", async () => { await write("gone?"); return !muster("push", "status").includes(service.host); });
  });
  assert.deepEqual(problems, []);
} finally {
  await Promise.all([browser.close(), desk.stop(), peer.stop()]);
  for (const name of ["push.web", ...Object.keys(settings)]) muster("settings", "reset", name);
}
