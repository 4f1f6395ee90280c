// The softphone: Chromium calls baresip through Kamailio, and is called back. `make suite NAME=softphone`.

import assert from "node:assert/strict";
import { mkdtempSync, rmSync } from "node:fs";
import { tmpdir } from "node:os";
import { dirname } from "node:path";
import { setTimeout as sleep } from "node:timers/promises";

import { FAKE_DEVICES, callDevice, statistics } from "./chat-calls-devices.mjs";
import { createUser, eventually } from "./chat-devices.mjs";
import { browse, cluster, demo, muster } from "./desk.mjs";
import { assertTone, phoneURI, startPBX, startPhone, startScenario, stopAll, writeTone } from "./softphone-pbx.mjs";

const MICROPHONE = 400; // Hz
const MEDIA_PORTS = 40; // per node
const dir = mkdtempSync(`${tmpdir()}/softphone.`), { nodes } = cluster(), problems = [], devices = [], phones = [];
const complain = (text) => problems.push(text);
const pbxPort = Number(nodes[0].addresses.sip.split(":")[1]) + 500, firstMediaPort = pbxPort + 100;
const PHONES = [
  { number: "2001", name: "Pat", port: pbxPort + 10, codecs: "PCMU", hertz: 600 },
  { number: "2002", name: "Tess", port: pbxPort + 14, codecs: "G722/16000/1,PCMU", hertz: 900 },
  { number: "2003", name: "Sam", port: pbxPort + 18, codecs: "PCMA", hertz: 1200, options: ";mediaenc=srtp-mand" },
  { number: "2004", name: "Eve", port: pbxPort + 22, codecs: "PCMU,PCMA", hertz: 1500 },
];
const ANNOUNCER = { number: "2005", port: pbxPort + 30 };
const LINES = { Ann: "1001", Ben: "1002", Cleo: "1003" };
/** @type {(line: string, node: number | "tls") => string} The number that the PBX routes to a line through one node. */
const via = (line, node) => `${node === "tls" ? 7 : 8 + String(node)}${line}`;
const changed = new Set();
let browser, pbx, killed = -1;

/** @type {(name: string, fn: () => Promise<void>) => Promise<void>} */
const step = async (name, fn) => {
  const start = Date.now();
  await fn();
  console.log(`ok   softphone: ${name} (${((Date.now() - start) / 1000).toFixed(1)} s)`);
};
/** @type {(name: string, ...value: string[]) => void} */
const set = (name, ...value) => {
  muster("settings", "set", name, ...value);
  changed.add(name);
};

async function setUp() {
  const routes = Object.fromEntries([...PHONES, ANNOUNCER].map((phone) => [phone.number, phoneURI(phone)])), home = dirname(nodes[0].data);
  for (const line of Object.values(LINES)) {
    nodes.forEach((node, i) => { routes[via(line, i)] = `sip:${line}@${node.addresses.sip};transport=tcp`; });
    routes[via(line, "tls")] = `sip:${line}@${nodes[0].addresses.sip_tls};transport=tls`;
  }
  pbx = await startPBX({ dir, port: pbxPort, cert: `${home}/cert.pem`, key: `${home}/key.pem`, routes });
  phones.push(...await Promise.all(PHONES.map((phone) => startPhone(dir, pbxPort, phone))));
  set("sip.trunks", "127.0.0.1");
  set("sip.authorities", "--file", process.env.NODE_EXTRA_CA_CERTS);
  set("softphone.trunks", `127.0.0.1:${pbxPort}`);
  set("softphone.allowed_numbers", "2XXX");
  nodes.forEach(({ name }, i) => muster("settings", "set", "softphone.media_ports", `${firstMediaPort + i * MEDIA_PORTS}-${firstMediaPort + (i + 1) * MEDIA_PORTS - 1}`, "--node", name));
  set("softphone.call_waiting", "true");
  set("softphone.enabled", "true");
  writeTone(`${dir}/microphone.wav`, MICROPHONE);
  ({ browser } = await browse(complain, [...FAKE_DEVICES, `--use-file-for-fake-audio-capture=${dir}/microphone.wav`, "--autoplay-policy=no-user-gesture-required"]));
}

/** Runs in the page. It returns a third of a second of what the call panel plays. */
async function listen() {
  const player = document.querySelector("audio:not([hidden])");
  if (!player?.srcObject || player.paused || player.muted) throw new Error("the page plays nothing");
  const context = new AudioContext(), analyser = new AnalyserNode(context, { fftSize: 16384 }), samples = new Float32Array(analyser.fftSize);
  context.createMediaStreamSource(player.srcObject).connect(analyser);
  while (context.currentTime < 0.6) await new Promise((resolve) => { setTimeout(resolve, 50); });
  analyser.getFloatTimeDomainData(samples);
  await context.close();
  return { samples: [...samples], rate: context.sampleRate };
}

/** Runs in the page. It returns the codecs of the call, and the bridge's port. */
async function route() {
  const report = await window.probe.pc.getStats(), find = (type) => [...report.values()].find((s) => s.type === type);
  const codecs = ["outbound-rtp", "inbound-rtp"].map((type) => report.get(find(type).codecId).mimeType.replace("audio/", ""));
  return { codecs, port: report.get(report.get(find("transport").selectedCandidatePairId).remoteCandidateId).port };
}

/** Runs in the page. Its next connection is then the controlled agent of an incoming call, as in other Jingle clients. */
function hideICELite() {
  const { prototype } = RTCPeerConnection, next = window.probe.connections.length, { setRemoteDescription } = prototype;
  prototype.setRemoteDescription = function ({ type, sdp }) {
    return setRemoteDescription.call(this, { type, sdp: this === window.probe.connections[next] ? sdp.replace("a=ice-lite\r\n", "") : sdp });
  };
}

/** @type {(name: keyof LINES, node: number) => Promise<object>} */
async function logIn(name, node) {
  const user = createUser(name);
  muster("phone", "line", user.jid, LINES[name]);
  const d = await callDevice(browser, user, { node: node % nodes.length, complain });
  devices.push(d);
  /** @type {(selector: string, number: string) => Promise<void>} */
  const enter = async (selector, number) => {
    await (await d.page.waitForSelector(selector)).type(number);
    await d.page.keyboard.press("Enter");
  };
  return {
    ...d, user, enter, line: LINES[name],
    /** @param {string} number */
    async dial(number) {
      await d.click("[data-do=dial-pad]");
      await enter("#dial-number", number);
    },
    /** @param {string} text */
    status: (text) => d.shows(text, ".call [role=status]"),
    /** @param {string} text Waits until the call has ended with this explanation. */
    async fails(text) {
      await d.shows(text, ".call[data-state=ended]");
      await d.idle();
      await d.press("dismiss");
    },
    /** @param {string} codec */
    uses: (codec) => eventually(async () => assert.deepEqual((await d.page.evaluate(route)).codecs, [codec, codec])),
    /** @param {number} hertz */
    hears: (hertz) => eventually(async () => {
      const { samples, rate } = await d.page.evaluate(listen);
      assertTone(name, samples, rate, hertz);
    }),
  };
}

/** @type {(d: object, phone: object, codec: string) => Promise<void>} Checks the tone and the codec in each direction. */
async function talking(d, phone, codec) {
  await d.state("connected");
  await d.uses(codec);
  await Promise.all([d.hears(phone.hertz), phone.hears(MICROPHONE)]);
}

/** @type {(d: object, phone: object) => Promise<void>} baresip stops recording at a hold, so it echoes the browser's tone. */
async function resumed(d, phone) {
  phone.send("ausrc", "aubridge,speaker");
  await d.hears(MICROPHONE);
  phone.send("ausrc", `ausine,${phone.hertz}`);
  await d.hears(phone.hertz);
}

/** @type {(d: object, phone: object, codec: string) => Promise<void>} */
async function call(d, phone, codec) {
  await d.dial(phone.number);
  await phone.event("CALL_INCOMING");
  phone.send("accept");
  await talking(d, phone, codec);
}

/** @type {(phone: object, d: object, codec: string, node: number | "tls") => Promise<void>} */
async function callBack(phone, d, codec, node) {
  phone.send("dial", via(d.line, node));
  await d.state("ringing");
  await d.shows(phone.name, ".call-who");
  await d.press("answer");
  await talking(d, phone, codec);
}

/** @type {(d: object, phone: object, by: object) => Promise<void>} */
async function hangUp(d, phone, by) {
  if (by === phone) phone.send("hangup"); else await d.press("end");
  await Promise.all([d.idle(), phone.event("CALL_CLOSED")]);
}

/** @type {(d: object, phone: object) => Promise<void>} */
async function pressKeys(d, phone) {
  await d.press("keypad");
  for (const key of "55#") await d.click(`.call [data-key="${key}"]`);
  for (const key of "55#") assert.equal((await phone.event("CALL_DTMF_START")).param, key);
}

/** @type {(transferee: object, target: object, callID: string) => void} Checks that the latest REFER names a call that the target has answered (RFC 3891). */
function assertReplaces(transferee, target, callID) {
  const ack = target.log().match(/^ACK sip:[^]*?\r\n\r\n/gm).find((text) => text.includes(`Call-ID: ${callID}`));
  const [to, from] = ["To", "From"].map((name) => new RegExp(`^${name}:.*;tag=(\\w+)`, "m").exec(ack)[1]);
  const replaces = transferee.log().match(/(?<=^Refer-To: .*\?Replaces=)[^>]*/gm)?.at(-1);
  assert.equal(replaces, encodeURIComponent(`${callID};to-tag=${to};from-tag=${from}`));
}

async function run() {
  await setUp();
  const [pat, tess, sam, eve] = phones, ann = await logIn("Ann", 1);

  await step("an outgoing call rings, shows the caller, and carries a tone in each direction", async () => {
    await ann.dial(pat.number);
    const { peeruri, peerdisplayname } = await pat.event("CALL_INCOMING");
    assert.deepEqual([peerdisplayname, peeruri.split("@")[0]], ["Ann", `sip:${ann.line}`]);
    await ann.status("Ringing");
    pat.send("accept");
    await talking(ann, pat, "PCMU");
  });
  await step("DTMF", () => pressKeys(ann, pat));
  await step("hold and resume, by either party", async () => {
    await eventually(async () => assert(pat.bitRate() > 0));
    await ann.press("hold");
    await ann.status("On hold");
    assert.match(pat.log(), /a=sendonly/);
    await eventually(async () => {
      const { packets } = await statistics(ann.page);
      await sleep(1000);
      assert.deepEqual([pat.bitRate(), (await statistics(ann.page)).packets], [0, packets], "audio passes during a hold");
    });
    await ann.press("hold");
    await ann.status("In a call");
    await resumed(ann, pat);
    pat.send("hold");
    await ann.status("has put you on hold");
    pat.send("resume");
    await ann.status("In a call");
    await resumed(ann, pat);
  });
  await step("a transfer to a forbidden number is refused; another connects the two phones", async () => {
    await ann.press("transfer");
    await ann.enter("#transfer-number", "3000");
    await ann.shows("not allowed", "#sheet");
    await ann.page.$eval("#transfer-number", (input) => { input.value = ""; });
    await ann.enter("#transfer-number", tess.number);
    await tess.event("CALL_INCOMING");
    tess.send("accept");
    await ann.fails("transferred");
    await pat.event("CALL_CLOSED");
    await Promise.all([pat.hears(tess.hertz), tess.hears(pat.hertz)]);
    tess.send("hangup");
    await Promise.all([pat, tess].map((phone) => phone.event("CALL_CLOSED")));
  });
  await step("a second call is answered and swapped, and the party on hold receives nothing", async () => {
    await call(ann, pat, "PCMU");
    await eventually(async () => assert(pat.bitRate() > 0));
    tess.send("dial", via(ann.line, 0));
    await ann.shows("Tess", ".call-second[data-phase=ringing]");
    await talking(ann, pat, "PCMU");

    await ann.press("answer");
    await talking(ann, tess, "G722");
    await eventually(async () => assert.deepEqual([pat.bitRate(), tess.bitRate() > 0], [0, true]));
    eve.send("dial", via(ann.line, 0));
    assert.match((await eve.event("CALL_CLOSED")).param, /486/);

    await ann.press("swap");
    await ann.hears(pat.hertz);
    await resumed(ann, pat);
    await eventually(async () => assert.equal(tess.bitRate(), 0));

    await ann.press("end");
    await pat.event("CALL_CLOSED");
    await ann.status("On hold");
    await ann.press("hold");
    await ann.hears(tess.hertz);
    await resumed(ann, tess);
    await hangUp(ann, tess, tess);
  });
  await step("a call with another user is held for a telephone call, and resumed", async () => {
    const cleo = await logIn("Cleo", 0);
    await cleo.call(ann.user);
    await ann.press("answer");
    await ann.state("connected");
    await cleo.hears(MICROPHONE);

    pat.send("dial", via(ann.line, 0));
    await ann.press("answer");
    await talking(ann, pat, "PCMU");
    await cleo.status("has put you on hold");
    await eventually(async () => assert((await cleo.page.evaluate(listen)).samples.every((sample) => Math.abs(sample) < 0.01)));

    await ann.press("swap");
    await Promise.all([ann, cleo].map((d) => d.hears(MICROPHONE)));
    await cleo.press("end");
    await hangUp(ann, pat, pat);
  });
  await step("an attended transfer connects the caller with the consulted phone", async () => {
    await callBack(pat, ann, "PCMU", 0);
    await ann.press("transfer");
    await (await ann.page.waitForSelector("#transfer-number")).type(tess.number);
    await ann.click("[data-do=consult]");
    const consultation = await tess.event("CALL_INCOMING");
    tess.send("accept");
    await talking(ann, tess, "G722");

    await ann.press("complete");
    await tess.event("CALL_INCOMING");
    assertReplaces(pat, tess, consultation.id);
    // baresip 1.0 ignores Replaces, so it is told to end the replaced call and take the new one.
    tess.send("line", "1");
    tess.send("hangup");
    assert.equal((await tess.event("CALL_CLOSED")).id, consultation.id);
    tess.send("accept");

    await ann.fails("transferred");
    await pat.event("CALL_CLOSED");
    await Promise.all([pat.hears(tess.hertz), tess.hears(pat.hertz)]);
    tess.send("hangup");
    await Promise.all([pat, tess].map((phone) => phone.event("CALL_CLOSED")));
  });
  await step("busy, an unknown number, a refused number and an emergency number", async () => {
    await ann.dial(pat.number);
    await pat.event("CALL_INCOMING");
    pat.send("hangup"); // 486 Busy Here
    await Promise.all([ann.fails("Busy"), pat.event("CALL_CLOSED")]);
    await ann.dial("2999");
    await ann.fails("invalid or unknown");
    await ann.dial("3000");
    await ann.fails("not allowed");
    await ann.dial("911");
    await ann.fails("Use a phone");
    assert.deepEqual(["2999", "3000", "911"].map((number) => pbx.log().includes(`request INVITE ${number} `)), [true, false, false]);
  });
  await step("the caller gives up, on either side", async () => {
    await ann.dial(pat.number);
    await pat.event("CALL_INCOMING");
    await ann.status("Ringing");
    await hangUp(ann, pat, ann);
    pat.send("dial", via(ann.line, 0));
    await ann.state("ringing");
    await hangUp(ann, pat, pat);
  });
  await step("an incoming call in G.722 has the caller's name, both tones and DTMF", async () => {
    await callBack(tess, ann, "G722", nodes.length - 1);
    await pressKeys(ann, tess);
    await hangUp(ann, tess, ann);
  });
  await step("early media passes in both directions", async () => {
    const finished = startScenario(dir, "early-media", ANNOUNCER.port);
    await ann.dial(ANNOUNCER.number);
    await ann.hears(MICROPHONE);
    await ann.state("calling");
    await ann.press("end");
    await Promise.all([ann.idle(), finished()]);
  });
  await step("an incoming call without SDP", async () => {
    const finished = startScenario(dir, "delayed-offer", ANNOUNCER.port, "-s", via(ann.line, 0), `127.0.0.1:${pbxPort}`);
    await ann.press("answer");
    await ann.uses("PCMA");
    await ann.hears(MICROPHONE);
    await ann.press("end");
    await Promise.all([ann.idle(), finished()]);
  });
  await step("a re-INVITE changes the codec of an outgoing and of an incoming call", async () => {
    await call(ann, eve, "PCMU");
    eve.send("reinvite");
    await talking(ann, eve, "PCMA");
    await hangUp(ann, eve, eve);
    await callBack(eve, ann, "PCMU", 0);
    eve.send("reinvite");
    await talking(ann, eve, "PCMA");
    await hangUp(ann, eve, ann);
  });
  await step("a client that can only use the TURN relay", async () => {
    await ann.inject({ relay: true });
    await call(ann, pat, "PCMU");
    assert((await statistics(ann.page)).relay);
    await hangUp(ann, pat, ann);
    await ann.inject({ relay: false });
  });
  await step("a client that does not know that the bridge is ICE lite", async () => {
    await ann.page.evaluate(hideICELite);
    await callBack(pat, ann, "PCMU", 0);
    assert.doesNotMatch(await ann.page.evaluate(() => window.probe.pc.remoteDescription.sdp), /ice-lite/);
    await hangUp(ann, pat, ann);
  });
  await step("SRTP on a TLS trunk, in both directions", async () => {
    set("softphone.trunks", `127.0.0.1:${pbxPort + 1}`);
    set("sip.gateway_tls", "true");
    await eventually(async () => assert.match(muster("--data", nodes[1 % nodes.length].data, "settings", "get", "sip.gateway_tls"), /true/));
    await call(ann, sam, "PCMA");
    assert(pbx.log().includes(`request INVITE ${sam.number} tls`));
    await hangUp(ann, sam, ann);
    await callBack(sam, ann, "PCMA", "tls");
    await hangUp(ann, sam, sam);
    assert.equal(sam.log().match(/SRTP is Enabled/g)?.length, 2);
    set("sip.gateway_tls", "false");
    set("softphone.trunks", `127.0.0.1:${pbxPort}`);
    for (const violation of await ann.violations()) complain(violation);
  });
  await step("kill -9 of a node ends its outgoing and incoming calls, on both sides", async () => {
    assert(nodes.length >= 3, "this step needs three nodes");
    await call(ann, pat, "PCMU");
    const victim = Math.floor(((await ann.page.evaluate(route)).port - firstMediaPort) / MEDIA_PORTS);
    const ben = await logIn("Ben", victim === 1 ? 2 : victim); // one user loses the connection too, the other only the call
    await callBack(tess, ben, "G722", victim);
    process.kill(cluster().nodes[killed = victim].pid, "SIGKILL");
    await Promise.all([ann.fails("server"), ben.fails("server"), pat.event("CALL_CLOSED"), tess.event("CALL_CLOSED")]);
    await call(ann, pat, "PCMU");
    await hangUp(ann, pat, pat);
  });
}

try {
  await run();
} catch (e) {
  problems.push(e.stack, ...await Promise.all(devices.map((d) => d.describe())));
  for (const { page } of devices) problems.push(await statistics(page).then(JSON.stringify, String));
}
await browser?.close();
await stopAll();
for (const p of new Set(problems)) console.log("FAIL " + p);
if (killed >= 0) demo("node", String(killed + 1));
for (const name of changed) await eventually(async () => muster("settings", "reset", name));
if (problems.length) console.log(`The logs of Kamailio and baresip are in ${dir}`); else rmSync(dir, { recursive: true });
process.exit(problems.length ? 1 : 0);
