// Calls with Firefox as the caller, the callee and both.

import assert from "node:assert/strict";

import { CAMERA, FAKE_DEVICES, FIREFOX_FAKE_DEVICES, IDENTITY, callDevice, receives, restartsICE, simultaneously } from "./chat-calls-devices.mjs";
import { createUser } from "./chat-devices.mjs";
import { browse, firefox } from "./desk.mjs";

const problems = [], devices = [], complain = (text) => problems.push(text);
const browsers = await Promise.all([browse(complain, FAKE_DEVICES).then((b) => b.browser), firefox(FIREFOX_FAKE_DEVICES)]);

/** @type {(all: object[], fn: (d: object) => Promise<unknown>) => Promise<unknown[]>} */
const each = (all, fn) => Promise.all(all.map(fn));
/** @type {(d: object, action: string) => Promise<boolean>} */
const sent = (d, action) => d.page.evaluate((a) => window.probe.sent.some((s) => s.includes(`action='${a}'`)), action);

/** @type {(caller: object, callee: object, strip: string, during: (pair: object[]) => Promise<void>) => Promise<void>} */
async function voiceCall(caller, callee, strip, during) {
  const pair = [caller, callee];
  await each(pair, (d) => d.inject({ strip, sent: [], direct: true }));
  await caller.call(callee.user);
  await callee.shows("Incoming voice call", ".call");
  await callee.press("answer");
  await each(pair, async (d) => { await d.state("connected"); await receives(d); });
  await during(pair);
  await caller.press("end");
  await each(pair, (d) => d.idle());
}

try {
  for (const [name, n] of [["Chris", 0], ["Finn", 1], ["Fay", 1]]) devices.push(await callDevice(browsers[n], createUser(name), { complain }));
  const [chris, finn, fay] = devices;
  for (const [name, caller, callee] of [["Chromium calls Firefox", chris, finn], ["Firefox calls Chromium", finn, chris], ["Firefox calls Firefox", finn, fay]]) {
    await voiceCall(caller, callee, "", async (pair) => {
      await simultaneously(pair, "content-modify", (d) => d.press("camera"));
      await each(pair, (d) => receives(d, CAMERA));
      assert.deepEqual(await each(pair, (d) => sent(d, "content-add")), [false, false]);
      await restartsICE(pair, () => callee.loseConnectivity());
      await each(pair, (d) => receives(d, CAMERA));
    });
    await voiceCall(caller, callee, IDENTITY, async (pair) => {
      await callee.press("camera");
      await receives(caller, CAMERA);
      await caller.press("camera");
      await receives(callee, CAMERA);
      assert(await sent(callee, "content-add"));
      await restartsICE(pair, () => caller.loseConnectivity());
      await each(pair, (d) => receives(d, CAMERA));
    });
    console.log(`ok   calls: ${name}, with cameras and an ICE restart, as web chats and as other clients`);
  }
  for (const d of devices) assert.deepEqual(await d.violations(), []);
} catch (e) {
  problems.push(e.stack, ...await each(devices, (d) => d.describe()));
}
await each(browsers, (b) => b.close());
for (const p of new Set(problems)) console.log("FAIL " + p);
process.exit(problems.length ? 1 : 0);
