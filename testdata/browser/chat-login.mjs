// The web chat's login sends exactly the stanzas of musterbench's model, shows names, and then sends nothing while idle.

import assert from "node:assert/strict";
import { execFileSync } from "node:child_process";
import { readFileSync } from "node:fs";
import { setTimeout as sleep } from "node:timers/promises";

import { PATIENCE, browse, chat, cluster, muster, xml } from "./desk.mjs";

const MODEL = "cmd/musterbench/webchat/login.json";
const IDLE = 35_000; // ms; two runs of the page's periodic work
/** @type {{rounds: string[][], features: string[]}} */
const model = JSON.parse(readFileSync(new URL(`../../${MODEL}`, import.meta.url), "utf8"));
const problems = [], { domain, nodes } = cluster(), tag = Date.now().toString(36), password = "a long enough password";
const rooms = ["a", "b", "c"].map((name) => `${name}-${tag}@conference.${domain}`);
const users = ["Una User", "Sam Stranger", "Sue Stranger", "Mia Member", "Max Member"].map((name, i) => ({ jid: `u${i}-${tag}@${domain}`, name, password }));
const [user] = users, strangers = users.slice(1, 3), members = users.slice(3);

/** @type {(kind: string, rows: string[]) => unknown} */
const importRows = (kind, rows) => execFileSync(process.env.BIN + "/muster", ["--data", nodes[0].data, kind, "import", "-q", "-"], { input: rows.join("\n") });

/** @type {(stanza: string) => string} A stanza's kind, type, addressee and payload, without IDs and values. */
function signature(stanza) {
  const head = stanza.slice(0, stanza.indexOf(">"));
  return [/<(\w+)/.exec(head), / type='(\w+)/.exec(head), / to='([^'/]+)/.exec(head), /<([\w-]+ xmlns='[^']+')/.exec(stanza), / (?:node|affiliation)='([^']+)/.exec(stanza)]
    .flatMap((match) => match?.[1] ?? []).join(" ");
}

/** Stores bookmarks with the page's options, and chats with users who are not contacts. */
async function prepare() {
  const options = { FORM_TYPE: "http://jabber.org/protocol/pubsub#publish-options", "pubsub#max_items": "max", "pubsub#access_model": "whitelist", "pubsub#send_last_published_item": "never" };
  const own = await chat(user);
  for (const id of rooms) {
    await own.iqCaller.set(xml("pubsub", "http://jabber.org/protocol/pubsub",
      xml("publish", { node: "urn:xmpp:bookmarks:1" }, xml("item", { id }, xml("conference", { xmlns: "urn:xmpp:bookmarks:1", autojoin: "true" }))),
      xml("publish-options", {}, xml("x", { xmlns: "jabber:x:data", type: "submit" }, Object.entries(options).map(([name, value]) => xml("field", { var: name }, xml("value", {}, value)))))));
  }
  for (const stranger of strangers) {
    await own.send(xml("message", { to: stranger.jid, type: "chat" }, xml("body", {}, "Hello")));
    await own.iqCaller.get(xml("ping", "urn:xmpp:ping"), domain);
  }
  await own.stop();
}

importRows("user", ["user,password,name", ...users.map((u) => `${u.jid},${password},${u.name}`)]);
importRows("room", ["room,owner,members,members only", ...rooms.map((room) => `${room},${members[0].jid},"${user.jid},${members[1].jid}",yes`)]);
await prepare();
const { id } = JSON.parse(muster("announcement", "send", "Sent while you were offline", "--expires", "1h", "--json"));
const expected = model.rounds.flat().flatMap((s) => (s.includes("$room") ? rooms.map((room) => s.replace("$room", room)) : s))
  .map((s) => signature(s.replace("$domain", domain).replace("$caps", "<c xmlns='http://jabber.org/protocol/caps' node='urn:muster:chat'/>"))).sort();

const { browser, page } = await browse((text) => problems.push(text), ["--ignore-certificate-errors"]);
/** @type {(text: string) => Promise<unknown>} */
const shows = (text) => page.waitForFunction((t) => document.body.innerText.includes(t), { polling: 200 }, text);
try {
  /** @type {string[]} without answers to the server's requests */
  const sent = [];
  const network = await page.createCDPSession();
  await network.send("Network.enable");
  network.on("Network.webSocketFrameSent", ({ response: { payloadData } }) => {
    if (/^<(message|presence|iq(?! type='result'))/.test(payloadData)) sent.push(signature(payloadData));
  });
  await browser.defaultBrowserContext().overridePermissions(`https://${nodes[0].addresses.https}`, ["notifications"]); // the page then asks about Web Push
  await page.goto(`https://${nodes[0].addresses.https}/chat/`);
  await page.locator("#name").fill(user.jid);
  await page.locator("#pass").fill(password);
  await page.keyboard.press("Enter");
  for (const { name } of strangers) await shows(name);
  for (const end = Date.now() + PATIENCE; sent.length < expected.length && Date.now() < end;) await sleep(100);
  assert.deepEqual(sent.splice(0).sort(), expected);
  await sleep(IDLE);
  assert.deepEqual(sent, [], `the page sent more than ${MODEL} lists, or is not silent while idle: ${sent}`);
  console.log(`ok   chat: the login sends the model's ${expected.length} stanzas, and none while idle`);

  await shows("Sent while you were offline");
  assert.equal(JSON.parse(muster("announcement", "list", "--json")).announcements.find((a) => a.id === id).delivered, 1);
  await page.evaluate((hash) => { location.hash = hash; }, encodeURIComponent(rooms[0]));
  for (const { name } of members) await shows(name);
  assert.deepEqual(sent.filter((s) => s.includes(`search.${domain}`)), [], "members' names come with the member list");
  assert.deepEqual(problems, []);
  console.log("ok   chat: members' names and a stored announcement are shown");
} finally {
  await browser.close();
  muster("announcement", "withdraw", String(id));
  for (const room of rooms) muster("room", "destroy", room);
  for (const { jid } of users) muster("user", "delete", jid);
}
