// The web chat as people use it: alice in a browser and bob with another client talk, while the browser's node is killed.

import assert from "node:assert/strict";
import { spawn } from "node:child_process";
import { writeFileSync } from "node:fs";
import { dirname, join } from "node:path";

import { PATIENCE, axe, browse, chat, cluster, demo, muster, xml } from "./desk.mjs";

const problems = [];
const { browser, page } = await browse((text) => problems.push(text));
const [alice, bob] = cluster().users;
const room = { heard: [] };
const picture = join(dirname(process.env.CLUSTER), "door & yard.png");

const step = async (name, fn) => {
  const start = Date.now();
  await fn();
  console.log(`ok   chat: ${name} (${((Date.now() - start) / 1000).toFixed(1)} s)`);
};
const address = (node) => "https://" + cluster().nodes[node].addresses.https + "/chat/";
const reads = (text, on = page) => on.waitForFunction((t) => document.body.innerText.includes(t), { polling: 100 }, text);
const until = async (what, check) => {
  for (const end = Date.now() + PATIENCE; !(await check());) {
    if (Date.now() > end) throw new Error(`${what}: not within ${PATIENCE / 1000} s`);
    await new Promise((r) => setTimeout(r, 50));
  }
};
const press = (selector, on = page) => on.locator(selector).click();
const say = async (text, on = page) => {
  await on.type("#text", text);
  await on.keyboard.press("Enter");
};

async function logIn(on, { node = 0, name = "alice", password = alice.password, stay = false } = {}) {
  await on.goto(address(node));
  await on.locator("#name").fill(name);
  await on.locator("#pass").fill(password);
  if (stay) await on.click("[name=stay]");
  await on.keyboard.press("Enter");
}

/** Holds what is shown to what every page promises: access, both themes, from a phone to a desk. */
async function inspect(what) {
  for (const width of [360, 1440]) {
    await page.setViewport({ width, height: 800 });
    const over = await page.evaluate(() => document.documentElement.scrollWidth - innerWidth);
    if (over > 0) problems.push(`${what}: ${over} px too wide at ${width} px`);
    await page.emulateMediaFeatures([{ name: "prefers-color-scheme", value: width > 400 ? "light" : "dark" }]);
    await page.evaluate(axe);
    const { violations } = await page.evaluate(() => axe.run(document, { resultTypes: ["violations"] }));
    for (const v of violations.filter((v) => ["serious", "critical"].includes(v.impact)))
      problems.push(`${what} (${width} px): ${v.help}: ${v.nodes.map((n) => n.target).slice(0, 3).join(", ")}`);
  }
}

try {
  muster("settings", "reset", "session.max_per_user");
  const client = await chat(bob, { node: 0 });
  client.on("stanza", (s) => { if (s.is("message") && s.getChild("body")) room.heard.push(s.getChildText("body")); });
  const write = (text, attributes = {}) => client.send(xml("message", { type: "chat", to: alice.jid, ...attributes }, xml("body", {}, text)));
  const heard = (text) => until(`bob reads “${text}”`, () => room.heard.includes(text));

  await step("a cold browser asks for little", async () => {
    await page.goto(address(1));
    const { asked, bytes, ms } = await page.evaluate(() => {
      const all = [...performance.getEntriesByType("navigation"), ...performance.getEntriesByType("resource")];
      return { asked: all.length, bytes: all.reduce((sum, r) => sum + r.transferSize, 0), ms: Math.round(all[0].loadEventEnd) };
    });
    console.log(`     ${asked} requests, ${Math.round(bytes / 1024)} KB, loaded after ${ms} ms`); // the time is the machine's, and no test
    assert(asked <= 6 && bytes > 0 && bytes < 300 * 1024);
  });
  await step("a wrong password is refused", async () => {
    await logIn(page, { node: 1, password: "guess" });
    await reads("Incorrect username or password");
    await page.screenshot({ path: picture });
    await inspect("the door");
  });
  await step("the name alone logs in", async () => {
    await logIn(page, { node: 1, stay: true });
    await reads("Start a conversation");
  });
  await step("a colleague asks to be a contact, and both see each other", async () => {
    await client.send(xml("presence", { type: "subscribe", to: alice.jid }));
    await press("[data-do=accept]");
    await client.send(xml("presence", { type: "subscribed", to: alice.jid }));
    await press("#tab-contacts");
    await reads("1 of 1 online");
    await press("#tab-chats");
  });
  await step("they talk, and markup stays text", async () => {
    await write("<img src=x onerror=alert(1)> & <b>hello</b>");
    await press(".talks a");
    await reads("<img src=x onerror=alert(1)> & <b>hello</b>");
    await say("Good morning, <i>Bob</i>");
    await heard("Good morning, <i>Bob</i>");
    await inspect("a conversation");
  });

  await step("who writes, what was read, what is changed and taken back: both sides see it", async () => {
    const [states, markers, correct, retract] = ["http://jabber.org/protocol/chatstates", "urn:xmpp:chat-markers:0", "urn:xmpp:message-correct:0", "urn:xmpp:message-retract:1"];
    const seen = [];
    const look = (s) => { if (s.is("message") && s.attrs.type === "chat") seen.push(s); };
    client.on("stanza", look);
    const told = (what, test) => until(`bob is told of ${what}`, () => seen.some(test));
    await client.send(xml("message", { type: "chat", to: alice.jid }, xml("composing", states)));
    await reads("Bob is typing");
    await write("The round begins at ten", { id: "round" });
    await reads("The round begins at ten");
    await client.send(xml("message", { type: "chat", to: alice.jid, id: "round-2" }, xml("body", {}, "The round begins at eleven"), xml("replace", { xmlns: correct, id: "round" })));
    await reads("The round begins at eleven");
    await reads("edited");
    await client.send(xml("message", { type: "chat", to: alice.jid, id: "round-3" }, xml("retract", { xmlns: retract, id: "round" })));
    await reads("Bob deleted this message.");
    await page.type("#text", "I come at elven");
    await told("writing", (s) => s.getChild("composing", states));
    await page.keyboard.press("Enter");
    await heard("I come at elven");
    const { id } = seen.find((s) => s.getChildText("body") === "I come at elven").attrs;
    await client.send(xml("message", { type: "chat", to: alice.jid }, xml("displayed", { xmlns: markers, id })));
    await page.waitForFunction(() => /^Read \d/.test(document.querySelector(".far")?.innerText), { polling: 100 });
    await page.keyboard.press("ArrowUp"); // what was said last
    await page.evaluate(() => { document.querySelector("#text").select(); });
    await say("I come at eleven");
    await told("a correction", (s) => s.getChildText("body") === "I come at eleven" && s.getChild("replace", correct)?.attrs.id === id);
    await page.keyboard.down("Shift");
    await page.keyboard.press("Tab"); // from the composer to what was said, by keys alone
    await page.keyboard.up("Shift");
    await page.keyboard.press("ArrowUp");
    await page.waitForFunction(() => document.activeElement.closest(".msg"));
    await press(".acts [data-do=retract]");
    await reads("Delete this message for everyone?");
    await inspect("the question before deleting a message");
    await press("#sheet [data-do=retract-now]");
    await told("a message that is taken back", (s) => s.getChild("retract", retract)?.attrs.id === id);
    await reads("You deleted this message.");
    client.off("stanza", look);
  });
  await step("links can be pressed, and marked words stand out", async () => {
    await write("*Ten* it is: www.example.test/plan_b (or ask anna@example.test)\n> _really_?\n```\nmake run\n```");
    await reads("make run");
    assert.deepEqual(await page.evaluate(() => [...document.querySelectorAll(".say :is(strong, em, pre, a)")].map((e) => e.href ?? e.innerText)),
      ["*Ten*", "https://www.example.test/plan_b", "mailto:anna@example.test", "_really_", "make run"]);
  });
  await step("a notification says who wrote", async () => {
    await page.evaluate(() => {
      window.Notification = class { static permission = "granted"; constructor(title, { body }) { (window.popped ??= []).push(`${title}: ${body}`); } close() {} };
      location.hash = "";
    });
    await page.waitForFunction(() => !document.querySelector(".talks [aria-current]"));
    await write("Something that others need not read on the screen");
    await page.waitForFunction(() => window.popped?.includes("Bob: New message"), { polling: 100 });
  });
  await step("a second tab is logged in too, and both show what is said in one", async () => {
    const tab = await browser.newPage();
    tab.setDefaultTimeout(PATIENCE);
    await tab.setViewport({ width: 1440, height: 900 });
    await tab.goto(address(1) + "#" + encodeURIComponent(bob.jid));
    await reads("You deleted this message.", tab);
    await say("From the other tab", tab);
    await heard("From the other tab");
    await page.bringToFront();
    await page.waitForFunction(() => document.querySelector(".talks").innerText.includes("You: From the other tab"), { polling: 100 });
    await tab.close();
  });

  const other = await (await browser.createBrowserContext()).newPage();
  other.setDefaultTimeout(PATIENCE);
  await step("another device shows the same, and what was read on one is read on both", async () => {
    await logIn(other);
    await reads("From the other tab", other);
    await page.evaluate(() => { location.hash = ""; });
    await page.waitForFunction(() => !document.querySelector(".talks [aria-current]"));
    await write("Is the echo room free?");
    await page.waitForSelector(".unread");
    await other.bringToFront();
    await press(".talks a", other);
    await reads("Is the echo room free?", other);
    await page.waitForFunction(() => !document.querySelector(".unread"), { polling: 100 });
    await other.evaluate(() => { location.hash = ""; }); // else it reads the messages that later steps expect to be unread
    await other.waitForFunction(() => !document.querySelector(".talks [aria-current]"), { polling: 100 });
    await page.bringToFront();
  });
  await step("who stays logged in needs no password again", async () => {
    await page.reload();
    await page.waitForFunction(() => document.querySelector(".talks")?.innerText.includes("Is the echo room free?"));
  });

  await step("a picture is sent, and bob learns where it is", async () => {
    await press(".talks a");
    await (await page.waitForSelector("#files")).uploadFile(picture);
    await page.waitForSelector(".with li");
    await say("From the yard");
    await page.waitForFunction(() => document.querySelector(".shot a img")?.naturalWidth > 0, { polling: 100 });
    await heard("From the yard");
    const at = room.heard.findIndex((text) => /^https:.*door.*yard\.png$/.test(text));
    assert(at >= 0 && at < room.heard.indexOf("From the yard"), "the picture comes before what is said about it");
    await write(room.heard[at]); // as clients send it that say nothing of its kind and size
    await page.waitForFunction(() => { const all = [...document.querySelectorAll(".shot a img")]; return all.length === 2 && all.every((i) => i.naturalWidth > 0 && i.width === all[0].width); }, { polling: 100 });
    await press(".shot a");
    await page.waitForFunction(() => document.querySelector("#picture[open] img")?.naturalWidth > 0, { polling: 100 });
    await page.keyboard.press("Escape");
  });
  await step("who reads what was said before hears of new messages, and has not read them", async () => {
    await page.evaluate(() => { document.querySelector(".stream").scrollTop = -400; });
    await page.waitForSelector(".latest:not([hidden])");
    await write("Meanwhile, further down");
    await page.waitForFunction(() => document.querySelector(".latest").innerText === "One new message" && document.querySelector(".unread"), { polling: 100 });
    await press(".latest");
    await page.waitForFunction(() => document.querySelector(".latest").hidden && !document.querySelector(".unread"), { polling: 100 });
  });
  await step("a picture of oneself is seen by colleagues", async () => {
    await press("[data-do=settings]");
    await (await page.$("#portrait")).uploadFile(picture);
    await page.waitForSelector(".portrait [data-do=no-portrait]");
    const card = await client.iqCaller.get(xml("vCard", "vcard-temp"), alice.jid);
    assert.match(card.getChild("PHOTO").getChildText("BINVAL"), /^\/9j/);
    await press("#sheet [data-do=close].main");
  });
  await step("a new password, and this device stays logged in", async () => {
    await page.reload();
    await reads("From the yard");
    await press("[data-do=settings]");
    await press("[data-do=password]");
    await page.locator("#current-password").fill(alice.password);
    await page.locator("#new-password").fill(alice.password); // the same text, for those who come later: what the old one opened ends nevertheless
    await page.type("#same-password", alice.password);
    await page.keyboard.press("Enter");
    await page.waitForFunction(() => !document.querySelector("#sheet").open, { polling: 100 });
    await write("Are you still there?");
    await reads("Are you still there?");
    await page.reload();
    await page.waitForFunction(() => document.querySelector(".talks")?.innerText.includes("Are you still there?"), { polling: 100 });
  });

  await step("a room is made, and a colleague invited", async () => {
    await page.keyboard.down("Control");
    await page.keyboard.press("k");
    await page.keyboard.up("Control");
    await page.locator("#seek").fill("4 East");
    await press("[data-do=make-room]");
    await press("[data-do=create-room] .main");
    await page.waitForFunction(() => document.querySelector("h1.clip")?.textContent === "4 East");
    await press("[data-do=invite]");
    await press("[data-do=pick]");
    await press("[data-do=picked]");
    await until("bob is invited", () => room.jid);
    await client.send(xml("presence", { to: `${room.jid}/Bob` }, xml("x", "http://jabber.org/protocol/muc")));
    await page.waitForFunction(() => /Occupants 2/.test(document.querySelector(".card-side").innerText));
    await client.send(xml("message", { type: "groupchat", to: room.jid }, xml("body", {}, "@Alice the round begins")));
    await reads("the round begins");
    await inspect("a room");
  }, client.on("stanza", (s) => { const invited = s.is("message") && s.getChild("x", "http://jabber.org/protocol/muc#user")?.getChild("invite"); if (invited) room.jid = s.attrs.from.split("/")[0]; }));

  await step("the browser's node is killed, and the chat goes on", async () => {
    await page.evaluate((jid) => { window.same = true; location.hash = encodeURIComponent(jid); }, bob.jid);
    await page.waitForFunction(() => document.querySelector("h1.clip")?.textContent === "Bob");
    await page.evaluate(() => navigator.serviceWorker.ready.then(() => true)); // the page is kept
    const there = muster("sessions", "list", alice.jid).includes(" node2 "); // else the machine was so slow that the page has gone on before
    const film = join(dirname(process.env.CLUSTER), "film.bin");
    writeFileSync(film, Buffer.alloc(4_000_000));
    await page.emulateNetworkConditions({ download: -1, upload: 500_000, latency: 0 }); // it is on its way when the node dies
    await (await page.$("#files")).uploadFile(film);
    await page.waitForSelector(".with li");
    await page.focus("#text");
    await page.keyboard.press("Enter");
    await page.waitForFunction(() => document.querySelector("progress")?.value > 0, { polling: 100 });
    process.kill(cluster().nodes[1].pid, "SIGKILL");
    await page.emulateNetworkConditions(null);
    await say("Written while the server was away");
    await write("Are you still there?");
    await heard("Written while the server was away");
    await reads("Are you still there?");
    await say("Yes, I did not notice");
    await heard("Yes, I did not notice");
    await until("bob has the address of the file that was on its way", () => room.heard.some((text) => /^https:.*film\.bin$/.test(text)));
    assert.equal(room.heard.filter((t) => t === "Written while the server was away").length, 1, "it arrives once");
    await page.waitForFunction(() => window.same && !document.querySelector(".wait") && document.querySelector(".band").hidden, { polling: 100 });
    await press("[data-do=settings]");
    await reads(there ? "Another server took over" : "Connected");
    await inspect("the settings");
  });
  await step("the page opens again though its node is dead, with the picture", async () => {
    await page.reload();
    await reads("Yes, I did not notice");
    await page.waitForFunction(() => document.querySelector(".shot img")?.naturalWidth > 0, { polling: 100 });
  });
  await step("the room goes on too", async () => {
    await page.evaluate((jid) => { location.hash = encodeURIComponent(jid); }, room.jid);
    await reads("the round begins");
    await say("I come");
    await heard("I come");
  });
  await step("what was said is found, and writing goes on there", async () => {
    await press(".jump");
    await page.locator("#seek").fill("echo room");
    await press("[data-do=search]");
    await press("[data-do=to]");
    await page.waitForSelector(".found-here");
    await say("Found it");
    await heard("Found it");
  });
  await step("a phone in use is seen", async () => {
    const phone = spawn(process.env.BIN + "/muster", ["demo", "phone", "--dir", dirname(process.env.CLUSTER), "bob", "--off-hook"], { stdio: "ignore" });
    await page.waitForFunction(() => document.querySelector("#talk > header").innerText.includes("On the phone"), { polling: 100 });
    phone.kill("SIGINT");
    await page.waitForFunction(() => !document.querySelector("#talk > header").innerText.includes("On the phone"), { polling: 100 });
  });
  await step("logging out forgets all", async () => {
    await press("[data-do=settings]");
    await press("[data-do=log-out]");
    await page.waitForSelector("#door:not([hidden])");
    assert.deepEqual(await page.evaluate(async () => [...Object.keys(localStorage), ...Object.keys(sessionStorage), ...(await caches.keys()), ...(await navigator.serviceWorker.getRegistrations())]), []);
    assert.equal(await page.evaluate(() => document.querySelector("#chat").innerText.includes("echo room")), false);
  });
  await step("the node comes back", () => demo("node", "2")); // what is tried next finds all of them
} catch (e) {
  problems.push(`${page.url()}: ${e.stack}`);
  problems.push((await page.evaluate(() => document.body.innerText).catch(() => "")).slice(0, 1500));
  if (process.env.PICTURE) await page.screenshot({ path: process.env.PICTURE });
}
await browser.close();
for (const p of new Set(problems)) console.log("FAIL " + p);
process.exit(problems.length ? 1 : 0);
