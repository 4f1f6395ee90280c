// Restores a backup as a new cluster of one node, to which desk.mjs then refers.

import { execFileSync, spawn } from "node:child_process";
import { once } from "node:events";
import { existsSync, writeFileSync } from "node:fs";
import { createServer } from "node:net";

import { cluster, muster } from "./desk.mjs";

/** @returns {Promise<number>} a free loopback port */
export async function freePort() {
  const server = createServer().listen(0, "127.0.0.1");
  await once(server, "listening");
  const { port } = server.address();
  await once(server.close(), "close");
  return port;
}

/**
 * @param {string} work has the backup nightly.mbk, and gets the node's files
 * @param {import("node:child_process").ChildProcess[]} children gets the node's process
 * @param {(what: string, holds: () => unknown) => Promise<void>} until
 */
export async function restore(work, children, until) {
  const { domain } = cluster();
  const [peer, https] = [await freePort(), await freePort()], config = work + "/musterd.yaml";
  execFileSync("openssl", ["req", "-x509", "-newkey", "ec", "-pkeyopt", "ec_paramgen_curve:P-256", "-nodes", "-subj", "/CN=" + domain,
    "-addext", "subjectAltName=DNS:" + domain, "-keyout", work + "/key.pem", "-out", work + "/cert.pem"], { stdio: "ignore" });
  writeFileSync(config, `data: data
name: restored
cluster: {listen: "127.0.0.1:${peer}", advertise: "127.0.0.1:${peer}"}
client: {listen: off, tls_listen: "127.0.0.1:${await freePort()}"}
https: {listen: "127.0.0.1:${https}"}
server: {listen: off}
certificates: {cert: cert.pem, key: key.pem}
`);
  execFileSync(process.env.BIN + "/muster", ["--config", config, "restore", "-q", work + "/nightly.mbk"]);
  children.push(spawn(process.env.BIN + "/musterd", ["--config", config], { stdio: "ignore" }));
  writeFileSync(work + "/cluster.json", JSON.stringify({ ...cluster(), nodes: [{ data: work + "/data", addresses: { https: "127.0.0.1:" + https } }] }));
  process.env.CLUSTER = work + "/cluster.json";
  await until("the restored node is ready", () => existsSync(work + "/data/admin.sock") && muster("status", "--check") !== undefined);
  muster("backup", "confirm-restore");
}
