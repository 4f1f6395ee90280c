// Web chat devices with fake cameras and microphones, and checks of their WebRTC statistics, for the call tests.

import assert from "node:assert/strict";

import { jingleViolations } from "../../edges/http/chat/jstest/jingle-rules.mjs";
import { device, eventually } from "./chat-devices.mjs";

export const CAMERA = 160, SCREEN = 320; // widths in px, by which the receiver tells them apart
export const FAKE_DEVICES = ["--use-fake-device-for-media-stream=device-count=2,fps=5", "--use-fake-ui-for-media-stream",
  "--allow-loopback-in-peer-connection", "--disable-audio-output", "--disable-gpu"];

export const FIREFOX_FAKE_DEVICES = {
  "media.navigator.streams.fake": true, "media.navigator.permission.disabled": true, "media.autoplay.default": 0,
  "media.peerconnection.ice.loopback": true, "media.peerconnection.ice.obfuscate_host_addresses": false,
  "media.navigator.video.default_width": CAMERA, "media.navigator.video.default_height": 120, "media.navigator.video.default_fps": 5,
};
/** As probe.strip, it makes a web chat look like another client, to which video is added with a content-add. */
export const IDENTITY = "<identity [^>]*>";

/** Runs in the page. It records connections, tracks and stanzas in window.probe, whose other fields inject faults. */
export function instrument() {
  if (!navigator.mediaDevices) return; // Firefox's first, blank document
  const probe = window.probe = { connections: [], tracks: [], sent: [], jingle: [], held: [], notifications: [], tones: [] };
  const offered = (options) => (probe.direct ? { ...options, iceServers: [] } : options);
  const { get: connectionState } = Object.getOwnPropertyDescriptor(RTCPeerConnection.prototype, "connectionState");
  // On the prototype, because Firefox ignores the members of a subclass.
  Object.defineProperty(RTCPeerConnection.prototype, "connectionState", { get() { return probe.state ?? connectionState.call(this); } });
  window.RTCPeerConnection = class extends RTCPeerConnection {
    constructor(options) {
      // With a single relay, only an ICE restart can replace it.
      super(probe.relay ? { iceTransportPolicy: "relay", iceServers: [options.iceServers.find((s) => /^turn:.*udp/.test(s.urls))] } : offered(options));
      probe.connections.push(probe.pc = this);
    }
    setConfiguration(options) { super.setConfiguration(offered(options)); }
  };
  window.AudioContext = class extends AudioContext { constructor() { super(); probe.tones.push(this); } };
  window.Notification = class {
    static permission = "granted";
    constructor(title, { body }) { probe.notifications.push(body); }
    close() {}
  };
  for (const [method, width] of [["getUserMedia", 160], ["getDisplayMedia", 320]]) {
    const capture = navigator.mediaDevices[method].bind(navigator.mediaDevices);
    navigator.mediaDevices[method] = async ({ audio, video }) => {
      if (probe.deviceError) throw new DOMException("", probe.deviceError);
      const stream = await capture({
        audio: audio && { ...audio, echoCancellation: false, noiseSuppression: false, autoGainControl: false },
        video: video && { ...video, width, height: width * 3 / 4, frameRate: 5 },
      });
      probe.tracks.push(...stream.getTracks());
      return stream;
    };
  }
  const { send } = WebSocket.prototype;
  WebSocket.prototype.send = function (original) {
    const data = probe.strip ? original.replace(new RegExp(probe.strip, "g"), "") : original;
    probe.sent.push(data);
    if (data === original && data.includes("urn:xmpp:jingle")) probe.jingle.push(data);
    if (probe.hold && data.includes(probe.hold)) probe.held.push(() => send.call(this, data)); else send.call(this, data);
  };
}

/** @param {import("puppeteer-core").Page} page */
export const statistics = (page) => page.evaluate(async () => {
  const report = await window.probe.pc.getStats(), all = [...report.values()];
  const [audio, video] = ["audio", "video"].map((kind) => all.find((s) => s.type === "inbound-rtp" && s.kind === kind));
  const pair = report.get(all.find((s) => s.type === "transport")?.selectedCandidatePairId), local = report.get(pair?.localCandidateId);
  return {
    packets: audio?.packetsReceived ?? 0, energy: audio?.totalAudioEnergy ?? 0, frames: video?.framesDecoded ?? 0, width: video?.frameWidth,
    relay: local?.relayProtocol && local.url, transports: all.filter((s) => s.type === "transport").length,
  };
});

/** @type {(party: {page: import("puppeteer-core").Page}, width?: number) => Promise<void>} Waits for new audible sound, and new frames of that width. */
export async function receives({ page }, width) {
  const before = await eventually(() => statistics(page));
  await eventually(async () => {
    const now = await statistics(page), video = !width || (now.frames > before.frames && now.width === width);
    assert(now.packets > before.packets && now.energy > before.energy && video, JSON.stringify({ width, before, now }));
  });
}

/** @type {(...args: Parameters<typeof device>) => Promise<object>} */
export async function callDevice(browser, user, options) {
  const d = await device(browser, user, { prepare: instrument, ...options });
  const press = (action) => d.click(`[data-do=call-${action}]`);
  const state = (name) => d.wait((s) => (document.querySelector(".call")?.dataset.state ?? "ended") === s, name); // a logout removes the panel
  /** @param {string | null} reported replaces the connection's state */
  const reportState = (reported) => d.page.evaluate((s) => {
    window.probe.state = s;
    window.probe.pc.onconnectionstatechange();
  }, reported);
  d.page.on("console", (m) => { if (m.text().includes("negotiation failed")) options.complain(m.text()); });
  return {
    ...d, press, state, reportState,
    /** Reports a lost connection until the page restarts ICE. */
    async loseConnectivity() {
      const before = await d.page.evaluate(() => /ice-ufrag:.*/.exec(window.probe.pc.localDescription.sdp)[0]);
      await reportState("disconnected");
      await d.wait((ufrag) => !window.probe.pc.localDescription.sdp.includes(ufrag), before);
      await reportState(null);
    },
    inject: (faults) => d.page.evaluate((f) => { Object.assign(window.probe, f); }, faults),
    async call(other, kind = "voice") {
      await d.open(other.jid);
      await d.shows(other.jid.split("-")[0].slice(1), "#talk h1");
      await press(kind);
    },
    /** Waits until the call has ended and holds no device, connection or tone. */
    async idle() {
      await state("ended");
      await d.wait(() => window.probe.tracks.every((t) => t.readyState === "ended") && window.probe.tones.every((t) => t.state === "closed")
        && window.probe.connections.every((c) => c.signalingState === "closed"));
    },
    /** What the page has sent against the rules of the Jingle XEPs. Its content security policy admits no second parser, so a blank page reads it. */
    async violations() {
      const sent = await d.page.evaluate(() => window.probe.jingle), blank = await browser.newPage();
      const found = await blank.evaluate(`${JSON.stringify(sent)}.flatMap((s) => (${jingleViolations})(new DOMParser().parseFromString(s, "text/xml").documentElement))`);
      await blank.close();
      return sent.length ? found : ["no Jingle stanza was sent"];
    },
    /** The page's text, connection state and latest signaling, for a failure report. */
    describe: () => d.page.evaluate((jid) => [`${jid}:`, document.body.innerText.replace(/\n+/g, " | ").slice(0, 400), window.probe.pc?.connectionState,
      ...window.probe.sent.flatMap((s) => /action='.*?'|<error.*?\/>|<\w+(?= xmlns='urn:xmpp:jingle-m)/.exec(s) ?? []).slice(-25)].join(" "), user.jid).catch(String),
    entries: () => d.page.$$eval(".call-entry", (all) => all.map((el) => el.textContent)),
  };
}

/** @type {(devices: object[], text: string, act: (d: object) => Promise<unknown>) => Promise<void>} Makes the stanzas with that text cross. */
export async function simultaneously(devices, text, act) {
  for (const d of devices) await d.inject({ hold: text });
  await Promise.all(devices.map(act));
  for (const d of devices) await d.wait(() => window.probe.held.length);
  await Promise.all(devices.map((d) => d.page.evaluate(() => {
    window.probe.hold = "";
    for (const send of window.probe.held.splice(0)) send();
    window.socket.send("<r xmlns='urn:xmpp:sm:3'/>");
  })));
}

/** @type {(parties: object[], restart: () => Promise<unknown>) => Promise<void>} Checks that both agree on new ICE credentials. */
export const restartsICE = async (parties, restart) => {
  const ufrags = () => Promise.all(parties.map((d) => d.page.evaluate(() => (
    ["currentLocalDescription", "currentRemoteDescription"].map((side) => /ice-ufrag:(.*)/.exec(window.probe.pc[side].sdp)[1])))));
  const [before] = await ufrags();
  await restart();
  await eventually(async () => {
    const [first, second] = await ufrags();
    assert.deepEqual(first.filter((ufrag) => !before.includes(ufrag)), second.reverse());
  });
};

/** @type {(d: object, name: string) => Promise<void>} Only with SHOTS=DIR. */
export const screenshots = async ({ page }, name) => {
  for (const [width, value] of process.env.SHOTS ? [[1360, "light"], [1360, "dark"], [390, "dark"], [390, "light"]] : []) {
    await page.setViewport({ width, height: 800 });
    await page.emulateMediaFeatures([{ name: "prefers-color-scheme", value }]);
    await page.screenshot({ path: `${process.env.SHOTS}/${name}-${width}-${value}.png` });
  }
};
