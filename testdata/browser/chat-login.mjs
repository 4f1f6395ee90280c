// The web chat's login and resumption send exactly the stanzas of musterbench's model. It shows names, and sends nothing while idle.

import assert from "node:assert/strict";
import { execFileSync } from "node:child_process";
import { readFileSync } from "node:fs";
import { setTimeout as sleep } from "node:timers/promises";

import { eventually, interruptible } from "./chat-devices.mjs";
import { PATIENCE, browse, chat, cluster, muster, xml } from "./desk.mjs";

const MODEL = "cmd/musterbench/webchat/page.json";
const IDLE = 35_000; // ms; two runs of the page's periodic work
/** @type {{login: string[][], resumption: string[], check: string[], reload: string[], open: string}} */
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
  return [/<(\w+)/.exec(head), / type='(\w+)/.exec(head), / to='([^'/]+)/.exec(head), /<([\w-]+ xmlns='[^']+')/.exec(stanza), / (?:node|affiliation)='([^']+)/.exec(stanza),
    / var='(with|ids)'/.exec(stanza), /(?:<max>|max_items=')(\d+)/.exec(stanza)].flatMap((match) => match?.[1] ?? []).join(" ");
}

/** @type {(stanza: string) => string | undefined} */
const idOf = (stanza) => /^<iq[^>]* id=['"](\w+)/.exec(stanza)?.[1];

/** Publishes a read marker from another device. */
async function readElsewhere() {
  const own = await chat(user), node = "urn:xmpp:mds:displayed:0";
  const marker = xml("displayed", node, xml("stanza-id", { xmlns: "urn:xmpp:sid:0", by: user.jid, id: "elsewhere" }));
  await own.iqCaller.set(xml("pubsub", "http://jabber.org/protocol/pubsub", xml("publish", { node }, xml("item", { id: members[0].jid }, marker))));
  await own.stop();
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
  await own.send(xml("presence", { to: `${rooms[0]}/Una` }, xml("x", "http://jabber.org/protocol/muc")));
  await own.send(xml("message", { to: rooms[0], type: "groupchat" }, xml("body", {}, "The other rooms are empty")));
  await own.iqCaller.get(xml("query", "http://jabber.org/protocol/disco#info"), rooms[0]);
  await own.stop();
}

importRows("user", ["user,password,name", ...users.map((u) => `${u.jid},${password},${u.name}`)]);
importRows("room", ["room,owner,members,members only", ...rooms.map((room) => `${room},${members[0].jid},"${user.jid},${members[1].jid}",yes`)]);
await prepare();
const { id } = JSON.parse(muster("announcement", "send", "Sent while you were offline", "--expires", "1h", "--json"));

/** @type {(name: string, values: string[]) => (template: string) => string[]} */
const forEach = (name, values) => (template) => (template.includes(name) ? values.map((value) => template.replace(name, value)) : [template]);
/** @type {(templates: string[]) => string[]} */
const signatures = (templates) => templates.flatMap(forEach("$room", rooms))
  .flatMap(forEach("$listedRoom", rooms.slice(0, 1))).flatMap(forEach("$emptyRoom", rooms.slice(1)))
  .map((s) => signature(s.replace("$domain", domain).replace("$caps", "<c xmlns='http://jabber.org/protocol/caps' node='urn:muster:chat'/>"))).sort();

const { browser, page } = await browse((text) => problems.push(text), ["--ignore-certificate-errors"]);
/** @type {(text: string) => Promise<unknown>} */
const shows = (text) => page.waitForFunction((t) => document.body.innerText.includes(t), { polling: 200 }, text);
try {
  /** @type {string[]} without answers to the server's requests */
  const sent = [];
  const unanswered = new Set();
  const network = await page.createCDPSession();
  await network.send("Network.enable");
  network.on("Network.webSocketFrameSent", ({ response: { payloadData } }) => {
    if (/^<(message|presence|iq(?! type='result'))/.test(payloadData)) sent.push(signature(payloadData));
    if (/^<iq type='[gs]et'/.test(payloadData)) unanswered.add(idOf(payloadData));
  });
  network.on("Network.webSocketFrameReceived", ({ response }) => unanswered.delete(idOf(response.payloadData)));
  /** @type {(...templates: string[]) => Promise<void>} A surplus stanza that comes late fails the next check. */
  const sends = async (...templates) => {
    const expected = signatures(templates);
    for (const end = Date.now() + PATIENCE; sent.length < expected.length && Date.now() < end;) await sleep(100);
    assert.deepEqual(sent.splice(0).sort(), expected);
    await eventually(async () => assert.deepEqual([...unanswered], []));
  };
  await page.evaluateOnNewDocument(interruptible);
  await browser.defaultBrowserContext().overridePermissions(`https://${nodes[0].addresses.https}`, ["notifications"]); // the page then asks about Web Push
  await page.goto(`https://${nodes[0].addresses.https}/chat/`);
  await page.locator("#name").fill(user.jid);
  await page.locator("#pass").fill(password);
  await page.keyboard.press("Enter");
  for (const { name } of strangers) await shows(name);
  await sends(...model.login.flat());
  await page.evaluate((hash) => { location.hash = hash; }, encodeURIComponent(strangers[0].jid));
  await sends(model.open, // and the card beside the chat:
    `<iq type='get' to='${strangers[0].jid}'><vCard xmlns='vcard-temp'/></iq>`,
    "<iq type='get' to='$domain'><query xmlns='http://jabber.org/protocol/disco#items' node='http://jabber.org/protocol/commands'/></iq>");

  await page.evaluate(() => { window.asleep = true; window.socket.close(); });
  await readElsewhere();
  await page.evaluate(() => { window.asleep = false; });
  await sends(...model.resumption, ...model.check, ...model.reload);

  await page.evaluate(() => window.socket.close());
  await sends(...model.resumption, ...model.check);
  await sleep(IDLE);
  assert.deepEqual(sent, [], `the page sent more than ${MODEL} lists, or is not silent while idle: ${sent}`);
  console.log("ok   chat: a login and two resumptions send the model's stanzas, and none while idle");

  await shows("Sent while you were offline");
  assert.equal(JSON.parse(muster("announcement", "list", "--json")).announcements.find((a) => a.id === id).delivered, 1);
  await page.evaluate((hash) => { location.hash = hash; }, encodeURIComponent(rooms[0]));
  for (const { name } of members) await shows(name);
  await page.waitForFunction(() => document.querySelector(".words")?.textContent.includes("The other rooms are empty"), { polling: 200 });
  await page.waitForSelector(".pins-button");
  assert.deepEqual(sent.filter((s) => s.includes(`search.${domain}`)), [], "members' names come with the member list");
  assert.deepEqual(problems, []);
  console.log("ok   chat: members' names and a stored announcement are shown");
} finally {
  await browser.close();
  muster("announcement", "withdraw", String(id));
  for (const room of rooms) muster("room", "destroy", room);
  for (const { jid } of users) muster("user", "delete", jid);
}
