// Three real faults of single nodes appear in the console of node1, and end there. SHOTS=DIR saves screenshots.

import assert from "node:assert/strict";
import { execFileSync, execSync, spawn } from "node:child_process";
import { once } from "node:events";
import { readFileSync, renameSync, rmSync, writeFileSync } from "node:fs";
import { connect, createServer } from "node:net";
import { dirname, join } from "node:path";
import { setTimeout as sleep } from "node:timers/promises";

import { browse, choose, cluster, console_, inspectPage, logIn, muster, PATIENCE, says } from "./desk.mjs";

/** @type {string[]} */
const problems = [];
const dir = dirname(process.env.CLUSTER ?? "");
const { browser, page } = await browse((text) => problems.push(text));

/**
 * Runs the CLI on a node.
 * @param {number} number
 * @param {string[]} args
 */
const on = (number, ...args) => execFileSync(process.env.BIN + "/muster", ["--data", cluster().nodes[number - 1].data, ...args], { encoding: "utf8" });

/**
 * Waits until a part of the page shows a text, or no longer does. A node looks for its backup repository once a minute.
 * @param {string} selector
 * @param {string} text
 */
async function shows(selector, text, wanted = true) {
  let shown = "";
  for (const deadline = Date.now() + 2 * PATIENCE; Date.now() < deadline; await sleep(500)) {
    shown = await page.$eval(selector, (el) => el.textContent?.replace(/\s+/g, " ") ?? "");
    if (shown.includes(text) === wanted) return;
  }
  assert.fail(`${selector} ${wanted ? "lacks" : "still has"} "${text}": ${shown}`);
}

/** @param {string} name */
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
 * Opens a TCP relay to a port. cut closes it and its connections.
 * @param {number} target
 * @param {number} port
 */
async function relay(target, port = 0) {
  /** @type {import("node:net").Socket[]} */
  const sockets = [];
  const server = createServer((near) => {
    const far = connect(target, "127.0.0.1");
    for (const socket of [near, far]) {
      socket.on("error", () => socket.destroy());
      sockets.push(socket);
    }
    near.pipe(far).pipe(near);
  });
  await once(server.listen(port, "127.0.0.1"), "listening");

  const cut = () => {
    server.close();
    for (const socket of sockets) socket.destroy();
  };
  return { port: /** @type {import("node:net").AddressInfo} */ (server.address()).port, cut };
}

const directory = spawn(process.env.BIN + "/muster", ["demo", "ldap", "--users", "5", "--dir", dir], { stdio: ["ignore", "pipe", "inherit"] });

async function cutLDAPLink() {
  let told = "";
  for await (const part of directory.stdout.iterator({ destroyOnReturn: false })) {
    told += part;
    if (told.includes("Ctrl-C")) break;
  }
  for (const command of told.split("authentication:")[1].split("\n").slice(1, 6)) execSync(command);

  const server = new URL(muster("settings", "get", "ldap.servers").trim().split(/[ ,]/)[0]);
  const link = await relay(Number(server.port));
  muster("settings", "set", "ldap.servers", `${server.protocol}//127.0.0.1:${link.port}`, "--node", "node3");
  link.cut();

  await page.goto(console_());
  await shows("#tasks", "LDAP servers are not responding on node3");
  await says(page, "a critical alarm is active");
  assert.match(await page.$eval("#other", (el) => el.textContent ?? ""), /LDAP directory\s*Needs attention/);
  assert.match(await page.$eval("#served", (el) => el.textContent ?? ""), /node3\s*Needs attention/);
  await inspect("ldap-overview");

  await choose(page, "on node3");
  await says(page, "Test failed");
  await inspect("ldap-remedy");

  await page.goto(console_() + "integrations/ldap");
  await says(page, "on node3");
  await inspect("ldap-integration");

  const repaired = await relay(Number(server.port), link.port);
  await page.goto(console_());
  await shows("#tasks", "LDAP servers are not responding", false);
  muster("settings", "reset", "ldap.servers", "--node", "node3");
  repaired.cut();
}

/**
 * Waits until a node has written a backup.
 * @param {string} node
 * @returns {Promise<string>} its name
 */
async function backupOf(node) {
  /** @type {{name: string, node: string, partial?: boolean}[]} */
  let all = [];
  for (const deadline = Date.now() + PATIENCE; Date.now() < deadline; await sleep(1000)) {
    all = JSON.parse(muster("backup", "list", "--json")).backups ?? [];
    const found = all.find((b) => b.node === node && !b.partial);
    if (found) return found.name;
  }
  throw new Error(`${node} has no backup: ${JSON.stringify(all)}`);
}

async function damagedBackup() {
  const name = await backupOf("node3"), file = join(cluster().nodes[2].data + "-backups", name);
  const flipBit = () => {
    const bytes = readFileSync(file);
    bytes[bytes.length >> 1] ^= 1;
    writeFileSync(file, bytes);
  };

  flipBit();
  assert.throws(() => on(3, "backup", "check", name));

  await page.goto(console_() + "alarms");
  await shows("#active", "A stored backup is damaged");
  await inspect("damaged-backup");

  flipBit();
  on(3, "backup", "check", name);
  await shows("#active", "A stored backup is damaged", false);
}

async function lostMount() {
  const folder = cluster().nodes[2].data + "-backups";
  await backupOf("node3");
  renameSync(folder, folder + ".away");

  await page.goto(console_());
  await shows("#tasks", "The backup repository is missing on node3");
  await inspect("lost-mount");

  rmSync(folder, { recursive: true, force: true });
  renameSync(folder + ".away", folder);
  await shows("#tasks", "The backup repository is missing", false);
}

try {
  await logIn(page);
  await cutLDAPLink();
  muster("settings", "set", "backup.daily", "02:30", "--node", "node3");
  execFileSync(process.env.BIN + "/muster", ["--data", cluster().nodes[0].data, "secret", "set", "backup-passphrase"], { input: "a passphrase for the test\n" });
  await lostMount();
  await damagedBackup();
  assert.deepEqual(problems, []);
} finally {
  directory.kill("SIGINT");
  await browser.close();
}
