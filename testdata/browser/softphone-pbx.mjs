// Kamailio as a PBX, baresip and SIPp as its phones, and the tones that they exchange, for softphone.mjs.

import assert from "node:assert/strict";
import { spawn } from "node:child_process";
import { once } from "node:events";
import { mkdirSync, openSync, readFileSync, readdirSync, writeFileSync } from "node:fs";
import { connect } from "node:net";
import { fileURLToPath } from "node:url";

import { eventually } from "./chat-devices.mjs";

const PHONE_HOST = "127.0.0.1"; // baresip does not bind its RTP socket, so its SDP must name the source that the kernel selects
const WAV_HEADER = 44; // bytes
/** @type {import("node:child_process").ChildProcess[]} */
const children = [];

/** @type {(log: string, command: string, ...args: string[]) => () => string} Starts a program. The result reads its output. */
function start(log, command, ...args) {
  const out = openSync(log, "w");
  children.push(spawn(command, args, { stdio: ["ignore", out, out] }));
  return () => readFileSync(log, "utf8");
}

/** Stops the phones, and then the PBX. */
export async function stopAll() {
  for (const child of children.splice(0).reverse()) {
    if (child.kill(child.spawnfile.endsWith("kamailio") ? "SIGTERM" : "SIGKILL")) await once(child, "exit");
  }
}

/** @type {(port: number) => Promise<import("node:net").Socket>} */
const reach = (port) => eventually(async () => {
  const socket = connect(port, "127.0.0.1");
  await once(socket, "connect");
  return socket;
});

/** @type {(path: string, hertz: number) => void} Writes one second of a tone as a WAV file. */
export function writeTone(path, hertz) {
  const rate = 48000, wav = Buffer.alloc(WAV_HEADER + 2 * rate);
  wav.write("RIFF    WAVEfmt ");
  wav.write("data", 36);
  for (const [at, value] of [[4, wav.length - 8], [16, 16], [20, 0x10001], [24, rate], [28, 2 * rate], [32, 0x100002], [40, 2 * rate]]) wav.writeUInt32LE(value, at);
  for (let i = 0; i < rate; i++) wav.writeInt16LE(Math.round(12000 * Math.sin(2 * Math.PI * hertz * i / rate)), WAV_HEADER + 2 * i);
  writeFileSync(path, wav);
}

/** @type {(who: string, samples: number[], rate: number, hertz: number) => void} Checks that the audio is loud, and mostly that tone. */
export function assertTone(who, samples, rate, hertz) {
  const block = rate / 50; // short, because jitter buffers shift the phase
  let tone = 0, total = 0;
  for (let first = 0; first + block <= samples.length; first += block) {
    let re = 0, im = 0;
    for (let i = first; i < first + block; i++) {
      re += samples[i] * Math.cos(2 * Math.PI * hertz * i / rate);
      im += samples[i] * Math.sin(2 * Math.PI * hertz * i / rate);
      total += samples[i] ** 2;
    }
    tone += 2 * (re * re + im * im) / block;
  }
  const level = Math.sqrt(total / samples.length);
  assert(level > 0.05 && tone / total > 0.8, `${who} hears the level ${level}, of which ${hertz} Hz has the share ${tone / total}`);
}

/**
 * @param {{dir: string, port: number, cert: string, key: string, routes: Record<string, string>}} options
 *   port + 1 is for TLS; routes has the next hop's URI for each number
 */
export async function startPBX({ dir, port, cert, key, routes }) {
  const cases = Object.entries(routes).map(([number, uri]) => `\tcase "${number}":\n\t\t$ru = "${uri}";\n\t\tbreak;`).join("\n");
  const values = { PORT: port, TLS_PORT: port + 1, CERT: cert, KEY: key, ROUTES: cases };
  const template = readFileSync(new URL("softphone-kamailio.cfg.in", import.meta.url), "utf8");
  writeFileSync(`${dir}/kamailio.cfg`, template.replace(/@(\w+)@/g, (_, name) => values[name]));
  const log = start(`${dir}/kamailio.log`, "/usr/sbin/kamailio", "-f", `${dir}/kamailio.cfg`, "-DD", "-E", "-Y", dir, "-m", "64");
  (await reach(port)).destroy();
  return { log };
}

/** @typedef {{number: string, name: string, port: number, codecs: string, hertz: number, options?: string}} Phone It uses four ports. options are account parameters. */

/** @type {(phone: Phone) => string} */
export const phoneURI = ({ number, port }) => `sip:${number}@${PHONE_HOST}:${port}`;

/** @type {(dir: string, proxy: number, phone: Phone) => Promise<object>} Starts a baresip that sends a tone and records what it hears. */
export async function startPhone(dir, proxy, phone) {
  const { number, name, port, codecs, hertz, options = "" } = phone, home = `${dir}/${number}`;
  mkdirSync(home);
  writeFileSync(`${home}/config`, [
    `sip_listen ${PHONE_HOST}:${port}`, `net_interface ${PHONE_HOST}`, `ctrl_tcp_listen 127.0.0.1:${port + 2}`, "module_path /usr/lib/baresip/modules",
    `audio_source ausine,${hertz}`, "ausrc_srate 48000", "ausrc_channels 2", "audio_alert aubridge,ringer",
    "audio_player aubridge,speaker", "auplay_srate 48000", "auplay_channels 2", `snd_path ${home}`,
    ...["g711", "g722", "ausine", "aubridge", "sndfile", "srtp", "account", "menu", "ctrl_tcp"].map((module) => `module ${module}.so`), "",
  ].join("\n"));
  writeFileSync(`${home}/accounts`, `"${name}" <sip:${number}@127.0.0.1>;regint=0;outbound="sip:127.0.0.1:${proxy}";audio_codecs=${codecs}${options}\n`);
  const log = start(`${home}.log`, "baresip", "-4", "-s", "-f", home), control = await reach(port + 2), events = [];
  let pending = "";
  control.on("error", () => {}).setEncoding("latin1").on("data", (data) => { // netstrings of JSON
    pending += data;
    for (let m; (m = /^(\d+):/.exec(pending)) && pending.length > m[0].length + Number(m[1]); pending = pending.slice(m[0].length + Number(m[1]) + 1)) {
      events.push(JSON.parse(pending.slice(m[0].length, m[0].length + Number(m[1]))));
    }
  });
  /** What the phone has decoded in its latest call. */
  const recording = () => {
    const wav = readFileSync(`${home}/${readdirSync(home).filter((file) => file.endsWith("-dec.wav")).sort().at(-1)}`);
    return { rate: wav.readUInt32LE(24), length: (wav.length - WAV_HEADER) >> 1, at: (i) => wav.readInt16LE(WAV_HEADER + 2 * i) / 32768 };
  };
  return {
    ...phone, log,
    /** The rate at which the phone has received audio in the last seconds, in bit/s. */
    bitRate: () => Number([...log().matchAll(/audio=\d+\/(\d+) /g)].at(-1)?.[1]),
    /** @type {(command: string, params?: string) => void} */
    send(command, params = "") {
      const text = JSON.stringify({ command, params });
      control.write(`${text.length}:${text},`);
    },
    /** @type {(type: string) => Promise<{param: string, peeruri: string}>} Waits for an event, and discards the earlier ones. */
    event: (type) => eventually(async () => {
      const index = events.findIndex((e) => e.type === type);
      assert(index >= 0, `${name} got no ${type}, only: ${events.map((e) => `${e.type ?? "response"} ${e.param ?? e.data}`)}`);
      return events.splice(0, index + 1).at(-1);
    }),
    /** @param {number} tone Waits for half a second of new audio that is this tone, in Hz. */
    async hears(tone) {
      const before = (await eventually(async () => recording())).length;
      await eventually(async () => {
        const { rate, length, at } = recording(), count = rate / 2;
        assert(length - before >= count, `${name} receives no audio`);
        assertTone(name, Array.from({ length: count }, (_, i) => at(length - count + i)), rate, tone);
      });
    },
  };
}

/** @type {(dir: string, name: string, port: number, ...args: string[]) => () => Promise<void>} Runs a SIPp scenario that echoes RTP, on eight ports. The result waits for its success. */
export function startScenario(dir, name, port, ...args) {
  const log = start(`${dir}/${name}.log`, "sipp", "-sf", fileURLToPath(new URL(`softphone-${name}.xml`, import.meta.url)), "-m", "1", "-nostdin",
    "-i", PHONE_HOST, "-p", String(port), "-ci", PHONE_HOST, "-cp", String(port + 1), "-mi", PHONE_HOST, "-mp", String(port + 4), "-rtp_echo", ...args), child = children.at(-1);
  return () => eventually(async () => assert.equal(child.exitCode, 0, log()));
}
