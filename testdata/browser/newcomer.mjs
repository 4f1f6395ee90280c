// A newcomer's first day with the web console: logs in, sees every page, adds somebody who then logs in with a client,
// changes a setting that counts at once, and finds out why a node is down.

import assert from "node:assert/strict";
import { writeFileSync } from "node:fs";
import { dirname, join } from "node:path";

import { browse, chat, choose, cluster, console_, demo, inspectPage, logIn, muster, press, says } from "./desk.mjs";

const problems = [];
const { browser, page } = await browse((text) => problems.push(text));
const step = async (name, fn) => {
  const start = Date.now();
  await fn();
  console.log(`ok   ${name} (${((Date.now() - start) / 1000).toFixed(1)} s)`);
};

const inspect = (path) => inspectPage(page, path, problems);

try {
  await step("a wrong password is refused", async () => {
    await logIn(page, { jid: "admin", password: "guess" });
    await says(page, "Incorrect username or password");
    await inspect("login");
  });
  await step("the administrator logs in", async () => {
    await logIn(page);
    await says(page, "Service is available");
  });
  await step("every page that links lead to works, in both themes and on a phone", async () => {
    const seen = new Set(), waiting = [console_()];
    while (waiting.length) {
      const url = waiting.shift(), { pathname } = new URL(url);
      if (seen.has(pathname)) continue;
      seen.add(pathname);
      const answer = await page.goto(url);
      if (answer.status() !== 200) problems.push(`${pathname}: ${answer.status()}`);
      await inspect(pathname);
      waiting.push(...(await page.$$eval("a[href^='/console/']:not([href^='/console/manual'])", (all) => all.map((a) => a.href))));
    }
    assert(seen.size > 25, `only ${seen.size} pages were found`);
    console.log(`     ${seen.size} pages`);
  });

  const wren = { jid: "w.oyelaran@example.test" };
  let client;
  await step("a new user logs in with a client", async () => {
    await page.goto(console_() + "users");
    await choose(page, "Add user");
    await page.type("#display", "Wren Oyelaran");
    await page.type("#name", "w.oyelaran");
    wren.password = await page.$eval("#password", (f) => f.value);
    await press(page, "form.form button.main");
    await says(page, "Wren Oyelaran can log in now");
    client = await chat(wren, { show: "away", status: "<b>at lunch</b>" });
    await says(page, "Logged in on one device");
    await says(page, "<b>at lunch</b>");
  });
  await step("a setting counts at once", async () => {
    await page.goto(console_() + "settings?search=session.max_per_user");
    await page.locator("[name='session.max_per_user']").fill("1");
    await says(page, "Unsaved changes");
    await press(page, "#pending button.main");
    await says(page, "session.max_per_user set to 1");
    await assert.rejects(chat(wren, { resource: "second" }), "a second session is refused");
  });
  await step("a kept report says what changed since", async () => {
    await page.goto(console_() + "reports/settings");
    await choose(page, "Save");
    await says(page, "Report saved");
    await inspect("a kept report");
    muster("settings", "set", "session.max_per_user", "2");
    await choose(page, "Compare with current state");
    await says(page, "1 changed, 0 added, 0 removed");
    await inspect("two reports compared");
  });
  await step("a new certificate is shown before it counts, and then on all nodes", async () => {
    const dir = dirname(process.env.CLUSTER);
    await page.goto(console_() + "certificates/new");
    await (await page.$("#cert")).uploadFile(join(dir, "node1", "cert.pem"));
    await page.focus("form.form button.main"); // by keyboard
    await Promise.all([page.waitForNavigation(), page.keyboard.press("Enter")]);
    await says(page, "holds no private key");
    await (await page.$("#cert")).uploadFile(join(dir, "node1", "cert.pem"));
    await (await page.$("#key")).uploadFile(join(dir, "node1", "key.pem"));
    await press(page, "form.form button.main");
    await says(page, "This certificate has warnings"); // the demo's certificate lacks the service domains
    await inspect("an uploaded certificate");
    await choose(page, "Install certificate");
    await says(page, "The new certificate is in use");
    await says(page, "installed in the cluster");
    await choose(page, "Revert to local certificate files");
    await says(page, "that is a certificate for");
    await choose(page, "Delete permanently");
    await says(page, "Each node now uses the certificate files");
  });
  await step("backups are written every day, and say whether they can be restored", async () => {
    await page.goto(console_() + "backups");
    await page.type("#secret", "quiet river 12");
    await page.type("#secretagain", "quiet river 12");
    await choose(page, "Enable schedule");
    await says(page, "scheduled daily at 02:30");
    await says(page, "Not verified"); // the first ones are written at once
    await page.waitForFunction(() => !document.querySelector("[data-busy]"), { polling: 500 });
    await choose(page, "Verify");
    await says(page, "This backup can be restored");
    await says(page, "Users");
    await inspect("a backup that was checked");
    const other = join(dirname(process.env.CLUSTER), "other.mbk");
    writeFileSync(other, "This is no backup.");
    await page.goto(console_() + "backups");
    await (await page.$("#file")).uploadFile(other);
    await press(page, "form[action='/console/backups/hand'] button");
    await says(page, "This backup cannot be restored");
  });
  await step("ending the session logs the client out", async () => {
    await page.goto(console_() + "users/" + wren.jid);
    const gone = new Promise((resolve) => client.once("offline", resolve).once("disconnect", resolve));
    await choose(page, "End all sessions");
    await gone;
  });

  await step("the overview says why a node is down, and what to do", async () => {
    await page.goto(console_());
    process.kill(cluster().nodes[2].pid, "SIGKILL");
    await says(page, "Service is available with reduced redundancy");
    await says(page, "Node node3 is down");
    await choose(page, "Show node3");
    await says(page, "Recovery steps");
    await inspect("a node that is down");
  });
  await step("and that it is back", async () => {
    demo("node", "3");
    await says(page, "Up to date");
    await page.goto(console_());
    await says(page, "Service is available.");
  });
  await step("logging out ends it", async () => {
    await press(page, "form[action='/console/logout'] button");
    const answer = await page.goto(console_() + "users");
    assert(answer.url().includes("/login"), answer.url());
  });
} catch (e) {
  problems.push(`${page.url()}: ${e.stack}`);
  problems.push((await page.evaluate(() => document.body.innerText).catch(() => "")).slice(0, 1500));
}
await browser.close();
for (const p of new Set(problems)) console.log("FAIL " + p);
process.exit(problems.length ? 1 : 0);
