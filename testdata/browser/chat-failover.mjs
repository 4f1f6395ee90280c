// A node is killed. One web chat resumes; the sessions of another one and of a client without MAM expire. Nobody misses a message.

import assert from "node:assert/strict";
import { readFileSync } from "node:fs";

import { colleague, createUser, device, eventually, liftLimits } from "./chat-devices.mjs";
import { browse, cluster, demo, muster } from "./desk.mjs";
import { classicClient } from "./classic-client.mjs";

const VICTIM = 1;
const problems = [], complain = (text) => problems.push(text);
const resetSettings = liftLimits({ "c2s.resume_timeout": "10m", "session.resume_grace": "2s" });
const [ann, ben, carla, dan] = ["Ann", "Ben", "Carla", "Dan"].map(createUser);
const { browser } = await browse(complain);

/** Runs in a page. It records the outcomes of resumptions, and turns the first disco#info result of each entity into a temporary error. */
function observed() {
  const { set } = Object.getOwnPropertyDescriptor(WebSocket.prototype, "onmessage");
  Object.assign(window, { resumptions: [], discovered: {} });
  const filter = (data) => {
    window.resumptions.push(...data.match(/(?<=<)(resumed|failed)(?= )/g) ?? []);
    const iq = /^<iq[^>]*type=.result[^>]*>(?=<query[^>]*disco#info)/.exec(data)?.[0];
    if (!iq) return data;

    const [, from] = / from=.([^'"]+)/.exec(iq);
    window.discovered[from] = from in window.discovered;
    return window.discovered[from] ? data : `${iq.replace("result", "error")}<error type='wait'/></iq>`;
  };
  Object.defineProperty(WebSocket.prototype, "onmessage", { set(handler) { set.call(this, handler && (({ data }) => handler({ data: filter(data) }))); } });
}

/** @type {(page: import("puppeteer-core").Page) => Promise<Record<string, number>>} */
const badges = (page) => page.$$eval(".talks .unread", (all) => Object.fromEntries(all.map((el) => [el.closest("li").dataset.key, parseInt(el.title, 10)])));

/** The number of lost sessions whose records the cluster has deleted. */
const forgotten = () => cluster().nodes.flatMap(({ data }) => [...readFileSync(`${data}/../musterd.log`, "utf8").matchAll(/sessions_forgotten.*?count\W+(\d+)/g)])
  .reduce((sum, [, count]) => sum + Number(count), 0);

let killed = false;
try {
  const sender = await colleague(carla), room = await sender.createRoom("Ward");
  const resuming = await device(browser, ann, { node: VICTIM, prepare: observed, complain });
  muster("settings", "set", "c2s.resume_timeout", "5s");
  const expiring = await device(browser, ben, { node: VICTIM, prepare: observed, complain });
  const classic = await classicClient(dan, VICTIM);
  for (const on of [resuming, expiring]) {
    await on.join(room);
    await on.close();
    await on.wait((jid) => window.discovered[jid] && Object.values(window.discovered).every(Boolean), room);
  }
  console.log("ok   chat failover: service discovery is repeated after a temporary error");

  const texts = [];
  /** @param {string} when */
  const post = async (when) => {
    const pair = [`${when}, to the account.`, `${when}, to the device.`];
    texts.push(...pair);
    await sender.post(dan.jid, [pair[0]]);
    await sender.post(classic.jid, [pair[1]]);
    for (const to of [ann.jid, ben.jid, room]) await sender.post(to, pair);
  };
  await post("Before the crash");
  const before = forgotten();
  for (const { page } of [resuming, expiring]) await page.evaluate(() => { window.asleep = true; });
  killed = process.kill(cluster().nodes[VICTIM].pid, "SIGKILL");
  await post("During the failover");
  const expired = async () => assert(forgotten() >= before + 2, "the lost sessions have not expired");
  await eventually(expired).catch(() => eventually(expired)); // the leader looks once a minute
  await post("After the expiry");

  for (const [on, outcome] of [[resuming, "resumed"], [expiring, "failed"]]) {
    await on.wake();
    await eventually(async () => assert.deepEqual(await badges(on.page), { [carla.jid]: texts.length, [room]: texts.length }));
    assert.deepEqual(await on.page.evaluate(() => window.resumptions), [outcome]);
    for (const jid of [carla.jid, room]) {
      await on.open(jid);
      for (const text of texts) await on.shows(text);
      await on.close();
    }
    console.log(`ok   chat failover: after <${outcome}/>, the web chat shows every message as unread`);
  }

  const returned = await classicClient(dan, 2, classic.id);
  await eventually(async () => assert.deepEqual(returned.bodies(), texts));
  console.log("ok   chat failover: after <failed/>, a client without MAM gets every message that it had not acknowledged");
} catch (e) {
  problems.push(e.stack);
}
await browser.close();
if (killed) demo("node", String(VICTIM + 1));
resetSettings();
for (const p of new Set(problems)) console.log("FAIL " + p);
process.exit(problems.length ? 1 : 0);
