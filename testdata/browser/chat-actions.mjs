// Takes each action of the web chat through a cut network, a reload and a second tab, and compares the screen with what a
// colleague and the server have. chat-controls.mjs fails for a control that is missing here.
// ACTIONS=REGEXP skips the cut and the reload for the other actions. With SHOTS=DIR, new screens are saved there.

import assert from "node:assert/strict";
import { writeFileSync } from "node:fs";
import { dirname, join } from "node:path";

import { unaccounted } from "./chat-controls.mjs";
import { MUC, colleague, createUser, device, eventually, liftLimits, tag } from "./chat-devices.mjs";
import { PATIENCE, browse, cluster, muster, xml } from "./desk.mjs";

const PUBSUB = "http://jabber.org/protocol/pubsub", STATUS = "urn:muster:chat:status", CONVERSATIONS = "urn:muster:chat:conversations";
const BOOKMARKS = "urn:xmpp:bookmarks:1", ROSTER = "jabber:iq:roster";
const problems = [], complain = (text) => problems.push(text), tested = [];
const [ann, ben, carla, dan] = ["Ann", "Ben", "Carla", "Dan"].map(createUser);
const room = `plan-${tag}@conference.${cluster().domain}`, picture = join(dirname(process.env.CLUSTER), "door.png");
const resetSettings = liftLimits({ "session.max_per_user": "100" }), { browser } = await browse(complain);
writeFileSync(picture, Buffer.from("iVBORw0KGgoAAAANSUhEUgAAAAEAAAABCAYAAAAfFcSJAAAADUlEQVR42mNkYPhfDwAChwGA60e6kgAAAABJRU5ErkJggg==", "base64"));

/** Runs in a tab. Its connection is closed while sessionStorage.cut is "closed", and loses everything while that is "silent". */
function cuttable() {
  const { send } = WebSocket.prototype;
  WebSocket.prototype.send = function (data) {
    window.socket = this;
    if (sessionStorage.cut === "closed") this.close();
    else if (!sessionStorage.cut) send.call(this, data);
  };
}

/** Runs in a tab, whose browser then has a Web Push subscription until the page ends it. */
function subscribed() {
  const subscription = { unsubscribe() { window.unsubscribed = delete navigator.serviceWorker.getRegistration; } };
  navigator.serviceWorker.getRegistration = async () => ({ pushManager: { getSubscription: async () => subscription } });
}

/** @param {import("puppeteer-core").Page} page */
function tabOf(page) {
  const wait = (fn, ...args) => page.waitForFunction(fn, { polling: 50 }, ...args).catch((error) => { throw new Error(`${args.join(" ") || fn}: ${error.message}`); });
  const click = (selector) => wait((s) => { const el = document.querySelector(s); el?.click(); return !!el; }, selector);
  const has = (selector, text = "", wanted = true) => wait(
    (s, t, w) => [...document.querySelectorAll(s)].some((el) => (el.value || el.textContent).includes(t)) === w, selector, text, wanted);
  const closeDialogs = () => page.evaluate(() => { for (const dialog of document.querySelectorAll("dialog")) dialog.close(); });
  const ready = () => has("[data-do=directory]");
  const tab = {
    page, wait, click, has, closeDialogs, ready,
    lacks: (selector, text) => has(selector, text, false),
    press: async (...names) => { for (const name of names) await click(`:is(dialog[open], #chat) [data-do=${name}]`); },
    async open(jid) {
      await closeDialogs();
      await page.evaluate((to) => { location.hash = encodeURIComponent(to); }, jid);
      await has(jid ? `.talks [data-key="${jid}"] [aria-current], #talk > header:not([hidden])` : ".hello h1");
      await wait(() => new Promise((resolve) => { setTimeout(resolve, 30, true); }));
    },
    fill: (selector, value) => wait((s, v) => {
      const el = document.querySelector(s);
      if (el) el.value = v;
      return el?.dispatchEvent(new Event(el.matches("select") ? "change" : "input", { bubbles: true }));
    }, selector, value),
    submit: (name) => page.$eval(name ? `form[data-do=${name}]` : "#write", (form) => form.requestSubmit()),
    /** Presses an action of the last message with a text. */
    act: (text, name) => wait((t, n) => {
      const message = [...document.querySelectorAll(".msg")].findLast((el) => el.querySelector(".say > p")?.textContent.includes(t));
      const button = message?.querySelector(`.acts [data-do=${n}]`);
      if (button) button.click();
      else if (!message?.querySelector(".acts")) message?.click();
      return !!button;
    }, text, name),
    async menu(jid, name) {
      await wait((j, n) => document.querySelector(`.chat-menu [data-do=${n}]`) || void document.querySelector(`.talks [data-key="${j}"] [data-do=chat-menu]`)?.click(), jid, name);
    },
    async cut() {
      await page.evaluate(() => { sessionStorage.cut = "closed"; window.socket.close(); });
      await has(".me", "Not connected");
    },
    async restore() {
      await page.evaluate(() => { delete sessionStorage.cut; window.dispatchEvent(new Event("online")); });
      await tab.lacks(".me", "Not connected");
    },
    async shot(name, widths = [1360, 390]) {
      for (const width of process.env.SHOTS ? [...widths, 1360] : []) {
        await page.setViewport({ width, height: 800 });
        await page.screenshot({ path: join(process.env.SHOTS, `actions-${name}-${width}.png`) });
      }
    },
  };
  return tab;
}

/** @type {(name: string, run: () => Promise<unknown>) => Promise<void>} */
async function step(name, run) {
  const start = Date.now();
  await run().catch((error) => { throw new Error(`${name}: ${error.stack}`); });
  console.log(`ok   chat: ${name} (${((Date.now() - start) / 1000).toFixed(1)} s)`);
}

let first, second;
try {
  const peers = await Promise.all([ann, ben, carla, dan].map(colleague)), [own, bens, carlas, dans] = peers.map(({ client }) => client);
  await own.send(xml("presence", { type: "unavailable" })); // it only reads what the server has
  const toBen = [], toCarla = [];
  bens.on("stanza", (s) => toBen.push(s));
  carlas.on("stanza", (s) => toCarla.push(s));

  const benHas = (part) => toBen.filter((s) => s.is("message") && String(s).includes(part)).length;
  const answer = (client, payload, to) => client.iqCaller.get(payload, to).then(String, (error) => error.condition);
  const items = (node, to) => answer(own, xml("pubsub", PUBSUB, xml("items", { node })), to);
  const roster = () => answer(own, xml("query", ROSTER));
  const roomInfo = () => answer(own, xml("query", "http://jabber.org/protocol/disco#info"), room);
  const matches = (read, pattern, wanted = true) => async () => pattern.test(await read()) === wanted;
  const entry = (user) => async () => new RegExp(`<item [^>]*jid="${user.jid}"(?:[^>]*/>|.*?</item>)`).exec(await roster())?.[0] ?? "";

  const login = await device(browser, ann, { complain, prepare: cuttable });
  first = tabOf(login.page);
  async function openTab() {
    const page = await first.page.browserContext().newPage();
    page.setDefaultTimeout(PATIENCE);
    page.on("pageerror", (e) => complain(e.stack));
    page.on("dialog", (dialog) => dialog.accept());
    await page.setViewport({ width: 1360, height: 900 });
    await page.emulateFocusedPage(true);
    await page.evaluateOnNewDocument(cuttable);
    await page.goto(login.url);
    second = tabOf(page);
    await second.ready();
  }
  await openTab();
  const thorough = (name) => new RegExp(process.env.ACTIONS ?? "").test(name);

  /** An action that waits in the outbox: it is pending through a reload, and the first tab sends it when the second closes. */
  const queued = (name, { controls = [], run, pending, stanza, shown }) => step(name, async () => {
    tested.push(...controls);
    await second.open(ben.jid);
    await second.has(".msg");
    await second.cut();
    await run(second);
    await second.has(".far.queued", pending);
    await second.lacks(".msg:has(.far.queued) .far", "Read");
    await second.has(".talks .queued");
    await second.shot(`pending-${name.replaceAll(" ", "-")}`, []);

    await second.page.reload();
    await second.has(".talks .queued");
    assert.equal(benHas(stanza), 0);
    await second.page.close();

    await eventually(async () => assert.equal(benHas(stanza), 1));
    await first.open(ben.jid);
    await shown(first);
    await first.lacks(".queued");
    await openTab();
    await second.open(ben.jid);
    await shown(second);
    assert.equal(benHas(stanza), 1);
  });

  /** An action that cannot wait: without a connection it says so and changes nothing. Then both tabs show it, also after a reload. */
  const immediate = (name, { controls = [name], at = ben.jid, prepare, run = (tab) => tab.press(name), done, shown, before }) => step(name, async () => {
    tested.push(...controls);
    const show = async (tab) => {
      await tab.open(typeof shown === "function" ? at : shown.at);
      await (shown.check ?? shown)(tab);
      await tab.closeDialogs();
    };
    const begin = async () => {
      await second.open(at);
      await prepare?.(second);
    };

    await before?.();
    if (thorough(name)) {
      await begin();
      await second.cut();
      await run(second);
      await second.has("#sheet[open]", "Not connected to the server");
      await second.restore();
      assert.equal(await done(), false, "it has happened although it was refused");
    }

    await begin();
    await run(second);
    await eventually(async () => assert(await done(), "the server or the colleague does not have it"));
    await second.lacks("#sheet[open] [aria-busy=true]");
    await show(second);
    await show(first);
    if (!thorough(name)) return;

    await second.page.reload();
    await second.ready();
    await show(second);
  });
  const form = (name, opener, fields = {}) => ({
    async prepare(tab) {
      await tab.press(...opener);
      await tab.has(`form[data-do=${name}]`);
      for (const [selector, value] of Object.entries(fields)) await tab.fill(selector, value);
    },
    run: (tab) => tab.submit(name),
  });
  const after = (...opener) => ({ prepare: (tab) => tab.press(...opener) });
  const fromMenu = (jid, name) => ({ at: "", prepare: (tab) => tab.menu(jid, name), run: (tab) => tab.click(`.chat-menu [data-do=${name}]`) });
  const write = async (tab, text) => {
    await tab.fill("#text", text);
    await tab.submit();
  };

  // ---- messages

  await peers[1].post(ann.jid, ["*Plan* for today"]);
  await queued("a message", { run: (tab) => write(tab, "The door code is 1234"), pending: "Pending", stanza: "code is 1234", shown: (tab) => tab.has(".say", "1234") });
  const { id } = toBen.find((s) => s.getChildText("body")?.includes("1234")).attrs;
  await bens.send(xml("message", { type: "chat", to: ann.jid }, xml("displayed", { xmlns: "urn:xmpp:chat-markers:0", id }), xml("store", "urn:xmpp:hints")));
  await second.has(".far", "Read");
  await queued("a correction", {
    controls: ["edit"], run: (tab) => tab.act("1234", "edit").then(() => tab.has(".with", "Editing")).then(() => write(tab, "The door code is 5678")),
    pending: "Edit pending", stanza: "code is 5678", shown: (tab) => tab.has(".say", "5678"),
  });
  await queued("a reaction", {
    controls: ["mark"], run: (tab) => tab.act("for today", "react").then(() => tab.click(".acts [data-do=mark]")),
    pending: "Reaction pending", stanza: "<reaction>", shown: (tab) => tab.has(".marks [aria-pressed=true]"),
  });
  await queued("a deletion", {
    controls: ["retract-now"], run: (tab) => tab.act("5678", "retract").then(() => tab.press("retract-now")).then(() => tab.has(".say", "5678")),
    pending: "Deletion pending", stanza: "<retract", shown: (tab) => tab.has(".say", "You deleted this message."),
  });
  await queued("a reply", {
    controls: ["reply"], run: (tab) => tab.act("for today", "reply").then(() => write(tab, "Agreed")),
    pending: "Pending", stanza: "Agreed", shown: (tab) => tab.has(".say blockquote a", "Plan for today"),
  });

  await step("a message that is deleted while it is pending reaches nobody", async () => {
    await second.cut();
    await write(second, "The alarm code is 4711");
    await second.act("4711", "retract");
    await second.press("retract-now");
    await second.lacks(".say", "4711");
    await second.restore();
    await write(second, "Ask me for the code");
    await eventually(async () => assert.equal(benHas("Ask me for the code"), 1));
    assert.equal(benHas("4711</body>"), 0);
  });

  await step("a silent connection is shown within five seconds, and what has reached the server arrives once", async () => {
    await second.page.evaluate(() => { window.socket.onmessage = null; });
    await write(second, "Got through");
    await eventually(async () => assert.equal(benHas("Got through"), 1));
    await second.has(".band", "not responding").then(() => second.page.evaluate(() => { sessionStorage.cut = "silent"; }));
    const waited = await second.page.$eval(".mine:last-child .msg:last-child time", (el) => Date.now() - Date.parse(el.dateTime));
    console.log(`     shown after ${waited} ms`); // the time is the machine's; jstest/stream.test.mjs asserts it
    await write(second, "Got lost");
    await second.page.close();
    await eventually(async () => assert.equal(benHas("Got lost"), 1));
    assert.equal(benHas("Got through"), 1);
    await openTab();
  });

  await step("a file's caption returns to the draft, and a picture alone is a reply", async () => {
    tested.push("dismiss-unfinished");
    const attach = async () => {
      await second.has("#attach:not([hidden])");
      await (await second.page.$("#files")).uploadFile(picture);
      await second.has(".with", "door.png");
    };
    await second.open(ben.jid);
    await attach();
    await second.cut();
    await write(second, "From the yard");
    await second.has(".talks .queued");
    await second.page.reload();
    await second.has(".unfinished", "door.png was not sent");
    await second.has("#text", "From the yard");
    await second.shot("unfinished");
    await second.page.close();

    await first.open(ben.jid);
    await first.has("#text", "From the yard");
    await first.has(".talks .refused");
    await first.press("dismiss-unfinished");
    await first.fill("#text", "");
    await openTab();
    await second.open(ben.jid);
    await second.act("for today", "reply");
    await attach();
    await second.submit();
    await eventually(async () => assert(toBen.some((s) => s.getChild("reply") && s.getChildText("body")?.endsWith("door.png"))));
    await first.has(".shot blockquote", "Plan for today");
    assert.equal(benHas("From the yard"), 0);
  });

  await step("a reply has its quote however old the original is, unless that was deleted", async () => {
    const kept = await peers[2].post(ann.jid, ["Old and kept"]), deleted = await peers[2].post(ann.jid, ["Old secret"]);
    await peers[2].post(ann.jid, Array.from({ length: 130 }, (_, n) => `Filler ${n}`));
    for (const original of [kept, deleted]) await peers[2].post(ann.jid, ["An answer"], xml("reply", { xmlns: "urn:xmpp:reply:0", id: original }));
    await peers[2].post(ann.jid, ["fallback"], xml("retract", { xmlns: "urn:xmpp:message-retract:1", id: deleted }));
    await first.has(".talks", "An answer");
    await immediate("mark-read", {
      ...fromMenu(carla.jid, "mark-read"), done: matches(() => items("urn:xmpp:mds:displayed:0"), new RegExp(carla.jid)),
      shown: (tab) => tab.lacks(`.talks [data-key="${carla.jid}"] .unread`),
    });
    await second.open(carla.jid);
    await second.has("blockquote a", "Old and kept");
    await second.has("blockquote a", "Deleted message");
    await second.lacks(".words", "Old secret");
  });

  const savedList = (count) => (tab) => tab.press("saved").then(() => tab.has("#saved", count ? "for today" : "no saved messages"));
  await immediate("save", { run: (tab) => tab.act("for today", "save"), prepare: (tab) => tab.has(".say", "for today"), done: matches(() => items("urn:muster:chat:saved"), /<saved/), shown: savedList(1) });
  await immediate("unsave", { prepare: savedList(1), done: matches(() => items("urn:muster:chat:saved"), /<saved/, false), shown: savedList(0) });
  await immediate("forward-now", {
    prepare: (tab) => tab.act("for today", "forward").then(() => tab.click(`[data-do=forward-to][data-jid="${carla.jid}"]`)),
    done: async () => toCarla.some((s) => s.getChildText("body")?.includes("for today")), shown: { at: carla.jid, check: (tab) => tab.has(".forwarded") },
  });

  // ---- contacts and conversations

  const card = (name, text) => (tab) => tab.has(`.card-side [data-do=${name}]`, text);
  const asks = (client) => () => client.send(xml("presence", { type: "subscribe", to: ann.jid }));
  const requested = { at: "", prepare: (tab) => tab.has(".asking [data-do=accept]"), shown: (tab) => tab.lacks(".asking") };
  const preference = (pattern, wanted) => matches(() => items(CONVERSATIONS), pattern, wanted);
  await immediate("add", { prepare: card("add"), done: matches(entry(ben), /ask="subscribe"/), shown: card("unfriend") });
  await bens.send(xml("presence", { type: "subscribed", to: ann.jid }));
  await bens.send(xml("presence", { type: "subscribe", to: ann.jid }));
  await immediate("accept", { ...requested, before: () => asks(carlas)().then(() => second.has(".asking b", "Carla")), done: matches(entry(carla), /subscription="from"/) });
  await immediate("decline", { ...requested, before: asks(dans), done: matches(() => answer(dans, xml("query", ROSTER)), /ask=/, false) });
  await immediate("save-contact", {
    ...form("save-contact", ["edit-contact"], { "#contact-name": "Ben O." }), done: matches(entry(ben), /Ben O\./), shown: (tab) => tab.has("#talk h1", "Ben O."),
  });
  const contacts = (check) => async (tab) => {
    await tab.click("#tab-contacts");
    await check(tab);
    await tab.click("#tab-chats");
  };
  const personal = () => answer(own, xml("directory", "urn:muster:directory:0"));
  const inDirectory = (check) => contacts((tab) => tab.press("personal-directory").then(() => check(tab)));
  await immediate("save-personal", {
    prepare: inDirectory((tab) => tab.press("edit-personal").then(() => tab.fill("#personal-display-name", "Taxi")).then(() => tab.fill("#personal-work-phone", "555 0100"))),
    run: (tab) => tab.submit("save-personal"), done: matches(personal, /Taxi.*555 0100/), shown: inDirectory((tab) => tab.has(".personal-ways", "555 0100")),
  });
  await immediate("delete-personal-now", {
    prepare: inDirectory((tab) => tab.click(".personal-directory [data-do=edit-personal]").then(() => tab.press("delete-personal"))),
    done: matches(personal, /Taxi/, false), shown: inDirectory((tab) => tab.has("#sheet", "Keep the phone numbers")),
  });
  await immediate("save-group", {
    prepare: contacts((tab) => tab.click(".new-group").then(() => tab.fill("#group-name", "Ward")).then(() => tab.click(`#sheet [value="${ben.jid}"]`))),
    run: (tab) => tab.submit("save-group"), done: matches(entry(ben), /Ward/), shown: contacts((tab) => tab.has("[data-group=Ward]")),
  });
  await immediate("delete-group", {
    prepare: contacts((tab) => tab.click("[data-do=edit-group][data-group=Ward]")), done: matches(entry(ben), /Ward/, false),
    shown: contacts((tab) => tab.has("[data-do=toggle-group]").then(() => tab.lacks("[data-group=Ward]"))),
  });
  await immediate("favorite", { done: matches(entry(ben), /Favorites/), shown: card("favorite", "Remove") });
  await immediate("mute", { done: preference(/<never/), shown: card("mute", "Unmute") });
  await immediate("close-chat", { ...fromMenu(carla.jid, "close-chat"), done: preference(/closed-at/), shown: (tab) => tab.lacks(`.talks [data-key="${carla.jid}"]`) });
  await immediate("mark-unread", { ...fromMenu(ben.jid, "mark-unread"), done: preference(/unread="true"/), shown: (tab) => tab.has(".unread.marked") });
  await immediate("await", {
    before: () => bens.send(xml("presence", {}, xml("show", {}, "dnd"))), done: preference(/awaited=/), shown: card("await", "You will be notified"),
  });
  await immediate("notify-anyway", {
    prepare: (tab) => tab.page.keyboard.press("Shift").then(() => tab.has("[data-do=notify-anyway]")), done: async () => benHas("<attention") > 0,
    shown: (tab) => tab.page.keyboard.press("Shift").then(() => tab.has(".recipient", "paused")).then(() => tab.lacks("[data-do=notify-anyway]")),
  });
  await immediate("forgo", {
    before: () => bens.send(xml("presence")).then(() => eventually(async () => assert(await preference(/freed/)()))),
    prepare: (tab) => tab.has(".asking", "is now available"), done: preference(/awaited=/, false), shown: (tab) => tab.lacks(".asking"),
  });
  const blocklist = () => answer(own, xml("blocklist", "urn:xmpp:blocking"));
  await immediate("block-now", { at: dan.jid, ...after("block"), done: matches(blocklist, /<item/), shown: (tab) => tab.has(".barred", "You blocked") });
  await immediate("unblock", { at: dan.jid, prepare: card("unblock"), done: matches(blocklist, /<item/, false), shown: card("block") });
  await immediate("unfriend-now", { at: carla.jid, ...after("unfriend"), done: matches(entry(carla), /./, false), shown: card("add") });
  await immediate("stop-sharing", {
    at: dan.jid, before: () => own.send(xml("presence", { type: "subscribed", to: dan.jid })).then(asks(dans)), prepare: card("stop-sharing"),
    done: matches(entry(dan), /subscription="from"/, false), shown: (tab) => card("add")(tab).then(() => tab.lacks("[data-do=stop-sharing]")),
  });

  // ---- rooms

  const listed = (jid, wanted = true) => ({ at: "", check: (tab) => tab.has(`.talks [data-key="${jid}"]`, "", wanted) });
  const bookmarks = (pattern, wanted) => matches(() => items(BOOKMARKS), pattern, wanted);
  const members = () => answer(own, xml("query", MUC + "#admin", xml("item", { affiliation: "member" })), room);
  await immediate("create-room", {
    prepare: async (tab) => {
      await form("create-room", ["new-conversation", "make-room"], { "#room-name": `Plan ${tag}` }).prepare(tab);
      await tab.click("#sheet [name=closed]");
    },
    run: (tab) => tab.submit("create-room"), done: bookmarks(new RegExp(room)), shown: listed(room),
  });
  await immediate("picked", {
    at: room, prepare: (tab) => tab.press("invite").then(() => tab.click(`[data-do=pick][data-jid="${ben.jid}"]`)), done: async () => benHas("<invite") > 0,
    shown: (tab) => tab.has(".card-side [data-key=absent]", "Ben"),
  });
  await peers[1].join(room);
  await immediate("set-topic", {
    at: room, ...form("set-topic", ["topic"], { "#topic-text": "Night shift" }), done: async () => benHas("Night shift") > 0, shown: (tab) => tab.has("#talk > header", "Night shift"),
  });
  await peers[1].post(room, ["Pump 3 is off"]);
  await immediate("pin", {
    at: room, prepare: (tab) => tab.has(".say", "Pump 3"), run: (tab) => tab.act("Pump 3", "pin"), done: async () => benHas("urn:muster:pins:0") > 0, shown: (tab) => tab.has(".pinned"),
  });
  await immediate("moderate-now", {
    at: room, prepare: (tab) => tab.act("Pump 3", "moderate"), run: (tab) => tab.submit("moderate-now"), done: async () => benHas("<moderated") > 0,
    shown: (tab) => tab.has(".say", "A moderator removed"),
  });
  await immediate("a room's alerts", { at: room, run: (tab) => tab.fill("#notify", "never"), done: bookmarks(/<never/), shown: (tab) => tab.has("#notify", "never") });
  await immediate("configure-room", {
    at: room, ...form("configure-room", ["room-settings"], { "#room-name": "Nights" }), done: matches(roomInfo, /Nights/), shown: (tab) => tab.has("#talk h1", "Nights"),
  });
  await immediate("remove-member-now", {
    at: room, ...after("members", "remove-member"), done: matches(members, new RegExp(ben.jid), false),
    shown: (tab) => tab.has("[data-do=members]").then(() => tab.lacks(".card-side .roster", "Ben")),
  });
  await immediate("delete-room-now", { at: room, ...after("room-settings", "delete-room"), done: bookmarks(new RegExp(room), false), shown: { at: "", check: (tab) => tab.lacks(".talks", "Night shift") } });

  const [ward, lab] = [await peers[2].createRoom("Ward"), await peers[2].createRoom("Lab")];
  const invites = (jid) => ({
    at: "", prepare: (tab) => tab.has(".asking [data-do=join]"),
    before: () => carlas.send(xml("message", { to: jid }, xml("x", MUC + "#user", xml("invite", { to: ann.jid })))),
  });
  await immediate("refuse", { ...invites(lab), done: matches(() => items("urn:xmpp:mds:displayed:0"), new RegExp(lab)), shown: (tab) => tab.lacks(".asking") });
  await immediate("join", { ...invites(ward), done: bookmarks(new RegExp(ward)), shown: listed(ward) });
  await step("a member is offered neither the topic nor invitations", async () => {
    const field = (name, value) => xml("field", { var: "muc#roomconfig_" + name }, xml("value", {}, value));
    await carlas.iqCaller.set(xml("query", MUC + "#admin", xml("item", { affiliation: "member", jid: ann.jid })), ward);
    await second.open(ward);
    await second.has("[data-do=invite]");
    const fields = [field("membersonly", "1"), field("allowinvites", "0"), field("changesubject", "0")];
    await carlas.iqCaller.set(xml("query", MUC + "#owner", xml("x", { xmlns: "jabber:x:data", type: "submit" }, ...fields)), ward);
    await second.has(".card-side", "Invite-only");
    await second.lacks("[data-do=invite], [data-do=topic]");
  });
  await immediate("leave-now", { at: ward, ...after("leave-room"), done: bookmarks(new RegExp(ward), false), shown: listed(ward, false) });

  // ---- user groups and announcements

  const team = `Team ${tag}`, ACKNOWLEDGE = "urn:muster:acknowledge:0";
  const followed = (wanted) => matches(() => answer(own, xml("groups", "urn:muster:groups:0")), /<followed/, wanted);
  const groupCard = (name) => async (tab) => {
    await tab.press("leap");
    await tab.fill("#seek", team);
    await tab.click("#found [data-do=group-card]");
    await tab.has(`#sheet [data-do=${name}]`);
  };
  muster("usergroup", "create", team, ben.jid, carla.jid);
  muster("settings", "set", "search.groups", `Team *`);
  await immediate("follow", { prepare: groupCard("follow"), done: followed(true), shown: groupCard("unfollow") });
  await queued("a message to a contact group", {
    controls: ["broadcast-now"], pending: "Pending", stanza: "Rounds at nine", shown: (tab) => tab.has(".say", "Rounds at nine"),
    run: contacts((tab) => tab.click(`[data-do=broadcast][data-group="${team}"]`).then(() => tab.fill("#broadcast-text", "Rounds at nine")).then(() => tab.submit("broadcast-now"))),
  });
  await eventually(async () => assert.equal(toCarla.filter((s) => s.getChildText("body") === "Rounds at nine").length, 1));
  await immediate("unfollow", { prepare: groupCard("unfollow"), done: followed(false), shown: groupCard("follow") });

  const news = `news-${tag}@conference.${cluster().domain}`;
  muster("room", "create", news, "--owner", ann.jid);
  await peers[1].join(news);
  await second.has(`.talks [data-key="${news}"]`);
  await immediate("configure-announcements", {
    at: news, run: (tab) => tab.submit("configure-announcements"), done: matches(() => answer(own, xml("query", "http://jabber.org/protocol/disco#info"), news), /muc_moderated/),
    prepare: (tab) => form("configure-announcements", ["announcement-settings"], { "#room-posters": ben.jid }).prepare(tab).then(() => tab.click("#sheet [name=announcements]")),
    shown: (tab) => tab.press("announcement-settings").then(() => tab.has("#room-posters", ben.jid)),
  });
  await immediate("acknowledge", {
    at: news, before: () => peers[1].post(news, ["Fire drill at ten"], xml("request", ACKNOWLEDGE)), prepare: (tab) => tab.has("[data-do=acknowledge]"),
    done: matches(() => answer(own, xml("requests", ACKNOWLEDGE), news), /state="acknowledged"/), shown: (tab) => tab.has(".request", "You acknowledged").then(() => tab.lacks(".pending-requests")),
  });
  await immediate("remind", {
    at: news, before: () => second.press("ask-acknowledgement").then(() => write(second, "Please confirm")), done: async () => benHas("<reminder") > 0,
    prepare: (tab) => tab.click(".mine [data-do=missing]").then(() => tab.has("#missing", "Ben")), shown: (tab) => tab.has(".mine .request", "0 of 1"),
  });
  await step("a mention of a large group is confirmed first", async () => {
    tested.push("mention-group-now");
    const crowd = Array.from({ length: 101 }, (_, n) => `crowd${n}-${tag}@${cluster().domain}`), file = join(dirname(picture), "crowd.csv");
    writeFileSync(file, ["user,password", ...crowd.map((jid) => `${jid},${ann.password}`)].join("\n"));
    muster("user", "import", file);
    muster("usergroup", "add", team, ...crowd);
    muster("room", "add-group", news, team);
    await second.open(news);
    await second.fill("#text", `@${team} hello`);
    await second.has(".compose-hint", "103");
    await second.submit();
    await second.press("mention-group-now");
    await eventually(async () => assert.equal(benHas("urn:muster:groups:0#"), 1));
    muster("room", "destroy", news);
    muster("settings", "reset", "search.groups");
  });

  // ---- the account

  const status = (pattern, wanted) => matches(() => items(STATUS), pattern, wanted);
  const footer = (text, wanted) => (tab) => tab.page.keyboard.press("Shift").then(() => tab.has(".me", text, wanted));
  await immediate("save-status", {
    ...form("save-status", ["presence"], { "#line": "In the lab" }), shown: footer("In the lab"),
    done: async () => toBen.some((s) => s.is("presence") && s.getChildText("status") === "In the lab"),
  });
  await immediate("save-absence", { ...form("save-absence", ["presence", "absence"], { "#absence-text": "On leave" }), done: status(/On leave/), shown: footer("On leave") });
  await immediate("end-absence", { ...after("presence", "absence"), done: status(/On leave/, false), shown: footer("In the lab") });
  await immediate("save-quiet-hours", {
    async prepare(tab) {
      await tab.press("presence", "quiet-hours");
      await tab.has(".quiet-days");
      await tab.page.$$eval(".quiet-days input", (all) => all.forEach((el) => Object.assign(el, el.type === "time" ? { value: "00:00" } : { checked: true })));
      await tab.shot("quiet-hours", [390, 320]);
    },
    run: (tab) => tab.submit("save-quiet-hours"), done: matches(() => answer(bens, xml("alerts", "urn:muster:chat"), ann.jid), /paused="true"/), shown: footer("Alerts are paused"),
  });
  await second.shot("own-pause", []);
  const settings = (selector, text) => (tab) => tab.press("settings").then(() => tab.has(selector, text));
  for (const name of ["receipts", "typing", "sound"]) {
    await immediate(name, {
      prepare: settings(`[name=${name}]:enabled:checked`), run: (tab) => tab.click(`#sheet [name=${name}]`), done: status(new RegExp(`${name}="false"`)),
      shown: settings(`[name=${name}]:enabled:not(:checked)`),
    });
  }
  await immediate("no alerts", { ...after("settings"), run: (tab) => tab.fill("#notify-all", "never"), done: status(/notify="never"/), shown: settings("#notify-all", "never") });
  const photo = (wanted) => matches(() => answer(bens, xml("vCard", "vcard-temp"), ann.jid), /BINVAL/, wanted);
  await immediate("portrait", { prepare: settings("#portrait"), run: async (tab) => (await tab.page.$("#portrait")).uploadFile(picture), done: photo(true), shown: (tab) => tab.has(".me img") });
  await immediate("no-portrait", { prepare: settings("[data-do=no-portrait]"), done: photo(false), shown: (tab) => tab.lacks(".me img") });

  const duty = `desk-${tag}@${cluster().domain}`, dutyRow = `.duties [data-key="${duty}"]`;
  const onDuty = (...users) => async () => String(JSON.parse(muster("duty", "show", duty, "--json")).holders.map((h) => h.user)) === String(users.map((u) => u.jid));
  const inDuties = (name) => ({ ...after("duties"), run: (tab) => tab.click(`${dutyRow} [data-do=${name}]`) });
  const holdersAre = (text) => (tab) => tab.press("duties").then(() => tab.has(dutyRow, text));
  const ownConversation = async () => new RegExp(`jid="${duty}"[^>]* room=`).test(await answer(own, xml("duties", "urn:muster:duty:0"), cluster().domain));
  muster("usergroup", "add", `team-${tag}`, ann.jid, ben.jid);
  muster("duty", "create", duty, "--name", "Desk", "--group", `team-${tag}`, "--answer-time", "1h");
  await immediate("duty-write", { ...inDuties("duty-write"), done: ownConversation, shown: (tab) => tab.has(".talks [data-key^='duty~']", "Desk") });
  await immediate("duty-take", { ...inDuties("duty-take"), done: onDuty(ann), shown: holdersAre("On duty: Ann") });
  await immediate("duty-done", {
    before: () => peers[2].post(duty, ["Who is there?"]),
    async prepare(tab) {
      await tab.press("duties");
      await tab.click(`${dutyRow} .waits a`);
      await tab.has(".say", "Who is there?");
    },
    done: async () => JSON.parse(muster("duty", "show", duty, "--json")).open === 0, shown: holdersAre("No open conversations"),
  });
  await immediate("duty-hand-over", { ...form("duty-hand-over", ["duties", "duty-next"]), done: onDuty(ben), shown: holdersAre("On duty: Ben") });
  await immediate("duty-share", { ...inDuties("duty-share"), done: onDuty(ann, ben), shown: holdersAre("On duty: Ann, Ben") });
  await immediate("duty-release", { ...inDuties("duty-release"), done: onDuty(ben), shown: holdersAre("On duty: Ben") });

  let phone;
  const logInPhone = async () => { phone = await device(browser, ann, { complain }); };
  const phoneEnded = () => phone.page.evaluate(() => !!document.querySelector("#refused")?.textContent.includes("from another of your devices"));
  const logins = (count) => async (tab) => {
    await tab.press("settings", "logins");
    await tab.wait((n) => [...document.querySelectorAll("#logins li b")].filter((el) => el.textContent.includes("Muster chat")).length === n, count);
  };
  await step("another device has the privacy switches, and reports no reading", async () => {
    await logInPhone();
    const reports = benHas("<displayed") + benHas("<received");
    await phone.open(ben.jid);
    await peers[1].post(ann.jid, ["Read in secret"], [xml("markable", "urn:xmpp:chat-markers:0"), xml("request", "urn:xmpp:receipts")]);
    await phone.shows("Read in secret");
    await first.has(".talks", "Read in secret");
    await first.lacks(`.talks [data-key="${ben.jid}"] .unread`);
    assert.equal(benHas("<displayed") + benHas("<received"), reports);
  });
  await immediate("end-login-now", {
    prepare: (tab) => logins(2)(tab).then(() => tab.shot("logins")).then(() => tab.click("[data-do=end-login][aria-label*='Muster chat']")), done: phoneEnded, shown: logins(1),
  });
  await immediate("end-other-logins-now", { before: logInPhone, prepare: (tab) => logins(2)(tab).then(() => tab.press("end-other-logins")), done: phoneEnded, shown: logins(1) });

  await step("a new password requires the current one, and is confirmed", async () => {
    tested.push("set-password");
    const change = async (current, outcome, selector = "#sheet") => {
      await second.fill("#current-password", current);
      await second.submit("set-password");
      await second.has(selector, outcome);
    };
    await second.open(ben.jid);
    await form("set-password", ["settings", "password"], { "#new-password": "another long password", "#same-password": "another long password" }).prepare(second);
    await second.cut();
    await change(ann.password, "Not connected");
    await second.restore();
    await change("a guess", "current password is incorrect");
    await second.fill("#text", "Typed before");
    await change(ann.password, "Password changed", "#progress");
    ann.password = "another long password";

    await first.has("#refused", "your password was changed");
    await first.page.close();
    await second.lacks(".me", "Not connected");
    await second.page.reload();
    await second.has("#text", "Typed before");
    first = second;
    await openTab();
    await second.press("settings", "log-out", "log-out-now"); // the draft needs a confirmation
    await first.has("#door:not([hidden])");
    await second.page.close();
  });

  await step("a shared computer logs out after a warning, and keeps nothing", async () => {
    await logInPhone();
    await phone.say(ben.jid, "Before the break");
    for (const setting of [["chat.shared_networks", "127.0.0.0/8,::1"], ["chat.idle_timeout", "12s"]]) muster("settings", "set", ...setting);
    first = second = tabOf(phone.page);
    await phone.page.evaluateOnNewDocument(subscribed);
    await phone.page.reload();
    await second.has("#name");
    await second.lacks("[name=stay]");
    await second.wait(() => window.unsubscribed);
    await second.fill("#name", ann.jid);
    await second.fill("#pass", ann.password);
    await second.submit("enter");
    await second.has(".say", "Before the break");
    const asksBeforeClosing = () => phone.page.evaluate(() => !window.dispatchEvent(new Event("beforeunload", { cancelable: true })));
    await eventually(async () => assert.equal(await asksBeforeClosing(), false));
    await second.fill("#text", "An unsent draft");
    assert.equal(await asksBeforeClosing(), true, "the draft would end with the tab");

    await second.has(".idle-warning");
    await second.press("stay-active");
    await second.lacks(".idle-warning");
    await second.has(".idle-warning");
    await second.shot("idle");
    await second.has("#refused", "was not used");
    const left = await phone.page.evaluate(() => [...Object.keys(localStorage), ...Object.keys(sessionStorage), document.body.textContent.includes("Before the break")]);
    assert.deepEqual(left, [false]);
  });

  assert.deepEqual(unaccounted(tested), [], "test these controls here, or list them in chat-controls.mjs");
  await Promise.allSettled(peers.map(({ client }) => client.stop()));
} catch (e) {
  complain(e.message);
  for (const tab of [first, second]) complain((await tab?.page.evaluate(() => document.body.innerText).catch(() => ""))?.replaceAll("\n", " | ").slice(-1500));
}
resetSettings();
for (const name of ["chat.shared_networks", "chat.idle_timeout"]) muster("settings", "reset", name);
await browser.close();
for (const p of new Set(problems)) console.log("FAIL " + p);
process.exit(problems.length ? 1 : 0);
