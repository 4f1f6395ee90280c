// The web chat's main path in WebKitGTK, which has Safari's engine: login, search, a chat, a room, an alert and a reload.
// With SHOTS=DIR, the last view is saved there.

import assert from "node:assert/strict";
import { writeFileSync } from "node:fs";
import { join } from "node:path";

import { colleague, createUser, eventually } from "./chat-devices.mjs";
import { PATIENCE, cluster } from "./desk.mjs";
import { desktop } from "./desktop.mjs";
import { isTopRow, newestIsUncovered } from "./screen.mjs";

const ENTER = "\uE007", driverPort = 4444 + Number(process.env.PORTS ?? 10900);
const [ann, carla] = ["Ann", "Carla"].map(createUser), peer = await colleague(carla), received = [];
peer.client.on("stanza", (s) => received.push(s.getChildText("body")));
const screen = await desktop("webkit");
let session = "";

/** @type {(path: string, body?: object, method?: string) => Promise<any>} Sends a W3C WebDriver command. */
async function command(path, body, method = body ? "POST" : "GET") {
  const response = await fetch(`http://127.0.0.1:${driverPort}${session}${path}`, { method, body: JSON.stringify(body), signal: AbortSignal.timeout(2 * PATIENCE) });
  const { value } = await response.json();
  assert.ok(response.ok, `${path}: ${value?.error} ${value?.message}`);
  return value;
}

const evaluate = (fn, ...args) => command("/execute/sync", { script: `return (${fn})(...arguments)`, args });
const wait = (fn, ...args) => eventually(async () => assert.ok(await evaluate(fn, ...args), `${fn} ${args}`));
const shows = (selector, text) => wait((s, t) => document.querySelector(s)?.textContent.includes(t), selector, text);
const open = (jid) => evaluate((to) => { location.hash = encodeURIComponent(to); }, jid);
const step = async (name, fn) => { await fn(); console.log(`ok   webkit: ${name}`); };
const element = async (value) => {
  await wait((s) => !!document.querySelector(s)?.offsetParent, value);
  return `/element/${Object.values(await command("/element", { using: "css selector", value }))[0]}`;
};
const click = async (selector) => command(`${await element(selector)}/click`, {});
const type = async (selector, text) => command(`${await element(selector)}/value`, { text });
const say = async (text) => {
  await type("#text", text + ENTER);
  await eventually(async () => assert.ok(received.includes(text), `Carla did not receive “${text}”`));
};
const watchErrors = () => evaluate(() => {
  window.problems = [];
  window.addEventListener("error", (e) => window.problems.push(e.message));
  window.addEventListener("unhandledrejection", (e) => window.problems.push(String(e.reason)));
});
const checkErrors = async () => assert.deepEqual(await evaluate(() => window.problems), []);

try {
  screen.start("WebKitWebDriver", `--port=${driverPort}`);
  await eventually(() => command("/status"));
  const { sessionId } = await command("/session", { capabilities: { alwaysMatch: { acceptInsecureCerts: true } } });
  session = `/session/${sessionId}`;

  await step("login", async () => {
    await command("/url", { url: `https://${cluster().nodes[0].addresses.https}/chat/` });
    await watchErrors();
    await click("[name=stay]");
    await type("#name", ann.jid);
    await type("#pass", ann.password + ENTER);
    await shows(".hello h1", "");
  });

  await step("a search and a chat", async () => {
    await click("[data-do=leap]");
    await type("#seek", carla.jid.split("@")[0]);
    await click(`#found [data-jid="${carla.jid}"]`);
    await say("good morning");
    await peer.post(ann.jid, ["*welcome* back"]);
    await shows(".words strong", "welcome");
    await wait(newestIsUncovered);
    await wait(isTopRow, carla.jid);
  });

  const room = await peer.createRoom("Ward");
  await step("a room", async () => {
    await open(room);
    await click("#sheet [data-do=join]");
    await shows("#talk h1", "Ward");
    await say("hello all");
    await peer.post(room, ["hello @Ann"]);
    await shows(".words .at.you", "@Ann");
    await wait(newestIsUncovered);
    await wait(isTopRow, room);
  });

  await step("a message in another conversation is counted in the title until it is read", async () => {
    await peer.post(ann.jid, ["can you call me?"]);
    await wait(() => document.title.startsWith("(1)"));
    await open(carla.jid);
    await shows(".words", "can you call me?");
    await wait(() => !document.title.startsWith("("));
  });

  await step("a reload keeps the login, the history and the room", async () => {
    await checkErrors();
    await command("/refresh", {});
    await watchErrors();
    await shows(".words", "good morning");
    await shows(".talks", "Ward");
    await open(room);
    await shows(".words", "hello @Ann");
    await say("still here");
    await checkErrors();
  });
} finally {
  try {
    if (session && process.env.SHOTS) writeFileSync(join(process.env.SHOTS, "webkit.png"), await command("/screenshot"), "base64");
    if (session) await command("", undefined, "DELETE");
  } finally {
    await Promise.all([screen.close(), peer.client.stop()]);
  }
}
