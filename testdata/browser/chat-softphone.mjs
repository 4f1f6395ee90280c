// The softphone's controls in the web chat, with baresip behind Kamailio: several tabs, phone width, accessibility and Firefox.
// softphone.mjs tests the gateway and the audio. SHOTS=DIR also saves screenshots.

import assert from "node:assert/strict";
import { once } from "node:events";
import { mkdtempSync, rmSync } from "node:fs";
import { connect } from "node:net";
import { tmpdir } from "node:os";
import { dirname } from "node:path";

import { FAKE_DEVICES, FIREFOX_FAKE_DEVICES, callDevice, receives, screenshots } from "./chat-calls-devices.mjs";
import { createUser, eventually } from "./chat-devices.mjs";
import { browse, chat, cluster, firefox, inspectPage, muster, xml } from "./desk.mjs";
import { phoneURI, startPBX, startPhone, stopAll } from "./softphone-pbx.mjs";

const dir = mkdtempSync(`${tmpdir()}/softphone.`), [node] = cluster().nodes, problems = [], devices = [], complain = (text) => problems.push(text);
const [sipHost, sipPort] = node.addresses.sip.split(":"), pbxPort = Number(sipPort) + 500;
const LINE = "1011", PAT = { number: "2004", name: "Pat <b>", port: pbxPort + 10, codecs: "PCMU,PCMA", hertz: 600 };
const TESS = { number: "2012", name: "Tess", port: pbxPort + 14, codecs: "PCMU", hertz: 900 };
const FORWARDED = "2013"; // the PBX forwards it to LINE
const settings = {
  "sip.trunks": "127.0.0.1", "softphone.trunks": `127.0.0.1:${pbxPort}`, "softphone.allowed_numbers": "2XXX", "softphone.voicemail_pilot": PAT.number,
  "softphone.media_ports": `${pbxPort + 100}-${pbxPort + 219}`, "softphone.call_waiting": "true", "softphone.enabled": "true",
};
const browsers = await Promise.all([browse(complain, FAKE_DEVICES).then((b) => b.browser), firefox(FIREFOX_FAKE_DEVICES)]);

/** @type {(name: string, fn: () => Promise<void>) => Promise<void>} */
const step = async (name, fn) => {
  await fn();
  console.log(`ok   softphone controls: ${name}`);
};
/** @type {(...args: Parameters<typeof callDevice>) => Promise<object>} */
const logIn = async (browser, user, options) => {
  devices.push(await callDevice(browser, user, { ...options, complain }));
  return devices.at(-1);
};
/** @type {(d: object, name: string) => Promise<void>} */
const inspect = async (d, name) => {
  await d.page.bringToFront();
  await screenshots(d, name);
  await inspectPage(d.page, name, problems);
  await d.page.setViewport({ width: 390, height: 800 });
};
/** @type {(d: object, number: string) => Promise<void>} */
const dial = async (d, number) => {
  await d.click("[data-do=dial-pad]");
  await (await d.page.waitForSelector("#dial-number")).type(number);
  await d.page.keyboard.press("Enter");
};
/** @type {(d: object) => Promise<string[]>} */
const recentCalls = (d) => d.page.$$eval(".recent-calls li > div", (all) => all.map((el) => el.innerText.replace(/\n+/, ": ")));

/** @param {number} count of the new voice messages that the phone system reports */
async function reportVoiceMessages(count) {
  const socket = connect(Number(sipPort), sipHost), id = crypto.randomUUID();
  const body = `Messages-Waiting: ${count ? "yes" : "no"}\r\nVoice-Message: ${count}/0\r\n`;
  socket.write([`NOTIFY sip:${LINE}@${node.addresses.sip} SIP/2.0`, `Via: SIP/2.0/TCP 127.0.0.1:${pbxPort};branch=z9hG4bK${id}`, "Max-Forwards: 70",
    `From: <sip:voicemail@127.0.0.1>;tag=${id}`, `To: <sip:${LINE}@${sipHost}>`, `Call-ID: ${id}`, "CSeq: 1 NOTIFY", "Event: message-summary",
    "Content-Type: application/simple-message-summary", `Content-Length: ${body.length}`, "", body].join("\r\n"));
  assert.match(String(await once(socket, "data")), /^SIP\/2.0 200/);
  socket.destroy();
}

/** Runs in the page. It records the peak of the latest tone, and the element that plays it on a chosen device. */
function watchTones() {
  const { start } = AudioBufferSourceNode.prototype, { play } = HTMLMediaElement.prototype, tone = window.tone = {};
  AudioBufferSourceNode.prototype.start = function () {
    tone.peak = this.buffer.getChannelData(0).reduce((a, b) => Math.max(a, b));
    start.call(this);
  };
  HTMLMediaElement.prototype.play = function () {
    Object.assign(tone, { player: this });
    return play.call(this);
  };
}

/** @type {(page: object, device: string, loud: boolean) => Promise<unknown>} */
const plays = (page, device, loud) => page.waitForFunction((id, wanted) => {
  const { player, peak } = window.tone;
  return player?.sinkId === id && player.currentTime > 0 && !player.paused && (peak > 0.1) === wanted;
}, { polling: 50 }, device, loud);

async function run() {
  const home = dirname(node.data), routes = { [PAT.number]: phoneURI(PAT), [LINE]: `sip:${LINE}@${node.addresses.sip};transport=tcp` };
  Object.assign(routes, { [TESS.number]: phoneURI(TESS), [FORWARDED]: routes[LINE] });
  await startPBX({ dir, port: pbxPort, cert: `${home}/cert.pem`, key: `${home}/key.pem`, routes });
  const pat = await startPhone(dir, pbxPort, PAT), user = createUser("Ann"), colleague = createUser("Carla");
  const tess = await startPhone(dir, pbxPort, TESS);
  muster("phone", "line", user.jid, LINE);
  muster("phone", "line", createUser("Theresa").jid, TESS.number);
  muster("phone", "line", createUser("Fred").jid, FORWARDED);
  for (const pair of Object.entries(settings)) muster("settings", "set", ...pair);
  const context = await browsers[0].createBrowserContext(), ann = await logIn(browsers[0], user, { context, phone: true });
  const other = await logIn(browsers[0], user, { node: cluster().nodes.length - 1 }), both = [ann, other];
  const answered = async (d) => {
    await pat.event("CALL_INCOMING");
    pat.send("accept");
    await d.state("connected");
    await receives(d);
  };
  const hangUp = async (d) => {
    await d.press("end");
    await Promise.all([d.idle(), pat.event("CALL_CLOSED")]);
  };
  const sendsTones = async (d) => {
    await d.press("keypad");
    await d.wait(() => document.activeElement.id === "call-tones");
    await d.page.keyboard.type("1x");
    await d.page.evaluate(() => navigator.clipboard.writeText("2 3#"));
    await d.page.keyboard.down("Control");
    await d.page.keyboard.press("v");
    await d.page.keyboard.up("Control");
    for (const key of "123#") assert.equal((await pat.event("CALL_DTMF_START")).param, key);
    assert.equal(await d.page.$eval("#call-tones", (input) => input.value), "123#");
  };

  await step("the dial pad warns of emergency numbers and of invalid input", async () => {
    await ann.click("[data-do=dial-pad]");
    await ann.shows("Emergency numbers cannot be called from here", "#dial-help");
    for (const key of "9112") await ann.page.click(`#sheet [data-key="${key}"]`);
    await ann.shows("Use a phone", "#sheet [role=alert]:not([hidden])");
    await inspect(ann, "emergency");
    await ann.page.click("[data-do=erase]");
    await ann.page.keyboard.type("x\n");
    await ann.shows("Enter a phone number", "#sheet [role=alert]:not([hidden])");
    assert.equal(await ann.page.$eval("#dial-number", (input) => input.value), "911x");
    await ann.page.keyboard.press("Escape");
  });
  await step("a call has ringback, typed and pasted tones, hold and a transfer dialog", async () => {
    await dial(ann, "(20) 0-4");
    await ann.shows("Ringing", ".call[data-state=calling]");
    await ann.wait(() => window.probe.tones.some((tone) => tone.state !== "closed"));
    await answered(ann);
    await ann.wait(() => window.probe.tones.every((tone) => tone.state === "closed"));
    await sendsTones(ann);
    await inspect(ann, "tones");
    await ann.press("hold");
    await ann.page.waitForSelector("[data-do=call-hold][aria-pressed=true]");
    await ann.press("transfer");
    await (await ann.page.waitForSelector("#transfer-number")).type("911\n");
    await ann.shows("Use a phone", "#sheet");
    await inspect(ann, "transfer");
    await hangUp(ann);
    await ann.page.waitForSelector("#sheet:not([open])");
  });
  await step("a call rings in every tab, and is missed or answered in all", async () => {
    const tab = await context.newPage();
    await tab.goto(ann.url);
    await tab.waitForSelector("[data-do=dial-pad]");
    const ring = async () => {
      pat.send("dial", LINE);
      for (const { page } of [...both, { page: tab }]) await page.waitForFunction(() => document.querySelector(".call[data-state=ringing] a")?.textContent === "Pat <b> (2004)", { polling: 50 });
    };
    await ring();
    await other.press("answer");
    await other.state("connected");
    await Promise.all([ann.idle(), tab.waitForSelector(".call[hidden]")]);
    await hangUp(other);
    await ring();
    await inspect(ann, "ringing");
    pat.send("hangup");
    await Promise.all([...both.map((d) => d.idle()), pat.event("CALL_CLOSED")]);
    await tab.close();
    await other.page.waitForSelector(".talks .unread");
  });
  await step("recent calls survive a reload, are read once listed, and call back", async () => {
    await ann.page.reload();
    await ann.click("[data-do=dial-pad]");
    await eventually(async () => assert.match((await recentCalls(ann)).join("; "),
      /^Pat <b> \(2004\): Incoming · Missed; Pat <b> \(2004\): Incoming · \d+:\d\d; Pat <b> \(2004\): Outgoing · \d+:\d\d$/));
    await other.page.waitForSelector(".talks .unread", { hidden: true });
    await ann.click("[data-do=call-back]");
    await answered(ann);
    await hangUp(ann);
    await other.click(".talks a");
    await other.shows("cannot receive messages", ".barred");
    await inspect(other, "conversation");
  });
  await step("voice messages are counted on every device, and the button calls the pilot", async () => {
    await reportVoiceMessages(2);
    for (const d of both) await d.shows("2 new voice messages", "[data-do=dial-pad]");
    await inspect(ann, "sidebar");
    await ann.click("[data-do=dial-pad]");
    await inspect(ann, "dial-pad");
    await ann.click("[data-do=voicemail]");
    await answered(ann);
    await reportVoiceMessages(0);
    await ann.page.waitForSelector(".voice-messages", { hidden: true });
    await hangUp(ann);
  });
  await step("a click on a colleague's number offers this computer", async () => {
    const client = await chat(colleague);
    await client.iqCaller.set(xml("vCard", "vcard-temp", xml("FN", {}, "Carla"), xml("TEL", {}, xml("NUMBER", {}, "20 04"))));
    await client.stop();
    await ann.open(colleague.jid);
    await ann.wait(() => document.querySelector(".ways a[href^=tel]") ?? document.querySelector("[data-do=card][aria-pressed=false]")?.click());
    await ann.click(".ways a[href^=tel]");
    await inspect(ann, "choice");
    await ann.click("#sheet [data-do=dial]");
    await answered(ann);
    await ann.shows("Carla (2004)", ".call-who");
    await hangUp(ann);
    assert.deepEqual(await ann.violations(), []);
  });
  let headset, ringer;
  await step("the headset and the ringing device are chosen and tested before a call", async () => {
    await ann.page.goto(ann.url);
    await ann.page.evaluate(watchTones);
    await ann.click("[data-do=dial-pad]");
    await ann.click("[data-do=devices]");
    await ann.wait(() => document.querySelector("#sheet meter")?.value > 0.1);
    [headset, ringer] = await ann.page.$$eval("#call-ringer option", (all) => all.slice(-2).map((o) => o.value));
    await ann.page.select("#call-speaker", headset);
    await ann.page.select("#call-ringer", ringer);
    await ann.click("[data-do=test-outgoing]");
    await plays(ann.page, headset, true);
    await ann.click("[data-do=test-incoming]");
    await plays(ann.page, ringer, true);
    await ann.page.waitForSelector("#sheet [aria-pressed=true]", { hidden: true });
    await inspect(ann, "devices");
    await ann.click("#sheet [data-do=close]");
    await ann.idle();
  });
  await step("a second call rings softly in the headset, in every tab", async () => {
    const tab = await context.newPage();
    await tab.goto(ann.url);
    await tab.waitForSelector("[data-do=dial-pad]");
    await tab.evaluate(watchTones);
    await ann.page.bringToFront();
    pat.send("dial", LINE);
    await plays(ann.page, ringer, true);
    await ann.press("answer");
    await ann.state("connected");

    tess.send("dial", FORWARDED);
    for (const page of [ann.page, tab]) await plays(page, headset, false);
    await tab.close();
    await inspect(ann, "waiting");
    await ann.click(".call-second [data-do=call-end]");
    await tess.event("CALL_CLOSED");
    await receives(ann);
  });
  await step("a colleague is consulted and dialed by name, and the history has the names", async () => {
    await ann.press("transfer");
    await (await ann.page.waitForSelector("#transfer-number")).type("there");
    await ann.page.waitForSelector(`.colleagues [data-number="${TESS.number}"]`);
    await inspect(ann, "transfer-by-name");
    await ann.click(".colleagues button");
    await ann.click("[data-do=consult]");
    await tess.event("CALL_INCOMING");
    tess.send("accept");
    await ann.page.waitForSelector("[data-do=call-complete]");
    await inspect(ann, "consultation");
    await ann.press("transfer");
    await ann.shows("Connect Theresa (2012) with Pat <b> (2004)", "#sheet");
    await inspect(ann, "connect");
    tess.send("hangup");
    await ann.page.waitForSelector("#sheet:not([open])");
    await hangUp(ann);

    await ann.page.reload();
    await ann.click("[data-do=dial-pad]");
    await eventually(async () => assert.match((await recentCalls(ann)).join("; "),
      /^Theresa \(2012\): Outgoing · \d+:\d\d; Tess \(2012\): Incoming · Declined · Forwarded by Fred \(2013\);/));
    await ann.page.type("#dial-number", "carl");
    await ann.page.waitForSelector(`.colleagues [data-number="${PAT.number}"]`);
    await inspect(ann, "dial-by-name");
    await ann.click(".colleagues button");
    await answered(ann);
    await hangUp(ann);

    muster("phone", "line", createUser("Nora").jid, "2014"); // the PBX has no route to it
    await dial(ann, "2014");
    await ann.shows("Nora (2014)", ".call[data-state=ended]");
  });
  await step("Firefox calls, answers, sends tones and follows a change of codec", async () => {
    const fox = await logIn(browsers[1], user);
    await dial(fox, PAT.number);
    await answered(fox);
    await sendsTones(fox);
    pat.send("reinvite"); // the PBX leaves only PCMA in this number's offer
    await fox.wait(() => window.probe.pc.remoteDescription.sdp.includes("PCMA"));
    await receives(fox);
    await hangUp(fox);
    pat.send("dial", LINE);
    await fox.press("answer");
    await fox.state("connected");
    await receives(fox);
    await hangUp(fox);
    assert.deepEqual(await fox.violations(), []);
  });
  await step("the dial pad disappears when the softphone is turned off", async () => {
    muster("settings", "set", "softphone.enabled", "false");
    await ann.wait(() => !document.querySelector("[data-do=dial-pad]") || (!document.querySelector("#sheet[open]") && document.querySelector("[data-do=dial-pad]").click()));
    await ann.page.waitForSelector("#sheet:not([open])");
  });
}

try {
  await run();
} catch (e) {
  problems.push(e.stack, ...await Promise.all(devices.map((d) => d.describe())));
}
await Promise.all([...browsers.map((b) => b.close()), stopAll()]);
for (const p of new Set(problems)) console.log("FAIL " + p);
for (const name of Object.keys(settings)) muster("settings", "reset", name);
if (problems.length) console.log(`The logs of Kamailio and baresip are in ${dir}`); else rmSync(dir, { recursive: true });
process.exit(problems.length ? 1 : 0);
