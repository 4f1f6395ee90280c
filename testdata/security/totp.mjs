// A required second factor: enrollment at the next login, replacement, and recovery on the node.

import assert from "node:assert/strict";

import { totp } from "../browser/authenticator.mjs";
import { browse, chat, cluster, console_, inspectPage, logIn, muster, press, says, xml } from "../browser/desk.mjs";

/** @type {string[]} */
const problems = [];
const { browser, page } = await browse((/** @type {string} */ text) => problems.push(text));
const { admin } = cluster();
const LOGOUT = "form[action='/console/logout'] button";

/** @param {string} code */
async function enter(code) {
  await page.type("#code", code);
  await press(page, "form button.main");
}

/** @returns {Promise<string>} the key that the login page offers */
async function logInUntilKey() {
  await logIn(page);
  await says(page, "Your role requires a second factor");
  assert.ok(await page.evaluate("document.querySelector('img.qr').naturalWidth > 0"), "the QR code is not shown");
  return page.evaluate("document.getElementById('key').textContent");
}

try {
  const client = await chat(admin);
  const command = () => client.iqCaller.set(
    xml("command", { xmlns: "http://jabber.org/protocol/commands", node: "http://jabber.org/protocol/admin#add-user" }), admin.jid.split("@")[1]);
  await command();
  await logIn(page);
  assert.ok(await page.$(LOGOUT));

  muster("settings", "set", "console.require_totp", "administrators");
  await assert.rejects(command(), /second factor/);
  await client.stop();
  const key = await logInUntilKey();
  await inspectPage(page, "the enrollment", problems);
  await enter("12345");
  await says(page, "ncorrect verification code");
  await enter(totp(key, 0));
  await press(page, LOGOUT);
  await logIn(page);
  assert.equal(await page.$("#key"), null);
  await enter(totp(key, 1));
  assert.ok(await page.$(LOGOUT));
  console.log("ok   enrollment at the next login");

  muster("totp", "reset", admin.jid);
  const second = await logInUntilKey();
  assert.notEqual(second, key);
  await page.goto(console_() + "users");
  assert.ok(await page.$("#pass"), "the password alone opens the console");
  const third = await logInUntilKey();
  await enter(totp(third, 0));
  console.log("ok   recovery on the node");

  await page.goto(console_() + "totp");
  await says(page, "Removing it ends this session");
  await page.type("#code", totp(third, 1));
  await press(page, "form.form button.danger");
  await enter(totp(await logInUntilKey(), 0));
  await page.goto(console_() + "integrations/siem");
  await says(page, "Syslog server");
  await inspectPage(page, "the SIEM page", problems);
  console.log("ok   replacement of the device");
} catch (e) {
  problems.push(`${page.url()}: ${e instanceof Error ? e.stack : e}`, await page.evaluate("document.body.innerText.slice(0, 1500)"));
}
await browser.close();
for (const p of problems) console.log("FAIL " + p);
process.exit(problems.length ? 1 : 0);
