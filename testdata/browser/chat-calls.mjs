// Calls between two Chromium instances on different nodes: direct, through the built-in TURN server, with StanzaJS, and through kill -9.
// SHOTS=DIR also saves screenshots.

import assert from "node:assert/strict";
import { setTimeout as sleep } from "node:timers/promises";

import { CAMERA, FAKE_DEVICES, IDENTITY, SCREEN, callDevice, receives, restartsICE, screenshots, simultaneously, statistics } from "./chat-calls-devices.mjs";
import { stanzaClient } from "./chat-calls-stanza.mjs";
import { createUser, eventually } from "./chat-devices.mjs";
import { browse, cluster, demo, inspectPage, muster } from "./desk.mjs";

const problems = [], devices = [], complain = (text) => problems.push(text);
const browsers = (await Promise.all([0, 1].map(() => browse(complain, FAKE_DEVICES)))).map((b) => b.browser);
let victim = 1, killed = false;

/** @type {(name: string, fn: () => Promise<void>) => Promise<void>} */
const step = async (name, fn) => {
  const start = Date.now();
  await fn();
  console.log(`ok   calls: ${name} (${((Date.now() - start) / 1000).toFixed(1)} s)`);
};
/** @type {(instance: number, user: object, node: number) => Promise<object>} */
const logIn = async (instance, user, node) => {
  const d = await callDevice(browsers[instance], user, { node: node % 3, phone: true, complain });
  devices.push(d);
  return d;
};
/** @type {(all: object[], fn: (d: object) => Promise<unknown>) => Promise<unknown[]>} */
const each = (all, fn) => Promise.all(all.map(fn));
/** @type {(parties: object[], width?: number) => Promise<unknown>} */
const talking = (parties, width) => each(parties, async (d) => {
  await d.state?.("connected");
  await receives(d, width);
  if (width) await d.wait?.((w) => document.querySelector(".call-remote:not([hidden])")?.videoWidth === w, width);
});
/** @type {(...parties: object[]) => Promise<void>} */
const hangUp = async (...parties) => {
  await parties[0].press("end");
  await each(parties, (d) => d.idle());
};
/** @type {(from: object, to: object) => Promise<void>} */
const shareScreen = async (from, to) => {
  await from.press("screen");
  await talking([to], SCREEN);
  await from.press("screen");
  await talking([to], CAMERA);
};
/** @type {typeof restartsICE} */
const survivesRestart = async (parties, restart) => {
  await restartsICE(parties, restart);
  await talking(parties, CAMERA);
};
/** @type {(d: object) => Promise<number>} The index of the node that relays a device's media; -1 if none does. */
const relayNode = async (d) => {
  const { relay } = await statistics(d.page);
  return cluster().nodes.findIndex((n) => relay?.includes(`:${n.addresses.turn.split(":").pop()}?`));
};

try {
  // The relayed call runs beside the other steps, until its TURN credentials have expired.
  muster("settings", "set", "calls.credentials", "1m");
  const relayed = await Promise.all([logIn(0, createUser("Rita"), 0), logIn(1, createUser("Theo"), 1)]), [rita, theo] = relayed;
  let expiry = 0;
  await step("audio, video and a screen through the TURN server", async () => {
    await each(relayed, (d) => d.inject({ relay: true }));
    await rita.call(theo.user, "video");
    await theo.press("answer-video");
    await talking(relayed, CAMERA);
    expiry = Date.now() + 61_000;
    await shareScreen(theo, rita);
    const nodes = await each(relayed, relayNode);
    assert(!nodes.includes(-1), `relays: ${nodes}`);
    [victim] = nodes;
    await each(relayed, (d) => d.press("camera"));
    await each(relayed, (d) => d.page.waitForSelector(".call-stage[hidden]"));
  });

  const benUser = createUser("Ben");
  const [ann, ben, tablet] = await Promise.all([logIn(0, createUser("Ann"), victim), logIn(1, benUser, victim + 1), logIn(1, benUser, victim + 2)]);
  const pair = [ann, ben], bens = [ben, tablet];
  const ring = async (kind) => {
    await ann.call(benUser, kind);
    await each(bens, (d) => d.state("ringing"));
  };
  await step("missed, declined and busy calls, and a denied microphone", async () => {
    await tablet.page.evaluate(() => { document.hasFocus = () => false; });
    await ring("video");
    await ann.shows("Ringing", ".call");
    await screenshots(ben, "ringing");
    assert.deepEqual(await ben.page.evaluate(() => ["connections", "tracks", "tones"].map((name) => window.probe[name].length)), [0, 0, 1]);
    await hangUp(ann, ...bens);
    await eventually(async () => assert.deepEqual(await tablet.page.evaluate(() => window.probe.notifications), ["Incoming video call", "Video call · Missed"]));
    await ring();
    await ben.inject({ deviceError: "NotAllowedError" });
    await ben.press("answer");
    await ben.shows("Access to the microphone is blocked", ".call-problem");
    await ben.inject({ deviceError: "" });
    await tablet.page.reload();
    await tablet.page.waitForSelector("[data-do=call-answer]");
    await hangUp(tablet, ...pair);
    await ann.shows("Declined", ".call");
    await ann.call(rita.user);
    await ann.shows("Busy", ".call");
    await ann.idle();
  });
  await step("two devices answer at once, and all show the same entries", async () => {
    await ring();
    await simultaneously(bens, "<proceed", (d) => d.press("answer"));
    await talking([ann]);
    const counts = await each(bens, (d) => d.page.evaluate(() => window.probe.connections.length));
    assert.deepEqual(counts.toSorted(), [0, 1]);
    await bens[counts.indexOf(0)].idle();
    await talking([ann, bens[counts.indexOf(1)]]);
    await hangUp(ann, ...bens);
    await tablet.page.reload();
    await each(bens, (d) => d.open(ann.user.jid));
    await eventually(async () => {
      const [caller, live, reloaded] = await each([ann, ...bens], (d) => d.entries());
      assert.match(caller.join(), /^Video call · No answer,Voice call · Declined,Voice call · \d+:\d\d$/);
      assert.match(live.join(), /^Video call · Missed,Voice call · Declined,Voice call · \d+:\d\d$/);
      assert.deepEqual(reloaded, live);
    });
    await tablet.idle();
  });
  await step("video is added without BUNDLE and SSRCs, as with Dino; closing the tab ends the call", async () => {
    await each([ann, tablet], (d) => d.inject({ strip: `${IDENTITY}|<group .*</group>|<ssrc-group .*?</ssrc-group>|<source .*?</source>` }));
    await ring();
    await tablet.press("answer");
    await talking([ann, tablet]);
    await ben.idle();
    await tablet.press("screen");
    await talking([ann], SCREEN);
    await ann.press("camera");
    await talking([tablet], CAMERA);
    assert.equal((await statistics(ann.page)).transports, 2);
    await tablet.page.close();
    await ann.idle();
    await ann.inject({ strip: "" });
  });
  await step("StanzaJS answers a call, and places one without call messages", async () => {
    const other = await stanzaClient(browsers[1], createUser("Stan"));
    await ann.call(other.user, "video");
    await talking([ann, other], CAMERA);
    await shareScreen(ann, other);
    await ann.press("mute");
    await other.page.waitForFunction(() => window.muted === "0");
    await hangUp(ann);
    await other.page.waitForFunction(() => window.session.state === "ended");
    await ann.inject({ connections: [], tracks: [], sent: [] });
    await other.page.evaluate(async () => (await window.addDevices(window.client.jingle.createMediaSession(window.session.peerID))).start());
    await other.page.waitForFunction(() => window.session.ringing && window.probe.pc.iceGatheringState === "complete");
    assert.equal(await ann.page.evaluate(() => window.probe.connections.length + window.probe.tracks.length), 0);
    await ann.press("answer-video");
    await talking([ann, other], CAMERA);
    await survivesRestart([ann, other], () => other.page.evaluate(() => window.session.restartIce()));
    await other.page.evaluate(() => window.session.end("success"));
    await ann.idle();
    await eventually(async () => assert.match((await ann.entries()).join(), /^(Video call · \d+:\d\d,?){2}$/));
    await other.page.close();
  });
  await step("both call, add video and restart ICE at the same time", async () => {
    await each(pair, (d) => d.inject({ direct: true, strip: IDENTITY })); // after an ICE restart, Chromium may select a relay although the direct path works
    await simultaneously(pair, "<propose", (d) => d.call(d === ann ? benUser : ann.user));
    await talking(pair);
    await simultaneously(pair, "content-add", (d) => d.press("camera"));
    await talking(pair, CAMERA);
    await survivesRestart(pair, async () => {
      await simultaneously(pair, "transport-info", async (d) => {
        await d.reportState("disconnected");
        await d.wait(() => window.probe.pc.signalingState === "have-local-offer");
      });
      await each(pair, (d) => d.reportState(null));
    });
  });
  await step("a direct call has screen sharing, mute, device choice and presence", async () => {
    await shareScreen(ann, ben);
    for (const d of pair) await eventually(async () => assert.equal(await relayNode(d), -1));
    await ann.press("mute");
    await ben.shows("microphone is muted", ".call");
    await screenshots(ben, "video");
    await inspectPage(ben.page, "a call", problems);
    await ben.page.setViewport({ width: 390, height: 800 });
    await ann.press("devices");
    const chosen = await (await ann.page.waitForSelector("#call-microphone option:last-child")).evaluate((o) => o.value);
    await ann.page.select("#call-microphone", chosen);
    await ann.wait((id) => window.probe.pc.getSenders().some(({ track }) => track?.getSettings().deviceId === id && !track.enabled), chosen);
    await screenshots(ann, "devices");
    await ann.click("#sheet [data-do=close]");
    await ann.press("mute");
    await ann.page.evaluate(() => window.probe.tracks.at(-1).dispatchEvent(new Event("ended")));
    await ann.shows("microphone was disconnected", ".call-problem");
    await talking(pair, CAMERA);
    await ann.shows("On the phone", ".me");
  });
  await step("a call continues in a new XMPP session", async () => {
    await ben.inject({ strip: "<resume [^>]*>", sent: [] });
    await ben.page.evaluate(() => window.socket.close());
    await ben.wait(() => window.probe.sent.some((s) => s.includes("jabber:iq:roster")));
    await ben.inject({ strip: "" });
    await ben.press("mute");
    await ann.shows("microphone is muted", ".call");
    await ben.press("mute");
    await talking(pair, CAMERA);
  });
  await step("a relayed call outlives its credentials", async () => {
    await sleep(Math.max(0, expiry - Date.now()));
    await each(relayed, (d) => d.press("camera"));
    await talking(relayed, CAMERA);
  });
  await step("kill -9 of the node that signals one call and relays the other", async () => {
    await survivesRestart(relayed, async () => {
      killed = process.kill(cluster().nodes[victim].pid, "SIGKILL");
      await talking(pair, CAMERA);
    });
    for (const d of relayed) await eventually(async () => assert(![-1, victim].includes(await relayNode(d))));
    await Promise.all([shareScreen(rita, theo), shareScreen(ann, ben)]);
    await ann.press("mute");
    await ben.shows("microphone is muted", ".call");
    killed = false;
    demo("node", String(victim + 1));
  });
  await step("all stanzas follow the XEPs", async () => {
    for (const d of [...pair, ...relayed]) assert.deepEqual(await d.violations(), []);
  });
  await step("logout and revocation end a call; screen sharing can be turned off", async () => {
    await eventually(async () => muster("settings", "set", "calls.screen_sharing", "false"));
    await eventually(async () => { // until the user's node has applied the setting
      await ben.page.evaluate(() => document.querySelector("[data-do=call-screen]")?.click());
      await ben.page.waitForSelector("[data-do=call-screen]", { hidden: true, timeout: 5000 });
    });
    await ben.wait(() => window.probe.tracks.at(-1).readyState === "ended");
    await ann.click("[data-do=settings]");
    await ann.click("[data-do=log-out]");
    muster("user", "disable", theo.user.jid);
    await each([...pair, ...relayed], (d) => d.idle());
  });
} catch (e) {
  problems.push(e.stack);
  for (const d of devices) if (!d.page.isClosed()) problems.push(await d.describe());
}
await each(browsers, (b) => b.close());
for (const p of new Set(problems)) console.log("FAIL " + p);
if (killed) demo("node", String(victim + 1));
for (const name of ["calls.credentials", "calls.screen_sharing"]) await eventually(async () => muster("settings", "reset", name));
process.exit(problems.length ? 1 : 0);
