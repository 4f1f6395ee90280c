// A colleague goes through a meeting, a call, quiet hours and a leave, with the calendar simulator and a SIP phone.
// Her home node is killed meanwhile. With SHOTS=DIR, each inspected view is saved there.

import assert from "node:assert/strict";
import { execFileSync, spawn } from "node:child_process";
import { readFileSync } from "node:fs";
import { request } from "node:https";
import { dirname, join } from "node:path";

import { colleague, createUser, device, eventually, liftLimits } from "./chat-devices.mjs";
import { browse, cluster, demo, inspectPage, muster, xml } from "./desk.mjs";

const problems = [], complain = (text) => problems.push(text), dir = dirname(process.env.CLUSTER);
const [ann, ben, carla] = ["Ann", "Ben", "Carla"].map(createUser), mailbox = cluster().users[0].jid;
const step = async (name, fn) => { await fn(); console.log(`ok   presence: ${name}`); };
const simulate = (...args) => spawn(process.env.BIN + "/muster", ["demo", ...args, "--dir", dir], { stdio: ["ignore", "pipe", "inherit"] });
const explained = () => JSON.parse(muster("presence", "explain", ann.jid, "--json"));

const calendar = simulate("calendar");
let phone, killed, printed = "";
calendar.stdout.on("data", (text) => { printed += text; });
await eventually(async () => assert.match(printed, /Ctrl-C stops it/));
const address = /listens on (\S+)\. /.exec(printed)[1], ca = readFileSync(join(dir, "calendar.pem"), "utf8");
const order = (path) => new Promise((resolve, reject) => {
  request(`https://${address}/simulation/${path}`, { method: "POST", ca }, (response) => response.resume().on("end", resolve)).on("error", reject).end();
});

execFileSync(process.env.BIN + "/muster", ["--data", cluster().nodes[0].data, "calendar", "password"], { input: "calendar\n", stdio: "pipe" });
const resetSettings = liftLimits({
  "chat.notify_text": "true", "presence.auto_approve": "true", "presence.end_times": "true", "calendar.spread": "0s", "calendar.interval": "10s",
  "calendar.certificate": `\n${ca}`, "calendar.servers": address, "calendar.user": "muster", "calendar.kind": "exchange",
});
muster("calendar", "person", ann.jid, "on", "--mailbox", mailbox);
muster("assign", "user", ann.jid, "--node", "node3");

/** Runs in Ann's tab, which is in the background, and records its alerts. */
function recordAlerts() {
  const { showNotification } = ServiceWorkerRegistration.prototype;
  window.raised = [];
  document.hasFocus = () => false;
  ServiceWorkerRegistration.prototype.showNotification = function (title, options) {
    if (options.renotify) window.raised.push(options.body);
    return showNotification.call(this, title, options);
  };
}

const { browser } = await browse(complain, ["--ignore-certificate-errors"]), context = browser.defaultBrowserContext();
await context.overridePermissions(`https://${cluster().nodes[0].addresses.https}`, ["notifications"]);
const hers = await device(browser, ann, { context, prepare: recordAlerts, complain }), his = await device(browser, ben, { complain });
const other = await colleague(carla), zone = "Asia/Tokyo";
const clock = (time) => new Intl.DateTimeFormat("en", { timeStyle: "short", timeZone: zone }).format(new Date(time)).replace(/\s/g, " ");
const alerts = (...texts) => eventually(async () => assert.deepEqual(await hers.page.evaluate(() => window.raised), texts));

/** Waits until an element that is on the screen has a text. */
const sees = (selector, pattern) => eventually(async () => {
  assert.match(await his.page.evaluate((s) => {
    const el = document.querySelector(s), { x, y, width, height } = el?.getBoundingClientRect() ?? {};
    return height && el.contains(document.elementFromPoint(x + width / 2, y + height / 2)) ? el.innerText.replace(/\s/g, " ") : "";
  }, selector), pattern);
});

async function inspect({ page }, name) {
  await inspectPage(page, name, problems);
  if (process.env.SHOTS) await page.screenshot({ path: join(process.env.SHOTS, `${name}.png`) });
}

async function openDialog(name) {
  await hers.click("[data-do=presence]");
  await hers.click(`#sheet [data-do=${name}]`);
}

async function save(name) {
  await hers.page.$eval(`[data-do=${name}]`, (form) => form.requestSubmit());
  await hers.wait(() => !document.querySelector("#sheet").open);
}

async function setQuietHours(on) {
  await openDialog("quiet-hours");
  await hers.page.waitForSelector(".quiet-days");
  await hers.page.$$eval(".quiet-days input", (inputs, checked) => {
    for (const input of inputs) Object.assign(input, input.type === "time" ? { value: "00:00" } : { checked });
  }, on);
  await inspect(hers, "quiet-hours");
  await save("save-quiet-hours");
}

try {
  await his.page.emulateTimezone(zone);
  await his.page.reload();
  await his.page.waitForSelector(".hello h1");
  await his.open(ann.jid);
  await other.client.send(xml("presence", { type: "subscribe", to: ann.jid }));

  await step("meetings that follow each other end at one time, in the viewer's zone", async () => {
    await order(`meet/${mailbox}?in=-5&for=30`);
    await order(`meet/${mailbox}?in=28&for=30`);
    await eventually(async () => assert.ok(Date.parse(explained().until) > Date.now() + 50 * 60_000));
    await sees(".recipient", new RegExp(`In a meeting until .*${clock(explained().until)}`));
    await inspect(his, "meeting");
  });

  await step("the end of the meeting survives kill -9 of her home node", async () => {
    const { until } = explained();
    killed = process.kill(cluster().nodes[2].pid, "SIGKILL");
    await his.say(ann.jid, "after the kill");
    await alerts("after the kill");
    await sees(".recipient", new RegExp(`In a meeting until .*${clock(until)}`));
    await order(`clear/${mailbox}`);
    await sees(".recipient", /^$/);
  });

  await step("the end of a call is announced on request, with an offer to call", async () => {
    phone = simulate("phone", ann.jid, "--off-hook");
    await sees(".recipient", /On the phone/);
    await his.click("[data-do=await-free]");
    phone.kill("SIGINT");
    await his.page.waitForSelector("[data-do=call-free]", { visible: true });
    await inspect(his, "free");
    await his.click("[data-do=forgo]");
  });

  await step("quiet hours hold alerts but not messages, and a colleague can notify anyway", async () => {
    await setQuietHours(true);
    await his.close();
    await his.say(ann.jid, "during quiet hours");
    await sees(".recipient", /Alerts are paused/);
    await hers.shows("during quiet hours", ".talks");
    await inspect(his, "paused");
    await his.click("[data-do=notify-anyway]");
    await alerts("after the kill", "Needs your attention");
    await sees(".recipient", /Request sent/);

    await setQuietHours(false);
    await alerts("after the kill", "Needs your attention", "2 unread messages");
  });

  await step("her absence is shown after her logout, also by another client", async () => {
    const statuses = [];
    other.client.on("stanza", (s) => { if (s.is("presence") && s.attrs.from === ann.jid) statuses.push(`${s.attrs.type}: ${s.getChildText("status")}`); });
    await openDialog("absence");
    await hers.page.locator("#absence-text").fill("On leave");
    await hers.page.$eval("#absence-back", (input) => { input.value = "2099-01-18"; });
    await hers.page.select("#absence-deputy", ben.jid);
    await inspect(hers, "absence");
    await save("save-absence");
    await sees(".recipient", /On leave until .*2099/);

    muster("sessions", "end", ann.jid);
    await eventually(async () => assert.equal(statuses.at(-1), `unavailable: On leave (until 18 January 2099, deputy: ${ben.jid})`));
    await his.page.reload();
    await sees(".recipient", /On leave until .*2099/);
    await inspect(his, "leave");

    muster("absence", "clear", ann.jid);
    await sees(".recipient", /^$/);
  });
  assert.deepEqual(problems, []);
} finally {
  for (const child of [calendar, phone]) child?.kill("SIGINT");
  await Promise.all([browser.close(), other.client.stop()]);
  if (killed) demo("node", "3");
  resetSettings();
}
