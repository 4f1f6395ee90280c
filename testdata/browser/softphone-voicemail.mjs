// The count of voice messages, from a subscription at Kamailio's presence server. `make suite NAME=softphone`.

import assert from "node:assert/strict";
import { execFileSync, spawn } from "node:child_process";
import { createSocket } from "node:dgram";
import { once } from "node:events";
import { mkdtempSync, readFileSync, rmSync, writeFileSync } from "node:fs";
import { tmpdir } from "node:os";

import { createUser, device, eventually } from "./chat-devices.mjs";
import { browse, cluster, muster } from "./desk.mjs";

const LINE = "1009";
const problems = [], complain = (text) => problems.push(text), dir = mkdtempSync(`${tmpdir()}/voicemail.`);
const port = Number(cluster().nodes[0].addresses.sip.split(":")[1]) + 700;

const tables = ["standard", "presence"].map((name) => readFileSync(`/usr/share/kamailio/db_sqlite/${name}-create.sql`, "utf8"));
execFileSync("python3", ["-c", "import sqlite3, sys; sqlite3.connect(sys.argv[1]).executescript(sys.stdin.read())", `${dir}/database`], { input: tables.join("") });
const template = readFileSync(new URL("softphone-voicemail.cfg.in", import.meta.url), "utf8");
writeFileSync(`${dir}/kamailio.cfg`, template.replaceAll("@PORT@", port).replace("@DATABASE@", `${dir}/database`));
const kamailio = spawn("/usr/sbin/kamailio", ["-f", `${dir}/kamailio.cfg`, "-DD", "-E", "-Y", dir, "-m", "32"], { stdio: ["ignore", "ignore", "pipe"] });
let log = "", entityTag = "";
kamailio.stderr.on("data", (text) => { log += text; });

/** Sets the number of new messages, as a voicemail system does (RFC 3903). */
async function publish(count) {
  const socket = createSocket("udp4"), id = crypto.randomUUID(), uri = `sip:${LINE}@127.0.0.1`;
  const body = `Messages-Waiting: ${count ? "yes" : "no"}\r\nVoice-Message: ${count}/1\r\n`;
  const headers = [`Via: SIP/2.0/UDP 127.0.0.1;rport;branch=z9hG4bK${id}`, `From: <${uri}>;tag=1`, `To: <${uri}>`, `Call-ID: ${id}`, "CSeq: 1 PUBLISH", "Max-Forwards: 70",
    "Event: message-summary", "Expires: 3600", ...entityTag ? [`SIP-If-Match: ${entityTag}`] : [], "Content-Type: application/simple-message-summary", `Content-Length: ${body.length}`];
  try {
    socket.send(`PUBLISH ${uri} SIP/2.0\r\n${headers.join("\r\n")}\r\n\r\n${body}`, port, "127.0.0.1");
    const response = String((await once(socket, "message", { signal: AbortSignal.timeout(5000) }))[0]);
    assert.match(response, /^SIP\/2.0 200/);
    [, entityTag] = /SIP-ETag: (\S+)/.exec(response);
  } finally {
    socket.close();
  }
}

const settings = { "softphone.trunks": `127.0.0.1:${port}`, "softphone.voicemail_pilot": "8999", "softphone.enabled": "true" };
const { browser } = await browse(complain);
try {
  await eventually(() => publish(2));
  const user = createUser("Vera");
  muster("phone", "line", user.jid, LINE);
  for (const pair of Object.entries(settings)) muster("settings", "set", ...pair);
  const vera = await device(browser, user, { complain }), shows = (count) => vera.shows(`${count} new voice messages`, "[data-do=dial-pad]");
  await shows(2);
  await publish(3);
  await shows(3);
  console.log("ok   voicemail: the count from before the subscription, and its change");

  const { nodes } = cluster();
  for (const { pid } of nodes) process.kill(pid, "SIGKILL");
  await publish(5);
  const start = (n) => once(spawn(`${process.env.BIN}/muster`, ["demo", "node", String(n + 1), "--dir", `${process.env.CLUSTER}/..`, "--binary", `${process.env.BIN}/musterd`]), "exit");
  await Promise.all(nodes.map((_, n) => start(n)));
  await shows(5);
  await publish(0);
  await vera.wait(() => !document.querySelector(".voice-messages"));
  console.log("ok   voicemail: a message that arrived while all nodes were down");
} catch (e) {
  complain(`${e.stack}\n${log.slice(-2000)}`);
}
await browser.close();
kamailio.kill();
await once(kamailio, "exit");
rmSync(dir, { recursive: true });
for (const name of Object.keys(settings)) await eventually(async () => muster("settings", "reset", name));
for (const p of new Set(problems)) console.log("FAIL " + p);
process.exit(problems.length ? 1 : 0);
