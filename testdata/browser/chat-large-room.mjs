// A room above rooms.presence_threshold in the web chat: count, paged list, mentions and authors. With SHOTS=DIR, the view is saved there.

import assert from "node:assert/strict";
import { execFileSync } from "node:child_process";
import { setTimeout as sleep } from "node:timers/promises";

import { PATIENCE, browse, chat, cluster, inspectPage, muster, xml } from "./desk.mjs";

const problems = [], { domain, nodes } = cluster(), tag = Date.now().toString(36), password = "a long enough password";
const room = `all-${tag}@conference.${domain}`, GUESTS = 52; // more than a page
const users = Array.from({ length: 7 }, (_, i) => ({ jid: `g${i}-${tag}@${domain}`, password })), [owner] = users;
execFileSync(process.env.BIN + "/muster", ["--data", nodes[0].data, "user", "import", "-q", "-"],
  { input: ["user,password", ...users.map((u) => `${u.jid},${password}`)].join("\n") });
muster("room", "create", room, "--owner", owner.jid, "--name", "All hands");
muster("settings", "set", "rooms.presence_threshold", "5");

const { browser, page } = await browse((text) => problems.push(text), ["--ignore-certificate-errors"]);
/** @type {(selector: string, text: string) => Promise<unknown>} */
const shows = (selector, text) => page.waitForFunction((s, t) => document.querySelector(s)?.innerText.includes(t), { polling: 100 }, selector, text);
/** @type {(n: number) => Promise<unknown>} */
const lists = (n) => page.waitForSelector(`[data-key=occupants][data-rows="${n}"]`);
/** @type {(selector: string) => Promise<void>} */
const click = (selector) => page.$eval(selector, (el) => el.click());

const guests = [];
try {
  for (let i = 0; i < GUESTS; i++) {
    guests.push(await chat(users[1 + (i % (users.length - 1))], { resource: `r${i}` }));
    await guests[i].send(xml("presence", { to: `${room}/${i ? `Guest ${i}` : "Zoe Last"}` }, xml("x", "http://jabber.org/protocol/muc")));
  }
  const [zoe] = guests;
  let mentioned;
  zoe.on("stanza", (stanza) => { mentioned ??= stanza.getChild("reference")?.attrs.uri; });
  await page.goto(`https://${nodes[0].addresses.https}/chat/#${encodeURIComponent(room)}`);
  await page.locator("#name").fill(owner.jid);
  await page.locator("#pass").fill(password);
  await page.keyboard.press("Enter");
  await shows("#here", String(GUESTS + 1));
  await lists(50);

  await page.type("#text", "@zo");
  await shows(".picker", "Zoe Last");
  await page.keyboard.press("Enter");
  await page.keyboard.press("Enter");
  for (const end = Date.now() + PATIENCE; !mentioned && Date.now() < end;) await sleep(50);
  assert.equal(mentioned, `xmpp:${users[1].jid}`);
  await guests[9].send(xml("message", { to: room, type: "groupchat" }, xml("body", {}, "A question")));
  await shows(".turn.faced h3", "Guest 9");
  await inspectPage(page, "large room", problems);
  if (process.env.SHOTS) await page.screenshot({ path: `${process.env.SHOTS}/large-room.png` });

  await click("[data-do=occupants][data-after]");
  await lists(GUESTS + 1);
  await zoe.send(xml("presence", { to: `${room}/Zoe Last`, type: "unavailable" }));
  await zoe.iqCaller.get(xml("ping", "urn:xmpp:ping"), domain);
  await click("[data-do=occupants]");
  await shows("#here", String(GUESTS));
  muster("settings", "reset", "rooms.presence_threshold");
  await page.waitForSelector("[data-do=occupants]", { hidden: true });
  await lists(GUESTS);
  assert.deepEqual(problems, []);
  console.log("ok   chat: a large room has a count, a paged list, mentions and authors");
} finally {
  await browser.close();
  await Promise.all(guests.map((guest) => guest.stop()));
  muster("settings", "reset", "rooms.presence_threshold");
  muster("room", "destroy", room);
  for (const { jid } of users) muster("user", "delete", jid);
}
