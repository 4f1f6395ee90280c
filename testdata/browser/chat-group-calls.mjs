// Group calls of Chromium and Firefox on three nodes: direct, through the built-in TURN server, and through kill -9.
// STEPS=REGEXP selects the scenarios. SHOTS=DIR also saves screenshots.

import assert from "node:assert/strict";
import { setTimeout as sleep } from "node:timers/promises";

import { CAMERA, FAKE_DEVICES, FIREFOX_FAKE_DEVICES, SCREEN, callDevice, instrument, screenshots } from "./chat-calls-devices.mjs";
import { MUC, colleague, createUser, eventually, tag } from "./chat-devices.mjs";
import { browse, cluster, demo, firefox, inspectPage, muster, xml } from "./desk.mjs";
import { assertTone } from "./softphone-pbx.mjs";

const problems = [], devices = [];
const complain = (text) => /connection to (the server at )?wss:/.test(text) || problems.push(text); // Firefox reports a killed node as an error
const { browser: chromium } = await browse(complain, [...FAKE_DEVICES, "--autoplay-policy=no-user-gesture-required"]);
let mozilla;

/** @type {(all: object[], fn: (d: object) => Promise<unknown>) => Promise<unknown[]>} */
const each = (all, fn) => Promise.all(all.map(fn));

/** @type {(position: number) => number} In Hz. */
const toneOf = (position) => 400 + 250 * (position % 8);

/** Runs in the page, whose microphone then is a tone. Firefox's fake one is a tone already. */
function hum(hertz) {
  const { mediaDevices } = navigator, capture = mediaDevices?.getUserMedia;
  if (!capture) return;
  window.probe.relay = !!sessionStorage.relay;
  window.probe.direct = !sessionStorage.relay;
  if (navigator.userAgent.includes("Firefox")) return;

  mediaDevices.getUserMedia = async (wanted) => {
    const stream = await capture(wanted); // browsers list their addresses only with this permission
    if (!wanted.audio) return stream;

    const context = new AudioContext(), tone = new OscillatorNode(context, { frequency: hertz }), output = context.createMediaStreamDestination();
    tone.connect(new GainNode(context, { gain: 0.3 })).connect(output);
    tone.start();
    window.probe.voice = context;
    stream.getTracks()[0].stop();
    const [track] = output.stream.getTracks(), stop = track.stop.bind(track);
    track.stop = () => { stop(); context.close(); };
    window.probe.tracks.push(track);
    return output.stream;
  };
}

/** Runs in the page, whose camera then shows noise, so that the encoder uses all the bandwidth that it may. */
function filmNoise() {
  const { mediaDevices } = navigator, capture = mediaDevices.getUserMedia;
  mediaDevices.getUserMedia = async (wanted) => {
    if (!wanted.video) return capture(wanted);

    const canvas = Object.assign(document.createElement("canvas"), { width: 320, height: 180 }), image = new ImageData(160, 90), stream = canvas.captureStream();
    const timer = setInterval(() => {
      if (!stream.active) clearInterval(timer);
      canvas.getContext("2d").putImageData(new ImageData(crypto.getRandomValues(image.data), 160), 0, 0);
    }, 66);
    return stream;
  };
}

/** Runs in the page. It returns the samples of 0.3 seconds of what a participant's tile plays, as JSON. */
async function listen(name) {
  const player = document.querySelector(`.call-tile[data-name="${name}"] audio`);
  if (!player?.srcObject || player.paused || player.muted) throw new Error(`the page plays nothing of ${name}`);
  const recorder = new MediaRecorder(player.srcObject); // without a sound card, Firefox runs no AudioContext
  const recorded = new Promise((resolve) => { recorder.ondataavailable = ({ data }) => resolve(data.arrayBuffer()); });
  recorder.start();
  setTimeout(() => recorder.stop(), 700);
  const sound = await new OfflineAudioContext(1, 1, 16_000).decodeAudioData(await recorded);
  return JSON.stringify([...sound.getChannelData(0).slice(-4800)]);
}

/** Runs in the page. It describes the open connections. */
const links = () => Promise.all(window.probe.connections.filter((pc) => pc.signalingState !== "closed").map(async (pc) => {
  const report = await pc.getStats(), all = [...report.values()], audio = all.find((s) => s.type === "inbound-rtp" && s.kind === "audio");
  const pair = report.get(all.find((s) => s.type === "transport")?.selectedCandidatePairId) ?? all.find((s) => s.selected);
  const local = report.get(pair?.localCandidateId), video = pc.getSenders().find(({ track }) => track?.kind === "video");
  return {
    energy: audio?.totalAudioEnergy ?? 0, relayed: !!local?.relayProtocol || local?.candidateType === "relay", relay: local?.url,
    bytes: pair?.bytesSent, packets: pair?.packetsSent, limit: video?.getParameters().encodings[0].maxBitrate,
  };
}));

/** @type {(name: string, browser?: object, node?: number, user?: object) => Promise<object>} */
async function logIn(name, browser = chromium, node = devices.length, user = createUser(name)) {
  const hertz = toneOf(devices.length), prepare = `(${instrument})(); (${hum})(${hertz})`;
  const d = await callDevice(browser, user, { node: node % cluster().nodes.length, complain, prepare });
  d.page.on("dialog", (dialog) => dialog.accept().catch(() => {}));
  devices.push(d);
  return Object.assign(d, {
    name, hertz,
    group: (action) => d.click(`[data-do=group-${action}]`),
    tile: (other, selector = "", wanted = true) => d.wait((s, w) => !!document.querySelector(s) === w, `.call-tile[data-name="${other.name}"]${selector}`, wanted),
    joined: () => d.page.waitForSelector(".group-call[data-state=joined]"),
    released: () => d.wait(() => window.probe.tracks.every((t) => t.readyState === "ended") && window.probe.connections.every((c) => c.signalingState === "closed")),
    async pick(...others) {
      for (const other of others) {
        await d.page.waitForSelector("#seek");
        await d.page.focus("#seek");
        await d.page.keyboard.sendCharacter(other.user.jid);
        await d.click(`[data-do=pick][data-jid="${other.user.jid}"]`);
      }
      await d.click("[data-do=picked]");
    },
  });
}

/** @type {(d: object, text: string) => Promise<boolean>} */
const sent = (d, text) => d.page.evaluate((t) => window.probe.sent.some((stanza) => stanza.includes(t)), text);

/** Checks that each hears the tone of each other one, and has no further connection. */
async function allHear(all, relayed = false) {
  for (const d of all) {
    for (const other of all.filter((o) => o !== d)) {
      await d.tile(other, ".connected");
      await eventually(async () => {
        const samples = JSON.parse(await d.page.evaluate(listen, other.name));
        assertTone(`${d.name}, from ${other.name},`, samples, 16_000, other.hertz);
      });
    }
    await eventually(async () => assert.deepEqual((await d.page.evaluate(links)).map((link) => link.relayed), all.slice(1).map(() => relayed), d.name));
  }
}

/** Prints what a participant sends, with IP and UDP headers. */
async function measure(d, what) {
  const total = async () => (await d.page.evaluate(links)).reduce((sum, { bytes, packets }) => sum + bytes + 28 * packets, 0);
  const before = await total(), start = Date.now();
  await sleep(5000);
  console.log(`     ${what}: ${Math.round(8 * (await total() - before) / (Date.now() - start))} kbit/s`);
}

/** @type {(name: string, fn: () => Promise<void>) => Promise<void>} */
async function step(name, fn) {
  const start = Date.now();
  await fn();
  console.log(`ok   group calls: ${name} (${((Date.now() - start) / 1000).toFixed(1)} s)`);
}

/** One leaves, one reloads, and the node of the first, or of its relay, is killed. */
async function survives(all, relayed) {
  const [first, leaving, reloading, last] = all, staying = [first, reloading, last];
  await step("one leaves", async () => {
    await leaving.group("leave");
    await leaving.released();
    await allHear(staying, relayed);
    await leaving.group("join");
    await allHear(all, relayed);
  });
  await step("one reloads", async () => {
    await reloading.page.evaluate(() => { setTimeout(() => location.reload()); });
    await reloading.wait(() => !window.probe.connections.length && document.querySelector("[data-do=group-join]")).catch(() => {});
    await reloading.group("join");
    await allHear(all, relayed);
  });
  await step("a node is killed", async () => {
    const { nodes } = cluster(), [{ relay }] = await first.page.evaluate(links);
    const victim = relayed ? nodes.findIndex((n) => relay.includes(`:${n.addresses.turn.split(":").pop()}?`)) : 0;
    process.kill(nodes[victim].pid, "SIGKILL");
    try {
      await sleep(10_000);
      await allHear(all, relayed);
      await first.group("mute");
      await each(all.slice(1), (d) => d.tile(first, " .call-muted"));
      await first.group("mute");
    } finally {
      demo("node", String(victim + 1));
    }
  });
}

async function fourInTwoBrowsers() {
  mozilla = await firefox({ ...FIREFOX_FAKE_DEVICES, "media.navigator.audio.fake_frequency": toneOf(1) });
  const all = [await logIn("Ann"), await logIn("Finn", mozilla), await logIn("Ben"), await logIn("Fay")], [ann, finn, ben, fay] = all;

  await step("Add person turns a call into a group call, which rings the others", async () => {
    await ann.call(ben.user);
    await ben.press("answer");
    await each([ann, ben], (d) => d.state("connected"));
    await ann.press("add");
    await ann.pick(finn, fay);
    await each([finn, fay], (d) => d.shows("Ann invites you to a group call", ".group-call"));
    await allHear([ann, ben]);
    for (const d of [finn, fay]) assert.equal(await d.page.evaluate(() => window.probe.connections.length + window.probe.tracks.length), 0);

    await finn.group("answer");
    await fay.group("decline");
    const room = decodeURIComponent(await ann.page.evaluate(() => location.hash.slice(1)));
    await each(all, (d) => d.open(room));
    await fay.shows("In the call:", ".call-band");
    await fay.group("join");
    await allHear(all);
    for (const { name } of [ben, finn, fay]) await ann.shows(`${name} joined the call.`);
    await ann.shows("On the phone", ".me");
  });
  await step("speaking, mute, cameras and a screen", async () => {
    await each([ann, finn], (d) => d.tile(ben, ".speaking"));
    await ben.group("mute");
    await each([ann, finn], (d) => d.tile(ben, ":not(.speaking) .call-muted"));
    await screenshots(ann, "group-voice");

    const sees = (d, other, width) => d.wait((n, w) => document.querySelector(`.call-tile[data-name="${n}"] video:not([hidden])`)?.videoWidth === w, other.name, width);
    await each([ben, finn], (d) => d.group("camera"));
    await Promise.all([sees(ann, ben, CAMERA), sees(ann, finn, CAMERA), sees(finn, ben, CAMERA)]);
    assert.deepEqual((await ben.page.evaluate(links)).map(({ limit }) => limit), [400_000, 400_000, 400_000]);
    await screenshots(ann, "group-video");
    await inspectPage(ann.page, "a group call", problems);

    await ben.group("screen");
    await each([ann, finn], (d) => sees(d, ben, SCREEN));
    await ann.tile(ben, ".presenting");
    await screenshots(ann, "group-screen");
    for (const action of ["screen", "camera", "mute"]) await ben.group(action);
    await finn.group("camera");
  });
  await survives(all, false);

  await step("four through the TURN server", async () => {
    await each(all, (d) => d.group("leave"));
    await each(all, (d) => d.released());
    await each(all, (d) => d.page.evaluate(() => { sessionStorage.relay = window.probe.relay = true; window.probe.direct = false; }));
    await ann.group("voice");
    await each(all.slice(1), (d) => d.group("answer"));
    await allHear(all, true);
  });
  await survives(all, true);

  await step("a disabled user is dropped, and all stanzas follow the XEPs", async () => {
    for (const d of [ann, finn]) assert.deepEqual(await d.violations(), []);
    await eventually(async () => muster("user", "disable", fay.user.jid));
    await ann.tile(fay, "", false);
    await fay.released();
    await allHear([ann, finn, ben], true);
  });
}

/** @type {(name: string, all: object[]) => Promise<{room: string, owner: object}>} */
async function roomOf(name, all) {
  const owner = await colleague(createUser(`${name}owner`)), room = await owner.createRoom(name);
  await each(all, (d) => d.join(room));
  return { room, owner };
}

async function eightInARoom() {
  const all = [];
  for (const name of ["Ada", "Bo", "Cy", "Di", "Ed", "Flo", "Gus", "Hal", "Ivy"]) all.push(await logIn(name));
  const eight = all.slice(0, 8), [first] = all, ninth = all[8];
  muster("settings", "set", "calls.meeting_url", "https://meet.example.com/{id}");
  await roomOf("Standup", all);

  const speak = (d, on) => d.page.evaluate((running) => (running ? window.probe.voice.resume() : window.probe.voice.suspend()), on);
  async function measureFirst(count) {
    await speak(first, true);
    await measure(first, `${count} participants, audio`);
    await first.group("camera");
    await sleep(8000); // for the bandwidth estimate
    await measure(first, `${count} participants, audio and camera`);
    await first.group("camera");
    await speak(first, false);
  }

  await step("eight join a room's call with audio", async () => {
    await first.group("voice");
    await ninth.shows("In the call: Ada", ".call-band");
    assert.equal(await ninth.page.$(".group-call"), null, "a room does not ring");
    await first.page.evaluate(filmNoise);
    await speak(first, false); // one at a time, because one machine cannot run 56 streams
    for (const [n, d] of eight.entries().drop(1)) {
      await d.group("join");
      await d.joined();
      await speak(d, false);
      await d.page.waitForFunction((count) => document.querySelectorAll(".call-tile.connected").length === count, { polling: 500 }, n);
      if ([2, 4, 8].includes(n + 1)) await measureFirst(n + 1);
    }
    for (const d of eight) {
      await speak(d, true);
      for (const other of eight.filter((o) => o !== d)) await other.tile(d, ".connected.speaking");
      await speak(d, false);
    }
    for (const d of eight) assert.equal((await d.page.evaluate(links)).filter(({ energy }) => energy > 0).length, 7, d.name);
    await screenshots(first, "group-eight");
  });
  await step("the ninth is told of the limit, and offered a meeting", async () => {
    await ninth.group("join");
    await ninth.shows("The call is full", ".group-call");
    await each(eight, (d) => d.group("leave"));
    await ninth.page.evaluate(() => { const { now } = Date; Date.now = () => now() + 300_001; }); // the page asks for the commands again
    await ninth.open("");
    await ninth.page.waitForSelector("[data-do=group-meeting]");
    await screenshots(ninth, "group-full");
    await ninth.group("meeting");
    await first.shows("Join my meeting: https://meet.example.com/");
  });
  muster("settings", "reset", "calls.meeting_url");
}

async function accessInARoom() {
  const all = [await logIn("Kim"), await logIn("Lou"), await logIn("Max")], [kim, lou, max] = all;
  const { room, owner } = await roomOf("Clinic", all), admin = (name, content) => owner.client.iqCaller.set(xml("query", MUC + name, content), room);

  await step("an anonymous room's call names no JID", async () => {
    await admin("#owner", xml("x", { xmlns: "jabber:x:data", type: "submit" }, xml("field", { var: "muc#roomconfig_whois" }, xml("value", {}, "moderators"))));
    await sleep(2000);
    await kim.group("voice");
    await each([lou, max], (d) => d.group("join"));
    await allHear(all);
    const signaling = (await each(all, (d) => d.page.evaluate(() => window.probe.jingle))).join();
    for (const { user } of all) assert(!signaling.includes(user.jid), user.jid);
  });
  await step("a second device takes the call over", async () => {
    const tablet = await logIn("Max", chromium, 0, max.user);
    await tablet.open(room);
    await tablet.group("join");
    await max.shows("The call continues on another device.", ".group-call");
    await max.released();
    assert.equal(await sent(max, "<left "), false, "the record must not say that the user has left");
    await allHear([kim, lou, tablet]);
    await admin("#admin", xml("item", { nick: "Max", role: "none" }));
    await tablet.shows("You were removed from this room.", ".group-call");
    await tablet.released();
    await allHear([kim, lou]);
  });
  await step("a wall puts the later one out, with the reason", async () => {
    muster("wall", "add-members", `east-${tag}`, kim.user.jid);
    muster("wall", "add-members", `west-${tag}`, lou.user.jid);
    muster("wall", "set", `calls-${tag}`, "--side-a", `group:east-${tag}`, "--side-b", `group:west-${tag}`);
    const out = await Promise.any([kim, lou].map((d) => d.shows("ethical wall", ".group-call").then(() => d)));
    await each([kim, lou], (d) => d.wait(() => window.probe.connections.every((c) => c.signalingState === "closed")));
    await out.released();
  });
}

/** Runs in the page, whose receivers then report 100 more lost packets each time, while probe.lossy is set. */
function losePackets() {
  const { getStats } = RTCRtpReceiver.prototype;
  let packetsLost = 0;
  RTCRtpReceiver.prototype.getStats = async function () {
    if (window.probe.lossy) packetsLost += 100;
    return new Map([...await getStats.call(this)].map(([id, entry]) => [id, { ...entry, packetsLost }]));
  };
}

async function troubleInARoom() {
  const all = [await logIn("Nia"), await logIn("Oz")], [nia, oz] = all;
  const { room } = await roomOf("Ward", all);

  await step("leaving while the call starts releases the devices", async () => {
    await nia.inject({ hold: "<preparing" });
    await nia.group("video");
    await nia.wait(() => window.probe.held.length);
    await nia.group("leave");
    await nia.released();
    await nia.page.evaluate(() => { window.probe.hold = ""; });
    await nia.page.evaluate(() => { setTimeout(() => location.reload()); }); // the held stanza is missing from the stream's count
    await nia.wait(() => !window.probe.held.length && document.querySelector("[data-do=group-voice]")).catch(() => {});
  });
  await step("a late user without a microphone listens, and sees the screen", async () => {
    await nia.group("voice");
    await nia.group("screen");
    await oz.inject({ deviceError: "NotFoundError" });
    await oz.group("join");
    await oz.shows("No microphone was found", ".group-call");
    await oz.tile(nia, ".speaking.presenting");
    await nia.tile(oz, " .call-muted");
    await screenshots(oz, "group-listener");

    await oz.inject({ deviceError: "" });
    await oz.group("mute");
    await allHear(all);
    await nia.group("screen");
  });
  await step("packet loss shows as a poor connection", async () => {
    await oz.page.evaluate(losePackets);
    await oz.inject({ lossy: true });
    await oz.shows("Poor connection", '.call-tile[data-name="Nia"]');
    await screenshots(oz, "group-poor");
    await oz.inject({ lossy: false });
    await oz.tile(nia, " small", false);
  });
  await step("the record has the departure of the last one too", async () => {
    await oz.group("leave");
    await nia.tile(oz, "", false);
    await nia.group("leave");
    for (const d of all) await eventually(async () => assert(await sent(d, "<left ")));
  });
  await step("a call alerts no reader of announcements", async () => {
    muster("room", "configure", room, "--announcements", "true");
    muster("room", "add-poster", room, nia.user.jid);
    await oz.page.waitForSelector(".barred");
    await nia.page.evaluate(() => { window.probe.sent.length = 0; });
    await nia.group("voice");
    await nia.joined();
    await oz.shows("In the call: Nia", ".call-band");
    assert.equal(await oz.page.$("[data-do=group-join]"), null);
    assert.equal(await sent(nia, "<body>"), false);
    await nia.group("leave");
  });
  await step("a call in the conversation with a duty rings the holder", async () => {
    const duty = `desk-${tag}@${cluster().domain}`;
    muster("usergroup", "add", `team-${tag}`, nia.user.jid);
    muster("duty", "create", duty, "--name", "Service desk", "--group", `team-${tag}`);
    muster("duty", "take", duty, nia.user.jid);
    await oz.page.evaluate(() => { setTimeout(() => location.reload()); });
    await oz.wait(() => !window.probe.connections.length && document.querySelector(".barred")).catch(() => {});
    await oz.open(duty);
    await oz.click(".barred [data-do=duty-write]");
    await oz.shows("can read this conversation", ".duty-band");
    await oz.group("voice");
    await nia.group("answer");
    await allHear(all);
  });
}

for (const scenario of [fourInTwoBrowsers, eightInARoom, accessInARoom, troubleInARoom].filter(({ name }) => new RegExp(process.env.STEPS ?? "").test(name))) {
  try {
    await scenario();
  } catch (e) {
    problems.push(e.stack, ...await each(devices, (d) => d.describe()));
  }
  await each(devices.splice(0), (d) => d.page.close().catch(() => {}));
  await mozilla?.close();
  mozilla = undefined;
}
await chromium.close();
for (const p of new Set(problems)) console.log("FAIL " + p);
process.exit(problems.length ? 1 : 0);
