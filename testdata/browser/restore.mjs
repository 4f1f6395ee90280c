// An officer places a legal hold, the cluster is restored from an earlier backup, retention runs, and the officer still
// exports the held message with its attachment. The hold survives in PostgreSQL.

import assert from "node:assert/strict";
import { execFileSync, spawn } from "node:child_process";
import { once } from "node:events";
import { mkdtempSync, readdirSync, rmSync } from "node:fs";
import { tmpdir } from "node:os";
import { setTimeout as sleep } from "node:timers/promises";
import { fileURLToPath } from "node:url";

import { browse, chat, cluster, console_, inspectPage, logIn, muster, PATIENCE, press, says, xml } from "./desk.mjs";
import { freePort, restore } from "./restored-node.mjs";

const problems = [], children = [], { domain, nodes } = cluster();
const work = mkdtempSync(tmpdir() + "/restore."), database = mkdtempSync(tmpdir() + "/postgres.");
const UPLOAD = "urn:xmpp:http:upload:0", ATTACHMENT = "price list", UNHELD = "lunch at noon";
process.env.MUSTER_PASSPHRASE = "a long enough passphrase";

/**
 * Waits for a condition; an exception counts as false.
 * @param {string} what
 * @param {() => unknown} holds
 */
async function until(what, holds) {
  for (const end = Date.now() + 3 * PATIENCE; ; await sleep(300)) {
    if (await Promise.resolve().then(holds).catch(() => false)) return;
    assert.ok(Date.now() < end, "timeout: " + what);
  }
}

/**
 * @param {string} name
 * @returns {{jid: string, password: string}}
 */
function create(name) {
  const user = { jid: `${name}@${domain}`, password: "a long enough password" };
  execFileSync(process.env.BIN + "/muster", ["--data", nodes[0].data, "user", "create", "--stdin", user.jid], { input: user.password + "\n" });
  return user;
}

/**
 * Sends a message, with a link to an uploaded file if there is content.
 * @param {{jid: string, password: string}} from
 * @param {string} to
 * @param {string} text
 * @param {string} [content]
 */
async function send(from, to, text, content) {
  const xmpp = await chat(from);
  if (content) {
    const request = xml("request", { xmlns: UPLOAD, filename: "prices.txt", size: content.length });
    const slot = (await xmpp.iqCaller.request(xml("iq", { type: "get", to: "upload." + domain }, request), PATIENCE)).getChild("slot");
    const put = new URL(slot.getChild("put").attrs.url);
    put.host = nodes[0].addresses.https;
    assert.ok((await fetch(put, { method: "PUT", body: content })).ok);
    text += " " + slot.getChild("get").attrs.url;
  }
  await xmpp.send(xml("message", { type: "chat", to }, xml("body", {}, text)));
  await xmpp.iqCaller.get(xml("ping", { xmlns: "urn:xmpp:ping" }), domain, PATIENCE);
  await xmpp.stop();
}

const { browser, page } = await browse((text) => problems.push(text));
try {
  const port = await freePort();
  children.push(spawn(fileURLToPath(new URL("../postgres.sh", import.meta.url)), [database, port], { stdio: "ignore" }));
  /** @param {string} statement */
  const sql = (statement) => execFileSync("psql", ["-XAt", `postgresql://muster:muster@127.0.0.1:${port}/muster`, "-c", statement], { encoding: "utf8", stdio: "pipe" }).trim();
  await until("PostgreSQL starts", () => sql("SELECT 1"));
  execFileSync(process.env.BIN + "/muster", ["--data", nodes[0].data, "postgresql", "password"], { input: "muster\n" });
  const settings = { "postgresql.tls": "disable", "postgresql.servers": "127.0.0.1:" + port, "compliance.enabled": "true" };
  for (const setting of Object.entries(settings)) muster("settings", "set", ...setting);
  const officer = create("ida.officer"), trader = create("tim.trader"), colleague = create("cora.colleague");
  muster("role", "set", officer.jid, "compliance");
  await send(trader, colleague.jid, "the deal", ATTACHMENT);
  await send(colleague, officer.jid, UNHELD);

  await logIn(page);
  await page.goto(console_() + "settings?search=compliance.retention");
  await page.locator("[name='compliance.retention']").fill("1s");
  await press(page, "#pending button.main");
  await says(page, "deletes compliance records");
  await inspectPage(page, "the confirmation of a deletion", problems);
  assert.equal(muster("settings", "get", "compliance.retention").trim(), "0s");
  await press(page, "#deletion button.main");
  await until("the alarm", () => muster("status", "--json").includes("retention-pending"));
  muster("backup", "-q", "--files", work + "/nightly.mbk");

  await browser.deleteCookie(...await browser.cookies());
  await logIn(page, officer);
  await page.goto(console_() + "compliance/holds");
  await page.type("#name", "Case 41");
  await page.type("#jids", trader.jid);
  await press(page, "#place button.main");
  await until("PostgreSQL has the hold", () => sql("SELECT name FROM muster.holds").includes("Case 41"));

  // The original leaves the database, as if it were lost, and is put in order for the next test.
  for (const name of Object.keys(settings).reverse()) muster("settings", "reset", name);
  await page.goto(console_() + "compliance/retention");
  await inspectPage(page, "a pending deletion", problems);
  await press(page, "#cancel button");
  await says(page, "The deletion is canceled");
  await page.goto("about:blank");
  muster("compliance", "release", "Case 41", "--reason", "done");
  for (const user of [officer, trader, colleague]) muster("user", "delete", "--yes", user.jid);

  await restore(work, children, until);
  muster("user", "delete", "--yes", trader.jid);
  muster("settings", "set", "retention.grace", "0");
  await until("retention runs", () => !muster("compliance", "search").includes(UNHELD));
  await until("retention runs in PostgreSQL", () => sql(`SELECT count(*) FROM muster.messages WHERE recorded AND body = '${UNHELD}'`) === "0");

  await browser.deleteCookie(...await browser.cookies());
  await logIn(page, officer);
  await page.goto(console_() + "compliance/holds");
  await says(page, "Case 41");
  await page.goto(console_() + "compliance");
  await page.type("#participant", trader.jid);
  await press(page, "#criteria button.main");
  await says(page, "the deal");
  await page.click("#export [name=files]");
  await press(page, "#export button.main");
  await (await browser.target().createCDPSession()).send("Browser.setDownloadBehavior", { behavior: "allow", downloadPath: work });
  await page.locator("#exports button.main").click();
  const download = () => readdirSync(work).find((name) => name.endsWith(".zip"));
  await until("the download", download);
  const read = "import sys, zipfile\nz = zipfile.ZipFile(sys.argv[1])\nfor n in z.namelist(): print(n, z.read(n).decode())";
  const content = execFileSync("python3", ["-c", read, `${work}/${download()}`], { encoding: "utf8" });
  assert.match(content, /,the deal https:/);
  assert.match(content, new RegExp(`^files/.* ${ATTACHMENT}$`, "m"));
  console.log("ok   restore: a hold placed after the backup keeps its message and attachment");
} catch (e) {
  problems.push(`${page.url()}: ${e.stack}`);
}
await browser.close();
for (const child of children.reverse()) {
  if (child.exitCode === null && child.kill("SIGINT")) await once(child, "exit");
}
for (const dir of [work, database]) rmSync(dir, { recursive: true });
for (const p of new Set(problems)) console.log("FAIL " + p);
process.exit(problems.length ? 1 : 0);
