// Audit entries and logins reach rsyslog in order, while it is stopped, frozen and killed, and while nodes are killed.

import assert from "node:assert/strict";
import { execFile, execFileSync, spawn } from "node:child_process";
import { once } from "node:events";
import { existsSync, readFileSync, writeFileSync } from "node:fs";
import { dirname } from "node:path";
import { setTimeout as sleep } from "node:timers/promises";
import { promisify } from "node:util";

import { PATIENCE, chat, cluster, demo } from "../browser/desk.mjs";

const FLOOD = 2000;
const dir = dirname(process.env.CLUSTER);
const port = 6514 + Number(process.env.PORTS);
const { nodes, users } = cluster();
let node = 0; // that takes commands and logins
/** @type {import("node:child_process").ChildProcess} */
let rsyslog;
/** @type {string[]} the subjects of the audit entries that the test has caused, in order */
const changes = [];
let logins = 0;

/**
 * @param {...string} args
 * @returns {Promise<string>} the output, also of a command that fails
 */
const muster = (...args) => promisify(execFile)(process.env.BIN + "/muster", ["--data", nodes[node].data, ...args])
  .then((r) => r.stdout, (e) => `FAILED ${e.stdout}${e.stderr}`);
const status = async () => JSON.parse(await muster("status", "siem", "--json"));

/**
 * @param {string} what
 * @param {() => Promise<unknown>} done
 */
async function until(what, done) {
  for (const end = Date.now() + 2 * PATIENCE; !await done().catch(() => false); await sleep(250)) {
    if (Date.now() > end) assert.fail(`timeout: ${what}: ${await muster("status", "siem")}`);
  }
}

/** @param {string} clientCA the CA of the client certificates that it accepts */
function startRsyslog(clientCA = process.env.NODE_EXTRA_CA_CERTS) {
  writeFileSync(`${dir}/rsyslog.conf`, `
global(workDirectory="${dir}" defaultNetstreamDriverCAFile="${clientCA}"
  defaultNetstreamDriverCertFile="${dir}/siem.crt" defaultNetstreamDriverKeyFile="${dir}/siem.key")
module(load="imtcp" streamDriver.name="gtls" streamDriver.mode="1" streamDriver.authMode="x509/certvalid")
template(name="event" type="string" string="%syslogfacility% %app-name% %msgid% %msg%\\n")
ruleset(name="siem") { action(type="omfile" file="${dir}/events" template="event") }
input(type="imtcp" address="127.0.0.1" port="${port}" ruleset="siem")
action(type="omfile" file="${dir}/rsyslog.log")
`);
  rsyslog = spawn("/usr/sbin/rsyslogd", ["-n", "-f", `${dir}/rsyslog.conf`, "-i", "NONE"], { stdio: "ignore" });
}

/** @param {NodeJS.Signals} signal */
async function stopRsyslog(signal) {
  rsyslog.kill(signal);
  await once(rsyslog, "exit");
}

/** Causes an audit entry, a login and a failed login. */
async function work() {
  const value = String(1000 + changes.length);
  assert.doesNotMatch(await muster("settings", "set", "roster.max_contacts", value), /FAILED/);
  changes.push(`roster.max_contacts = ${value}`);
  await (await chat(users[0], { node })).stop();
  await assert.rejects(chat({ jid: `nobody${logins++}@example.test`, password: "wrong" }, { node }));
}

/** Causes FLOOD long audit entries of refused requests. */
async function flood() {
  const { token } = JSON.parse(await muster("token", "create", "flood", "--json"));
  await Promise.all(Array.from({ length: 50 }, async () => {
    for (let i = 0; i < FLOOD / 50; i++) {
      const answer = await fetch(`https://${nodes[node].addresses.https}/api/users/${"flood".repeat(150)}@example.test`,
        { method: "DELETE", headers: { Authorization: `Bearer ${token}` } });
      assert.equal(answer.status, 403, await answer.text());
    }
  }));
}

/**
 * @param {string} after the fault
 * @returns {Promise<object[]>} the events without duplicates
 */
async function verify(after) {
  await work();
  const read = () => (existsSync(`${dir}/events`) ? readFileSync(`${dir}/events`, "utf8") : "");
  await until(after, async () => read().includes(`"nobody${logins - 1}@`) && (await status()).queued === 0);
  const events = [];
  const lines = read().trimEnd().split("\n");
  for (const line of lines) {
    const [, id, json] = line.match(/^13 muster (\w+) (.*)$/);
    const e = JSON.parse(json);
    assert.equal(e.event, id);
    assert.ok(e.seq <= events.length + 1, `event ${e.seq} follows ${events.length}`);
    assert.deepEqual(e, events[e.seq - 1] ??= e);
  }
  assert.deepEqual(events.map((e) => e.subject).filter((s) => s?.startsWith("roster.max_contacts")), changes);
  assert.equal(events.filter((e) => e.event === "login" && e.outcome === "success" && e.user === users[0].jid).length, logins);
  assert.equal(events.filter((e) => e.event === "login" && e.outcome === "failure" && e.from === "127.0.0.1").length, logins);
  console.log(`ok   ${after}: ${events.length} events, ${lines.length - events.length} repeated`);
  return events;
}

try {
  execFileSync("openssl", ["req", "-x509", "-newkey", "ec", "-pkeyopt", "ec_paramgen_curve:P-256", "-nodes", "-subj", "/CN=siem",
    "-addext", "subjectAltName=IP:127.0.0.1", "-keyout", `${dir}/siem.key`, "-out", `${dir}/siem.crt`], { stdio: "pipe" });
  await muster("settings", "set", "c2s.unlimited_networks", "127.0.0.0/8");
  await muster("settings", "set", "siem.server", `tls://127.0.0.1:${port}`);
  assert.match(await muster("test", "siem"), /cannot connect to 127/);
  startRsyslog(`${dir}/siem.crt`);
  await until("an untrusted receiver", async () => /handshake .* failed .*unknown authority/.test(await muster("test", "siem")));
  await muster("settings", "set", "siem.authorities", "--", readFileSync(`${dir}/siem.crt`, "utf8"));
  await until("a rejected client certificate", async () => /client certificate/.test((await status()).problem));
  await stopRsyslog("SIGTERM");
  startRsyslog();
  await verify("after certificate errors on both sides");
  assert.match(await muster("test", "siem"), /accepts syslog connections/);

  await work();
  await stopRsyslog("SIGTERM");
  await work();
  await flood();
  startRsyslog();
  assert.equal((await verify("rsyslog stopped and restarted")).filter((e) => e.operation === "user.delete").length, FLOOD);

  await work();
  rsyslog.kill("SIGSTOP"); // what is sent now stays in socket buffers
  await work();
  await sleep(3000);
  await stopRsyslog("SIGKILL");
  startRsyslog();
  await verify("rsyslog frozen and killed");

  await stopRsyslog("SIGTERM");
  const sender = (await status()).node;
  const victim = node = nodes.findIndex((n) => n.name === sender);
  await work();
  process.kill(cluster().nodes[victim].pid, "SIGKILL"); // before it has committed its last login event
  node = (victim + 1) % nodes.length;
  await until("failover", async () => ![sender, ""].includes((await status()).node));
  startRsyslog();
  await until("delivery by another node", async () => (await status()).queued === 0);
  demo("node", String(victim + 1));
  await until("the killed node's spool", async () => readFileSync(`${dir}/events`, "utf8").includes(`"nobody${logins - 1}@`));
  await verify("the sending node killed during an outage");

  const others = nodes.map((_, i) => i).filter((i) => i !== node);
  for (const i of others) process.kill(cluster().nodes[i].pid, "SIGKILL");
  assert.match(await muster("user", "delete", "absent@example.test", "--yes"), /FAILED/);
  const restarts = others.map((i) => muster("demo", "node", String(i + 1), "--dir", dir, "--binary", process.env.BIN + "/musterd"));
  await until("the entry without quorum", async () => /"failure".*"user.delete".*absent@/.test(readFileSync(`${dir}/events`, "utf8")));
  await Promise.all(restarts);
  console.log("ok   an audit entry from a node without quorum");
} finally {
  rsyslog?.kill("SIGKILL");
}
process.exit(0);
