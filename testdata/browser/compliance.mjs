// A compliance officer places a legal hold, the user is deleted, and the officer finds and exports the user's message.

import assert from "node:assert/strict";
import { execFileSync } from "node:child_process";
import { existsSync, mkdtempSync, rmSync } from "node:fs";
import { tmpdir } from "node:os";
import { setTimeout as sleep } from "node:timers/promises";

import { browse, chat, cluster, console_, inspectPage, logIn, muster, PATIENCE, press, says, xml } from "./desk.mjs";

const problems = [], { domain, nodes } = cluster(), downloads = mkdtempSync(tmpdir() + "/export.");
const TEXT = "=周五前确认合同 <b>FINAL</b>";

function create(name) {
  const user = { jid: `${name}@${domain}`, password: "a long enough password" };
  execFileSync(process.env.BIN + "/muster", ["--data", nodes[0].data, "user", "create", "--stdin", user.jid], { input: user.password + "\n" });
  return user;
}

// Checks the checksums with another ZIP reader than the server's, and prints the CSV file.
const VERIFY = `import hashlib, sys, zipfile
z = zipfile.ZipFile(sys.argv[1])
sums = dict(line.split("  ")[::-1] for line in z.read("SHA256SUMS").decode().splitlines())
assert sums == {n: hashlib.sha256(z.read(n)).hexdigest() for n in z.namelist() if n != "SHA256SUMS"}
sys.stdout.buffer.write(z.read("records.csv"))`;

const { browser, page } = await browse((text) => problems.push(text));
try {
  const officer = create("olga.officer"), trader = create("tom.trader");
  muster("role", "set", officer.jid, "compliance");
  const xmpp = await chat(trader); // recording is off: the hold has to preserve this message
  await xmpp.send(xml("message", { type: "chat", to: officer.jid }, xml("body", {}, TEXT)));
  await xmpp.iqCaller.get(xml("ping", { xmlns: "urn:xmpp:ping" }), domain, PATIENCE);
  await xmpp.stop();

  await logIn(page, officer);
  await page.goto(console_() + "compliance/holds");
  await page.type("#name", "Case 17");
  await page.type("#jids", trader.jid);
  await press(page, "#place button.main");
  muster("user", "delete", "--yes", trader.jid);
  await says(page, "Legal hold Case 17 is in effect");
  await inspectPage(page, "legal holds", problems);
  await says(page, "Secured");

  await page.goto(console_() + "compliance");
  await page.type("#participant", trader.jid);
  await page.type("#text", "合同 final");
  await press(page, "#criteria button.main");
  await says(page, TEXT);
  await says(page, "Recording was off. Only users and rooms under a legal hold were recorded.");
  await inspectPage(page, "a compliance search", problems);
  const results = page.url();
  await press(page, "#records a");
  await says(page, "<body>");
  await inspectPage(page, "a record in context", problems);

  await page.goto(results);
  await press(page, "#export button.main");
  await says(page, "Incomplete: the manifest lists known gaps");
  await inspectPage(page, "exports", problems);
  await (await browser.target().createCDPSession()).send("Browser.setDownloadBehavior", { behavior: "allow", downloadPath: downloads });
  await page.locator("#exports button.main").click();
  const file = downloads + "/muster-export-1.zip";
  for (const end = Date.now() + PATIENCE; !existsSync(file) && Date.now() < end;) await sleep(100);
  assert.ok(execFileSync("python3", ["-c", VERIFY, file], { encoding: "utf8" }).includes(`,'${TEXT},`));

  await page.goto(console_() + "compliance/audit");
  await says(page, `compliance.search participant=${trader.jid} text=合同 final`);
  await inspectPage(page, "the compliance audit log", problems);
  assert.match(muster("audit", "list", "compliance.search"), /olga\.officer/);
  console.log("ok   compliance: an officer finds and exports the message of a deleted user under a legal hold");
  await page.goto("about:blank");
  muster("compliance", "release", "Case 17", "--reason", "done");
  muster("user", "delete", "--yes", officer.jid);
} catch (e) {
  problems.push(`${page.url()}: ${e.stack}`);
}
await browser.close();
rmSync(downloads, { recursive: true });
for (const p of new Set(problems)) console.log("FAIL " + p);
process.exit(problems.length ? 1 : 0);
