// The web chat's announcements, room directory, room passwords, owner actions, blocking and LDAP logins.
// With SHOTS=DIR, each inspected view is saved there in both themes.

import assert from "node:assert/strict";
import { execFileSync, spawn } from "node:child_process";
import { createSocket } from "node:dgram";
import { once } from "node:events";
import { readFileSync, writeFileSync } from "node:fs";
import { dirname, join } from "node:path";

import { PATIENCE, browse, chat, cluster, inspectPage, muster, xml } from "./desk.mjs";

const MUC = "http://jabber.org/protocol/muc";
const problems = [], dir = dirname(process.env.CLUSTER), { domain, admin, nodes } = cluster();
const tag = Date.now().toString(36); // the test can run again on the same cluster
const roomJID = (name) => `${name}-${tag}@conference.${domain}`;
const withInput = (input, ...args) => execFileSync(process.env.BIN + "/muster", ["--data", nodes[0].data, ...args], { input, stdio: "pipe" });
const [ann, ben] = ["Ann", "Ben"].map((name) => {
  const user = { jid: `${name.toLowerCase()}-${tag}@${domain}`, password: "a long enough password" };
  withInput(user.password + "\n", "user", "create", user.jid, "--name", name, "--stdin");
  return user;
});

const ldap = spawn(process.env.BIN + "/muster", ["demo", "ldap", "--users", "9", "--dir", dir], { stdio: ["ignore", "pipe", "inherit"] });
process.on("exit", () => ldap.kill("SIGINT"));
let ldapOutput = "";
ldap.stdout.on("data", (part) => { ldapOutput += part; });
const ldapSettings = ["servers", "authorities", "base", "bind_dn", "make_accounts", "match_by_name", "accounts_interval"];

const { browser, page } = await browse((text) => problems.push(text));
const step = async (name, fn) => {
  const start = Date.now();
  await fn();
  console.log(`ok   chat: ${name} (${((Date.now() - start) / 1000).toFixed(1)} s)`);
};
const until = async (what, check) => {
  for (const end = Date.now() + PATIENCE; !(await check());) {
    if (Date.now() > end) throw new Error(`${what}: not within ${PATIENCE / 1000} s`);
    await new Promise((r) => setTimeout(r, 50));
  }
};
const text = (selector) => page.evaluate((s) => { const el = document.querySelector(s); return el?.checkVisibility() ? el.innerText : ""; }, selector);
const shows = (selector, wanted) => until(`${selector} shows “${wanted}”`, async () => (await text(selector)).includes(wanted));
const gone = (selector) => page.waitForSelector(selector, { hidden: true });
const press = (selector) => page.locator(selector).click();
const fill = (selector, value) => page.locator(selector).fill(value);
const open = (jid) => page.evaluate((to) => { location.hash = encodeURIComponent(to); }, jid);
const row = (jid) => `.talks [data-key="${jid}"]`;
const opened = (name) => shows("#talk > header h1", name);
async function reload() {
  await page.reload();
  await page.waitForSelector(".rooms");
}
async function logIn({ jid, password }) {
  await fill("#name", jid);
  await fill("#pass", password);
  await page.$eval("[name=stay]", (el) => { el.checked = true; });
  await page.keyboard.press("Enter");
  await page.waitForSelector("#chat:not([hidden]) .rooms");
}
async function inspect(name) {
  if (["announcement", "directory", "room-settings"].includes(name)) await inspectPage(page, name, problems); // the others use the same parts
  for (const value of process.env.SHOTS ? ["light", "dark"] : []) {
    await page.emulateMediaFeatures([{ name: "prefers-color-scheme", value }]);
    await page.screenshot({ path: join(process.env.SHOTS, `${name}-${value}.png`) });
  }
}

try {
  const peer = await chat(ben), received = [];
  peer.on("stanza", (s) => received.push(s));
  const receives = async (what, test) => { await until(`Ben receives ${what}`, () => received.some(test)); received.length = 0; };
  const status = (code) => (s) => s.getChild("x", MUC + "#user")?.getChildren("status").some((c) => c.attrs.code === code);
  const enter = async (room) => {
    await peer.send(xml("presence", { to: `${room}/Ben` }, xml("x", MUC)));
    await receives("his own presence", status("110"));
  };
  const post = (to, body, type = "groupchat") => peer.send(xml("message", { to, type }, xml("body", {}, body)));
  const configure = (room, fields) => peer.iqCaller.set(xml("query", MUC + "#owner", xml("x", { xmlns: "jabber:x:data", type: "submit" },
    ...Object.entries(fields).map(([name, value]) => xml("field", { var: "muc#roomconfig_" + name }, xml("value", {}, value))))), room);
  const deleted = async (to) => { // not with iqCaller, which leaves a quick error unhandled
    await peer.send(xml("iq", { type: "get", id: "deleted", to }, xml("query", "http://jabber.org/protocol/disco#info")));
    await receives("item-not-found", (s) => s.attrs.id === "deleted" && s.getChild("error")?.getChild("item-not-found"));
  };
  const [lobby, vault, board] = ["lobby", "vault", "board"].map(roomJID);
  for (const [room, fields] of [[lobby, { roomname: "Lobby" }], [vault, { roomname: "Vault", roomsecret: "sesame" }], [board, { roomname: "Board", membersonly: "1", publicroom: "0" }]]) {
    await enter(room);
    await configure(room, { persistentroom: "1", ...fields });
  }
  muster("room", "affiliation", board, ann.jid, "member");
  await post(board, "Ann missed this");
  await receives("his message", (s) => s.getChildText("body") === "Ann missed this");
  await page.goto(`https://${nodes[0].addresses.https}/chat/`);
  await logIn(ann);

  await step("an announcement stays until it is dismissed", async () => {
    const sender = await chat(admin, { resource: "announcer" });
    const command = (attributes, ...inner) => sender.iqCaller.set(xml("command", { xmlns: "http://jabber.org/protocol/commands", node: "http://jabber.org/protocol/admin#announce", ...attributes }, ...inner), domain);
    const { sessionid } = (await command({ action: "execute" })).attrs;
    await command({ sessionid }, xml("x", { xmlns: "jabber:x:data", type: "submit" }, xml("field", { var: "announcement" }, xml("value", {}, "Leave <b>building B</b>"))));
    await sender.stop();
    await shows(".announcements", "Leave <b>building B</b>");
    await post(ann.jid, "Only a headline", "headline");
    await shows(row(ben.jid), "Only a headline");
    assert(!(await text(".announcements")).includes("Only a headline"), "a user cannot announce");
    await reload();
    await shows(".announcements", "building B");
    await inspect("announcement");
    await press("[data-do=dismiss]");
    await gone(".announcements");
  });
  await step("a member has an unlisted room without joining it", async () => {
    await shows(`${row(board)} .unread`, "@"); // the unread message names her
    await press(`${row(board)} a`);
    await shows(".words", "Ann missed this");
    assert.equal(await page.$("[data-do=room-settings], [data-do=members]"), null, "a member has no owner actions");
    await open("");
    await post(board, "Agenda");
    await shows(row(board), "Agenda");
    assert.match(await text(`${row(board)} .unread`), /^1\b/);
  });
  await step("the directory lists, pages and searches rooms", async () => {
    const file = join(dir, "many-rooms.csv");
    writeFileSync(file, "room,owner\n" + Array.from({ length: 105 }, (_, n) => `ward-${n}-${tag},${ben.jid}\n`).join(""));
    withInput("", "room", "import", file);
    await press(".rooms [data-do=directory]");
    await shows(".directory [data-key=own]", "Board");
    await shows(".directory", "Showing 100 of");
    await fill("#room-filter", "no such room"); // else the unfiltered list could pass for the result of the next search
    await shows(".directory", "No rooms found");
    await page.$eval("#room-filter", (el, value) => { el.value = value; el.dispatchEvent(new Event("input")); }, tag);
    await shows(".directory", "Showing 100 of 107");
    await press("[data-do=more-rooms]");
    await page.waitForFunction(() => document.querySelectorAll(".directory [data-key=listed] li").length === 107);
    await page.type("#room-filter", " lobby");
    await page.waitForFunction(() => document.querySelectorAll(".directory li").length === 1);
    await inspect("directory");
    await press(`.directory [data-jid="${lobby}"]`);
    await opened("Lobby");
  });
  await step("a new room shows unread messages and mentions, also after a reload", async () => {
    await shows(".words", "No messages yet");
    await open("");
    await gone(".talks [aria-current]");
    await post(lobby, "Hello");
    await shows(`${row(lobby)} .unread`, "1");
    await post(lobby, "Annual review: @Ann please call");
    await shows(`${row(lobby)} .unread`, "@");
    assert.match(await page.title(), /^\(2\)/); // also the board, a private group, where every message alerts
    await reload();
    await shows(`${row(lobby)} .unread`, "@");
    await shows(row(board), "Agenda");
    await until("only the message after joining is unread", async () => /^1\b/.test(await text(`${row(board)} .unread`)));
  });
  await step("a room asks for its password", async () => {
    await open(vault);
    await press("#sheet [data-do=join]");
    await fill("#room-password", "wrong");
    await page.keyboard.press("Enter");
    await shows("#sheet", "Incorrect room password");
    await inspect("password");
    await fill("#room-password", "sesame");
    await page.keyboard.press("Enter");
    await opened("Vault");
  });
  await step("a renamed room shows its new name, and a deleted one does not come back", async () => {
    await configure(vault, { roomname: "Safe" });
    await opened("Safe");
    await page.goto("about:blank");
    await peer.iqCaller.set(xml("query", MUC + "#owner", xml("destroy")), vault);
    await page.goto(`https://${nodes[0].addresses.https}/chat/#${vault}`);
    await shows(".barred", "This room was deleted");
    await press(".barred [data-do=leave-now]");
    await gone(row(vault));
    await deleted(vault);
  });

  const own = roomJID("plans");
  await step("an invite-only room is unlisted, and its owner renames it", async () => {
    await press(".rooms [data-do=directory]");
    await press("#sheet [data-do=make-room]");
    await fill("#room-name", `Plans ${tag}`);
    await press("[name=closed]");
    await press("[data-do=create-room] .main");
    await opened("Plans");
    const info = () => peer.iqCaller.get(xml("query", "http://jabber.org/protocol/disco#info"), own).then(String);
    assert.match(await info(), /muc_hidden.*muc_membersonly/);
    await press("[data-do=room-settings]");
    await fill("#room-name", "Budget");
    await inspect("room-settings");
    await press("[data-do=configure-room] .main");
    await opened("Budget");
    assert.match(await info(), /name="Budget".*muc_hidden.*muc_membersonly/);
  });
  await step("the owner removes a member and deletes the room", async () => {
    await press("[data-do=invite]");
    await fill("#seek", ben.jid);
    await press(`[data-do=pick][data-jid="${ben.jid}"]`);
    await press("[data-do=picked]");
    await receives("an invitation", (s) => s.getChild("x", MUC + "#user")?.getChild("invite"));
    await enter(own);
    await press("[data-do=members]");
    await shows("#sheet .entries", "Ben");
    await inspect("members");
    await press("[data-do=remove-member]");
    await press("[data-do=remove-member-now]");
    await receives("his removal", status("321"));
    await shows("#sheet", "no members whom you can remove");
    assert(!muster("room", "show", own).includes(ben.jid));
    await page.keyboard.press("Escape");
    await press("[data-do=room-settings]");
    await press("[data-do=delete-room]");
    await press("[data-do=delete-room-now]");
    await shows(".hello", "Start a conversation");
    await gone(row(own));
    await deleted(own);
  });
  await step("a blocked user's messages bounce until they are unblocked", async () => {
    await open(ben.jid);
    await press(".card-side [data-do=block]");
    await press("[data-do=block-now]");
    await shows(".barred", "You blocked");
    await post(ann.jid, "Blocked", "chat");
    await receives("an error", (s) => s.is("message") && s.attrs.type === "error");
    await reload();
    await shows(".barred", "You blocked");
    await inspect("blocked");
    await press("[data-do=settings]");
    await press("[data-do=unblock-listed]");
    await gone(".barred");
    await post(ann.jid, "Unblocked", "chat");
    await shows(".words", "Unblocked");
    assert(!(await text(".words")).includes("Blocked"));
  });

  await step("a contact's number is called from the desk phone", async () => {
    const pbx = createSocket("udp4").unref().bind(0, "127.0.0.1");
    let invite = "";
    pbx.on("message", (packet) => { invite ||= String(packet); });
    await once(pbx, "listening");
    const settings = { trunks: `127.0.0.1:${pbx.address().port}/udp`, allowed_numbers: "72XX", enabled: "true" };
    for (const [name, value] of Object.entries(settings)) muster("settings", "set", "callcontrol." + name, value);
    await peer.iqCaller.set(xml("vCard", "vcard-temp", xml("TEL", {}, xml("NUMBER", {}, "72-02"))));
    await page.keyboard.press("Escape"); // the settings
    await press(".card-side [data-do=add]");
    await page.waitForSelector(".card-side [data-do=unfriend]");
    await peer.send(xml("presence", { to: ann.jid, type: "subscribed" }));
    await peer.iqCaller.get(xml("ping", "urn:xmpp:ping"));
    await reload();
    await press("[data-do=desk-call]");
    await shows("#sheet", "has no line");
    await press("#sheet [data-do=close]");
    muster("phone", "line", ann.jid, "7201");
    await inspect("desk-phone");
    await press("[data-do=desk-call]");
    await shows("#sheet", "Answer your desk phone");
    await until("the desk phone rings", () => /^INVITE sip:7201@.*From: <sip:7202@/s.test(invite));
    await press("#sheet [data-do=close]");
    muster("phone", "line", ann.jid);
    for (const name of Object.keys(settings)) muster("settings", "reset", "callcontrol." + name);
    await press("[data-do=settings]");
    await press("[data-do=log-out]");
  });
  await step("an LDAP user stays logged in until access is revoked", async () => {
    await until("LDAP is up", () => ldapOutput.includes("Ctrl-C"));
    const set = (name, value = ldapOutput.match(new RegExp(`ldap\\.${name} (\\S+)`))[1]) => muster("settings", "set", "ldap." + name, "--", value);
    set("authorities", readFileSync(join(dir, "directory", "ca.pem"), "utf8"));
    set("make_accounts", "true");
    set("match_by_name", "true"); // each start of the LDAP servers gives the entries new IDs
    withInput(ldapOutput.match(/echo (\S+) \|/)[1] + "\n", "ldap", "password");
    for (const name of ["base", "bind_dn", "servers"]) set(name);
    const user = { jid: `user00009@${domain}`, password: ldapOutput.match(/password is (\S+)\./)[1] };
    await logIn(user);
    await reload();
    await page.goto("about:blank");
    muster("user", "disable", user.jid);
    muster("user", "enable", user.jid);
    await page.goto(`https://${nodes[0].addresses.https}/chat/`);
    await shows("#refused", "has expired");
    set("accounts_interval", "0s");
    await logIn(user);
    await shows("#sheet", "Cannot stay logged in");
  });
} catch (e) {
  problems.push(`${page.url()}: ${e.stack}`);
  problems.push((await page.evaluate(() => document.body.innerText).catch(() => "")).slice(0, 1500));
  if (process.env.PICTURE) await page.screenshot({ path: process.env.PICTURE });
}
await browser.close();
for (const name of ldapSettings) muster("settings", "reset", "ldap." + name);
if (ldap.exitCode === null && ldap.kill("SIGINT")) await once(ldap, "exit");
for (const p of new Set(problems)) console.log("FAIL " + p);
process.exit(problems.length ? 1 : 0);
