// Foreign clients as in a browser: they find the addresses by host-meta and log in, xmpp.js over WebSocket and Strophe.js over
// BOSH. After kill -9 of their node the stream of the first goes on at another one, and the second logs in there again.
//
//     node web.mjs run/cluster.json
//
// The packages are looked for in INTEROP_MODULES; the cluster's CA must be in NODE_EXTRA_CA_CERTS.

import { execFileSync } from "node:child_process";
import { readFileSync } from "node:fs";
import { createRequire } from "node:module";
import { dirname, resolve } from "node:path";
import { pathToFileURL } from "node:url";

import { strophe } from "./bosh.mjs";
import { check, done, expect, within } from "./checks.mjs";

const require = createRequire(process.env.INTEROP_MODULES + "/");
const { client, xml } = await import(pathToFileURL(require.resolve("@xmpp/client")));
const { WebSocket } = globalThis;
const library = require("strophe.js");
globalThis.WebSocket = WebSocket; // it brings one that the other does not know

const path = process.argv[2];
const root = resolve(dirname(new URL(import.meta.url).pathname), "../..");
const bin = process.env.BIN ?? root + "/bin";
const cluster = JSON.parse(readFileSync(path));

/** The address that a node tells for WebSocket, or another way (XEP-0156). */
async function discover(node, way = "websocket") {
  const answer = await fetch(`https://${cluster.nodes[node].addresses.https}/.well-known/host-meta.json`);
  return (await answer.json()).links.find((l) => l.rel === `urn:xmpp:alt-connections:${way}`).href;
}

async function login(user, service) {
  const xmpp = client({ service, domain: cluster.domain, username: user.jid.split("@")[0], password: user.password });
  const one = { xmpp, inbox: [], online: 0 };
  xmpp.on("online", () => one.online++);
  xmpp.on("error", () => {}); // lost connections are part of the test
  xmpp.on("stanza", (s) => s.is("message") && s.getChild("body") && one.inbox.push(s.getChildText("body")));
  one.address = (await within(xmpp.start(), "login")).toString();
  await xmpp.send(xml("presence"));
  return one;
}

const say = (from, to, body) => from.xmpp.send(xml("message", { type: "chat", to: to.address.split("/")[0] }, xml("body", {}, body)));

async function hears(one, body) {
  for (const end = Date.now() + 60_000; !one.inbox.includes(body); await new Promise((next) => setTimeout(next, 50)))
    expect(Date.now() < end, `"${body}" did not come; got ${one.inbox}`);
}

let eve;
await check("Strophe.js over BOSH: messages both ways", async () => {
  eve = await strophe(library, cluster.users[4], await discover(0, "xbosh"));
  const bob = await login(cluster.users[3], await discover(2));
  eve.say(bob, "from BOSH");
  await hears(bob, "from BOSH");
  await say(bob, eve, "to BOSH");
  await hears(eve, "to BOSH");
  await within(bob.xmpp.stop(), "logout");
});

await check("xmpp.js over WebSocket: the stream goes on at another node after kill -9 of its own", async () => {
  const [first, second, third] = await Promise.all([0, 1, 2].map((n) => discover(n)));
  const ada = await login(cluster.users[2], first);
  const bob = await login(cluster.users[3], third);
  await say(ada, bob, "before");
  await hears(bob, "before");
  await say(bob, ada, "before, too");
  await hears(ada, "before, too");
  expect(ada.xmpp.streamManagement.id, "the stream cannot be resumed");
  const resumed = new Promise((next) => ada.xmpp.streamManagement.once("resumed", next));
  const begun = Date.now();
  ada.xmpp.options.service = second; // where it reconnects
  process.kill(cluster.nodes[0].pid, "SIGKILL");
  try {
    await say(bob, ada, "meanwhile");
    await say(bob, eve, "while its node was gone");
    await within(resumed, "resumption");
    const took = Date.now() - begun;
    await hears(ada, "meanwhile");
    await say(ada, bob, "after");
    await hears(bob, "after");
    expect(ada.online === 1, "it had to log in anew");
    await within(Promise.all([ada.xmpp.stop(), bob.xmpp.stop()]), "logout");
    return `resumed ${(took / 1000).toFixed(1)} s after the kill`;
  } finally {
    execFileSync(bin + "/muster", ["demo", "node", "--binary", bin + "/musterd", "--dir", dirname(resolve(path)), "1"], { cwd: root, timeout: 200_000 });
  }
});

await check("Strophe.js over BOSH: at another node it has what was said meanwhile", async () => {
  eve.forget(); // left to itself it tries its dead node again for minutes
  eve = await strophe(library, cluster.users[4], await discover(1, "xbosh"), eve.inbox);
  await hears(eve, "while its node was gone");
  await eve.stop();
});

done();
