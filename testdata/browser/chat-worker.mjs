// The real service worker in a Chromium that trusts the cluster's CA, as employees' browsers do, and ignores no certificate error.

import assert from "node:assert/strict";
import { execFileSync } from "node:child_process";
import { mkdirSync, mkdtempSync } from "node:fs";
import { dirname, join } from "node:path";

import { createUser, device, eventually } from "./chat-devices.mjs";
import { PATIENCE, cluster, puppeteer } from "./desk.mjs";

/** Returns a home directory whose certificate database has the cluster's CA. */
function trustingHome() {
  const run = dirname(process.env.CLUSTER), home = mkdtempSync(join(run, "home-")), database = join(home, ".pki", "nssdb");
  mkdirSync(database, { recursive: true });
  execFileSync("certutil", ["-d", `sql:${database}`, "-N", "--empty-password"]);
  execFileSync("certutil", ["-d", `sql:${database}`, "-A", "-n", "cluster", "-t", "C,,", "-i", join(run, "ca.pem")]);
  return home;
}

/** Runs in the worker. Chromium forgets a notification if the list is read while it is being displayed. */
function displayedTitles() {
  return navigator.locks.request("muster-alerts", async () => {
    await new Promise((resolve) => { setTimeout(resolve, 1000); });
    return (await self.registration.getNotifications()).map(({ title }) => title);
  });
}

const origin = `https://${cluster().nodes[0].addresses.https}`, problems = [];
const browser = await puppeteer.launch({
  executablePath: "/usr/bin/chromium", env: { ...process.env, HOME: trustingHome() }, protocolTimeout: PATIENCE,
  args: ["--no-sandbox", "--disable-dev-shm-usage", "--host-resolver-rules=MAP * ~NOTFOUND, EXCLUDE 127.0.0.1"],
});
try {
  const context = browser.defaultBrowserContext();
  await context.overridePermissions(origin, ["notifications"]);
  const { page } = await device(browser, createUser("Wanda"), { context, complain: (text) => problems.push(text) });
  await page.evaluate(() => navigator.serviceWorker.ready.then(() => {}));
  const worker = await (await browser.waitForTarget((target) => target.type() === "service_worker")).worker();

  const devtools = await (await context.newPage()).createCDPSession();
  const registered = new Promise((resolve) => {
    devtools.on("ServiceWorker.workerRegistrationUpdated", ({ registrations: [first] }) => { if (first) resolve(first.registrationId); });
  });
  await devtools.send("ServiceWorker.enable");
  const registrationId = await registered;
  await page.close();

  for (const permission of ["granted", "default", undefined]) {
    await worker.evaluate((value) => { Object.defineProperty(Notification, "permission", { value, configurable: true }); }, permission);
    const sender = `Sender ${permission}`, data = JSON.stringify({ id: sender, kind: "chat", jid: `${permission}@example.test`, sender });
    await devtools.send("ServiceWorker.deliverPushMessage", { origin, registrationId, data });
    await eventually(async () => assert.ok((await worker.evaluate(displayedTitles)).includes(sender)));
    console.log(`ok   worker: a push is displayed where the permission reads as ${permission}`);
  }
  assert.deepEqual(problems, []);
} finally {
  await browser.close();
}
