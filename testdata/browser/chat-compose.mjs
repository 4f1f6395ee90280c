// The web chat's formatting, mentions, reactions, pins, moderation and keyboard use, and the accessibility of its room and message dialogs.
// With SHOTS=DIR, each inspected view is saved there for desktop and phone, in both themes.

import assert from "node:assert/strict";
import { execFileSync } from "node:child_process";
import { join } from "node:path";
import { setTimeout as sleep } from "node:timers/promises";

import { PATIENCE, axe, browse, chat, cluster, xml } from "./desk.mjs";

const MUC = "http://jabber.org/protocol/muc", PUBSUB = "http://jabber.org/protocol/pubsub", BOOKMARKS = "urn:xmpp:bookmarks:1";
const problems = [], { domain, nodes } = cluster(), tag = Date.now().toString(36);
const [room, vault] = ["release", "safe"].map((name) => `${name}-${tag}@conference.${domain}`);
const [mia, tom, zoe] = ["Mia Lang", "Tom Reed", "Zoë Hart"].map((name, n) => {
  const user = { jid: `u${n}-${tag}@${domain}`, password: "a long enough password" };
  execFileSync(process.env.BIN + "/muster", ["--data", nodes[0].data, "user", "create", user.jid, "--name", name, "--stdin"], { input: user.password + "\n" });
  return user;
});
const { browser, page } = await browse((text) => problems.push(text));
const devtools = await page.createCDPSession();

/** @type {(name: string, run: () => Promise<unknown>) => Promise<void>} */
const step = async (name, run) => {
  const start = Date.now();
  await run();
  console.log(`ok   chat: ${name} (${((Date.now() - start) / 1000).toFixed(1)} s)`);
};
/** @type {<T>(what: string, check: () => T) => Promise<Awaited<T>>} */
const until = async (what, check) => {
  for (const end = Date.now() + PATIENCE; Date.now() < end; await sleep(30)) {
    const result = await check();
    if (result) return result;
  }
  throw new Error(`timeout: ${what}`);
};
/** @type {(selector: string, text?: string) => Promise<unknown>} */
const shows = (selector, text = "") => until(`${selector} shows “${text}”`, () => page.evaluate((s, t) => (
  [...document.querySelectorAll(s)].some((el) => el.checkVisibility({ opacityProperty: true }) && el.innerText.includes(t))), selector, text));
/** @type {(selector: string) => Promise<unknown>} */
const gone = (selector) => until(`${selector} is gone`, () => page.evaluate((s) => !document.querySelector(s), selector));
/** @type {(...chords: string[]) => Promise<void>} */
const keys = async (...chords) => {
  for (const chord of chords) {
    for (const key of chord.split("+")) await page.keyboard.down(key);
    for (const key of chord.split("+").reverse()) await page.keyboard.up(key);
  }
};
/** @type {(text: string) => Promise<void>} */
const type = (text) => page.keyboard.sendCharacter(text);
/** @type {(action: string) => Promise<void>} Presses a button with the keyboard. */
const activate = async (action) => {
  await shows(`[data-do=${action}]`);
  await page.focus(`[data-do=${action}]`);
  await keys("Enter");
};
const draft = () => page.$eval("#text", (el) => el.value);
const closed = () => gone("dialog[open], #sheet > *");
const dismiss = async () => { await keys("Escape"); await closed(); };
const selectLast = async () => { await page.focus("#text"); await keys("Shift+Tab", "ArrowUp"); await shows(".msg:focus .acts"); };
/** @type {(value: string) => Promise<void>} */
const theme = (value) => page.emulateMediaFeatures([{ name: "prefers-color-scheme", value }, { name: "prefers-reduced-motion", value: "reduce" }]);

/** @type {(name: string, text: string, selector?: string) => Promise<void>} Runs axe-core in both themes. A dialog must have the focus. */
const inspect = async (name, text, selector = "dialog[open]:focus-within") => {
  await shows(selector, text);
  if (await page.evaluate(() => !window.axe)) await page.evaluate(axe);
  for (const [value, options] of [["dark", { runOnly: ["color-contrast"] }], ["light", {}]]) {
    await theme(value);
    problems.push(...await page.evaluate(async (s, o, view) => (await window.axe.run(s, { resultTypes: ["violations"], ...o })).violations
      .filter((v) => ["serious", "critical"].includes(v.impact))
      .map((v) => `${view}: ${v.help}: ${v.nodes[0].html}`), selector, options, `${name} (${value})`));
    for (const width of process.env.SHOTS ? [390, 1440] : []) {
      await page.setViewport({ width, height: 900 });
      await page.evaluate(() => new Promise((done) => { requestAnimationFrame(() => setTimeout(done)); }));
      await page.screenshot({ path: join(process.env.SHOTS, `compose-${name}-${width}-${value}.png`) });
    }
  }
};

/** @type {(texts: Record<string, string>) => Promise<void>} Pastes texts by media type, with a picture as office programs add it. */
const paste = (texts) => page.$eval("#text", async (el, all) => {
  const clipboardData = new DataTransfer(), canvas = new OffscreenCanvas(80, 60);
  canvas.getContext("2d").fillRect(0, 0, 40, 40);
  clipboardData.items.add(new File([await canvas.convertToBlob()], "image.png", { type: "image/png" }));
  for (const entry of Object.entries(all)) clipboardData.setData(...entry);
  el.dispatchEvent(new ClipboardEvent("paste", { clipboardData, cancelable: true }));
}, texts);

try {
  const peer = await chat(tom), otherDevice = await chat(mia), received = [];
  peer.on("stanza", (s) => received.push(s));
  /** @type {(text: string) => Promise<any>} */
  const receives = (text) => until(`Tom receives ${text}`, () => received.find((s) => s.getChildText("body") === text));
  /** @type {(text: string, ...more: unknown[]) => Promise<any>} */
  const post = async (text, ...more) => {
    await peer.send(xml("message", { to: room, type: "groupchat", id: crypto.randomUUID() }, xml("body", {}, text), ...more));
    await shows(".say, .talks .last", text);
    return receives(text);
  };
  /** @type {(jid: string) => Promise<void>} */
  const enter = async (jid) => {
    await peer.send(xml("presence", { to: `${jid}/Tom Reed` }, xml("x", MUC)));
    await until("Tom joins", () => received.some((s) => s.attrs.from === `${jid}/Tom Reed`));
  };
  /** @type {(jid: string) => Promise<void>} */
  const open = (jid) => page.evaluate((to) => { location.hash = encodeURIComponent(to); }, jid);
  const bookmarks = async () => String(await otherDevice.iqCaller.get(xml("pubsub", PUBSUB, xml("items", { node: BOOKMARKS }))));

  await step("a room is created", async () => {
    await page.goto(`https://${nodes[0].addresses.https}/chat/`);
    await page.locator("#name").fill(mia.jid);
    await page.locator("#pass").fill(mia.password);
    await keys("Tab", "Space", "Enter");
    await shows(".hello h1");
    await keys("Control+k");
    await type(`Release ${tag}`);
    await shows("[data-do=make-room]", `Release ${tag}`);
    await page.locator("[data-do=make-room]").click();
    await inspect("new-room", "Create room");
    await keys("Enter");
    await shows("#talk h1", "Release");
    await enter(room);
    await otherDevice.iqCaller.set(xml("query", MUC + "#admin", xml("item", { affiliation: "member", jid: zoe.jid })), room);
    await page.focus("#text");
  });
  await step("shortcuts, the toolbar and pasted HTML produce XEP-0393", async () => {
    await keys("Control+b", "G", "o", "Control+b", "Shift+Enter", "Control+Shift+Digit7", "a", "Shift+Enter", "Control+Shift+KeyU");
    await inspect("link", "Insert link");
    await type("example.test/plan");
    await keys("Tab", "b", "Enter");
    await closed();
    await keys("Enter");
    await receives("*Go*\n1. a\n2. b (https://example.test/plan)");
    await keys("x", "Control+a", "Tab", "Tab", "Tab", "Tab", "ArrowRight", "Enter");
    assert.equal(await draft(), "_x_");
    await keys("Control+z");
    assert.equal(await draft(), "x");
    await keys("End", "z", "ArrowLeft", "Control+/"); // dialogs keep the cursor's position
    await inspect("shortcuts", "New line");
    await dismiss();
    await keys("y");
    await page.click("[data-do=emojis]");
    await type("🦆");
    await keys("Enter");
    await closed();
    await keys("1");
    assert.equal(await draft(), "xy🦆1z");
    await keys("Control+a");
    const html = "<style>p{margin:0}</style><p style='font-weight:bold'>Steps</p><ul><li>Back up<ul><li><i>all</i> nodes</ul></ul><pre>make run</pre>";
    await paste({ "text/plain": "Steps Back up all nodes make run", "text/html": html });
    await keys("Enter");
    await receives("*Steps*\n• Back up\n  • _all_ nodes\n```\nmake run\n```");
  });
  await step("Enter starts a new line on a phone", async () => {
    await page.setViewport({ width: 390, height: 900 });
    await devtools.send("Emulation.setTouchEmulationEnabled", { enabled: true });
    await page.waitForFunction(() => matchMedia("(pointer: coarse)").matches);
    await gone(".card-side:not([hidden])");
    await page.click("[data-do=formatting]");
    await page.click("[data-with=bullets]");
    await keys("a", "Enter", "b");
    await page.click(".send");
    await receives("• a\n• b");
    await devtools.send("Emulation.setTouchEmulationEnabled", { enabled: false });
    await page.setViewport({ width: 1440, height: 900 });
  });
  await step("mentions reach absent members, and @all obeys the room's permission", async () => {
    await type("@all, @TOM and @zoe");
    await shows(".picker [aria-selected=true]", "Zoë Hart");
    await keys("Enter", "Enter");
    const sent = await receives("@all, @TOM and @Zoë Hart");
    assert.deepEqual(sent.getChildren("reference").map((r) => r.attrs.uri), [`xmpp:${tom.jid}`, `xmpp:${zoe.jid}`]);
    assert.equal(sent.getChildren("mention").length, 1);
    await post("@all lunch?");
    await post("Thanks @mia", xml("reply", { xmlns: "urn:xmpp:reply:0", id: "not-loaded" }));
    await shows("blockquote", "Reply to a message that is no longer available");
    await activate("room-settings");
    await inspect("room-settings", "Who can use @all");
    await page.select("#room-mentionAll", "participants");
    await keys("Enter");
    await closed();
    await post("@here the build is ready");
    await shows(".at.you", "@here");
    assert.deepEqual(await page.$$eval(".at.you", (all) => all.map((el) => el.textContent)), ["@mia", "@here"]);
  });
  await step("any emoji is a reaction, with who reacted", async () => {
    await selectLast();
    await keys("e", "End", "Enter");
    await shows(".emojis [title='thumbs up']");
    await inspect("emoji", "Frequently used");
    await page.select("[aria-label='Skin tone']", "🏽");
    await type("Thumbs up");
    await keys("ArrowDown", "Enter");
    const reactions = await until("the reaction", () => received.map((s) => s.getChild("reactions")).find(Boolean));
    assert.equal(reactions.getChildText("reaction"), "👍🏽");
    await peer.send(xml("message", { to: room, type: "groupchat" }, reactions));
    await shows(".msg:focus .marks", "2");
    await activate("reactors");
    await inspect("reactors", "You, Tom Reed");
    await dismiss();
  });
  await step("a moderator pins and removes messages, and edits are marked", async () => {
    const { attrs: { id } } = await post("We start at ten");
    await shows(".say", "at ten");
    await selectLast();
    await keys("p");
    await post("We start at nine", xml("replace", { xmlns: "urn:xmpp:message-correct:0", id }));
    await post("Wrong room");
    await selectLast();
    await keys("p");
    await shows(".pins-button", "2");
    await activate("moderate");
    await inspect("moderate", "Wrong room");
    await type("Off topic");
    await keys("Enter");
    await shows(".msg:focus", "A moderator removed this message. Reason: Off topic");
    await shows(".pins-button", "1");
    await shows(".msg:not(:last-child) > time", "edited");
    await keys("Escape", "@");
    await inspect("room", "Notify all members", "#talk");
    await keys("Backspace");
  });
  await step("the notification level is shared by all devices, including one that an older page stored", async () => {
    await page.evaluate((key) => localStorage.setItem(key, '"never"'), `muster-chat.${mia.jid}.notify.${room}`);
    await page.reload();
    await until("the stored level is published", async () => (await bookmarks()).includes("<never"));
    await shows("#notify");
    await page.select("#notify", "all");
    await until("the new level is published", async () => (await bookmarks()).includes("<always"));
    const conference = xml("conference", { xmlns: BOOKMARKS, autojoin: "true" },
      xml("extensions", {}, xml("notify", "urn:xmpp:notification-settings:1", xml("on-mention"))));
    await otherDevice.iqCaller.set(xml("pubsub", PUBSUB, xml("publish", { node: BOOKMARKS }, xml("item", { id: room }, conference))));
    await until("the page follows", () => page.$eval("#notify", (el) => el.value === "mention"));
  });
  await step("the list of pins jumps to a message", async () => {
    await activate("pins");
    await inspect("pins", "We start at nine");
    await keys("Enter");
    await shows(".found-here:focus", "We start at nine");
    await activate("pins");
    await activate("unpin");
    await shows("#pins", "no pinned messages");
    await dismiss();
  });
  await step("F6 visits all panes, and the remaining dialogs are accessible", async () => {
    await page.focus("#text");
    for (const pane of [".card-side", ".list", "#talk > header", ".stream", "#text"]) { await keys("F6"); await shows(`${pane}:focus-within`); }
    await paste({});
    await keys("Enter");
    for (const dialogs of [{ view: "image.png" }, { topic: "Room topic" },
      { members: "Members of", "remove-member": "from this room?" }, { "leave-room": "Leave" }]) {
      for (const [action, text] of Object.entries(dialogs)) { await activate(action); await inspect(action, text); }
      await dismiss();
    }
    await activate("room-settings");
    await activate("delete-room");
    await inspect("delete-room", "cannot be undone");
    await dismiss();
    await enter(vault);
    const fields = Object.entries({ passwordprotectedroom: "1", roomsecret: "s" })
      .map(([name, value]) => xml("field", { var: "muc#roomconfig_" + name }, xml("value", {}, value)));
    await peer.iqCaller.set(xml("query", MUC + "#owner", xml("x", { xmlns: "jabber:x:data", type: "submit" }, ...fields)), vault);
    await open(vault);
    await inspect("join", "You have not joined");
    await keys("Tab", "Enter");
    await inspect("room-password", "requires a password");
    await keys("s", "Enter");
    await shows("#talk h1", "safe");
  });
  await step("a participant is offered no moderator's actions", async () => {
    await peer.send(xml("message", { to: vault, type: "groupchat" }, xml("body", {}, "Welcome")));
    await shows(".say", "Welcome");
    await shows(".pins-button");
    await selectLast();
    assert.deepEqual(await page.$$eval(".acts button", (all) => all.map((el) => el.dataset.do)), ["reply", "react", "forward", "save", "message-link"]);
    await keys("Escape");
    await type("@all hello");
    await shows(".compose-hint", "notify nobody");
  });
  await step("Start a meeting posts a link and keeps the draft", async () => {
    /** @type {(template: string) => unknown} */
    const configure = (template) => execFileSync(process.env.BIN + "/muster", ["--data", nodes[0].data, "settings", "set", "calls.meeting_url", template]);
    await gone("#meeting:not([hidden])");
    configure("https://meet.example.test/{id}?by={name}");
    await until("the command is listed", async () => String(await otherDevice.iqCaller.get(
      xml("query", { xmlns: "http://jabber.org/protocol/disco#items", node: "http://jabber.org/protocol/commands" }), domain)).includes("meeting.start"));
    await page.reload();
    await shows("#meeting");
    await page.focus("#text");
    await keys("Control+a");
    await type("@all hello");
    await shows(".compose-hint", "notify nobody");
    await activate("meeting");
    await until("Tom gets the link", () => received.some((s) => /^Join my meeting: \S+test\/\w{26}\?by=Mia%20Lang$/.test(s.getChildText("body"))));
    await shows(".say a", "meet.example.test");
    await inspect("meeting", "", ".box");
    assert.equal(await draft(), "@all hello");
    configure("");
    await page.focus("#text");
  });
  await step("a meeting link opens with a token that no message contains", async () => {
    /** @type {(...args: string[]) => unknown} */
    const muster = (...args) => execFileSync(process.env.BIN + "/muster", ["--data", nodes[0].data, ...args], { input: "the meeting secret\n" });
    const service = `${new URL(page.url()).origin}/meeting/`; // the node's error page stands in for the service
    muster("secret", "set", "meeting");
    muster("settings", "set", "calls.meeting_token", "jitsi");
    muster("settings", "set", "calls.meeting_url", `${service}{id}`);
    await until("the command is listed", async () => String(await otherDevice.iqCaller.get(
      xml("query", { xmlns: "http://jabber.org/protocol/disco#items", node: "http://jabber.org/protocol/commands" }), domain)).includes("meeting.join"));
    await page.reload();
    await shows("#meeting");
    await activate("meeting");
    await shows(".say a", "muster-meeting=");
    await page.locator(".say a[href*=muster-meeting]").click();
    const tab = await browser.waitForTarget((target) => target.url().startsWith(service), { timeout: PATIENCE });
    const url = new URL(tab.url()), claims = JSON.parse(Buffer.from(url.searchParams.get("jwt").split(".")[1], "base64url"));
    assert.deepEqual([claims.room, claims.context.user], [url.pathname.split("/").at(-1), { id: mia.jid, name: "Mia Lang" }]);
    assert(!received.some((s) => String(s).includes("jwt")));
    await (await tab.page()).close();
    muster("settings", "set", "calls.meeting_url", "");
    await page.bringToFront();
    await page.focus("#text");
  });
  await step("the dialogs for errors and unsent messages are accessible", async () => {
    await page.evaluate(() => { WebSocket.prototype.send = function disconnect() { this.close(); }; });
    await keys("Enter");
    await shows(".band");
    await page.select("#notify", "never");
    await inspect("error", "Action failed");
    await dismiss();
    assert.equal(await page.$eval("#notify", (el) => el.value), "mention");
    await activate("settings");
    await activate("log-out");
    await inspect("unsent", "Unsent messages");
  });
  for (const [owner, jid] of [[otherDevice, room], [peer, vault]]) await owner.iqCaller.set(xml("query", MUC + "#owner", xml("destroy")), jid);
} catch (e) {
  problems.push(e.stack, await page.evaluate(() => `${document.activeElement.cloneNode().outerHTML}\n${document.body.innerText.slice(-1500)}`)
    .catch(() => ""));
}
await browser.close();
for (const p of new Set(problems)) console.log("FAIL " + p);
process.exit(problems.length ? 1 : 0);
