// Measures the web chat's main-thread CPU time with 500 contacts and 50,000 room messages (or MESSAGES): `make bench NAME=chat`.
// The time includes scripts, style, layout and paint, and the measurement's own calls into the page.

import { colleague, createUser, device, liftLimits } from "./chat-devices.mjs";
import { browse, chat, cluster, xml } from "./desk.mjs";

const MESSAGES = Number(process.env.MESSAGES || 50_000), CONTACTS = 500, SAMPLES = 30, BUDGET = 16;
const problems = [], complain = (text) => problems.push(text);
const resetSettings = liftLimits();
const ann = createUser("Ann"), peer = await colleague(createUser("Carla")), room = await peer.createRoom("Operations");
const client = await chat(ann);
for (let n = 0; n < CONTACTS; n++) {
  const item = xml("item", { jid: `contact${n}@${cluster().domain}`, name: `Contact ${n}` }, xml("group", {}, `Department ${n % 10}`));
  await client.iqCaller.set(xml("query", "jabber:iq:roster", item));
}
await client.stop();
for (let sent = 0; sent < MESSAGES; sent += 500) {
  if (sent % 10_000 === 0) console.log(`${sent} of ${MESSAGES} messages posted after ${process.uptime().toFixed(0)} s`);
  await peer.post(room, Array.from({ length: 500 }, (_, n) => `Ticket #${sent + n}: the *backup* finished, see https://example.test/reports/${n}`));
}

const { browser } = await browse(complain);
try {
  const laptop = await device(browser, ann, { complain }), { page } = laptop;
  const devtools = await page.createCDPSession();
  await devtools.send("Performance.enable", { timeDomain: "threadTicks" });
  const cpu = async () => (await devtools.send("Performance.getMetrics")).metrics.find((m) => m.name === "TaskDuration").value * 1000;
  const painted = () => page.evaluate(() => new Promise((resolve) => { setTimeout(() => requestAnimationFrame(() => setTimeout(resolve)), 20); }));

  /** @type {(name: string, act: (n: number) => Promise<unknown>) => Promise<void>} */
  const measure = async (name, act) => {
    const times = [];
    for (let n = 0; n < SAMPLES; n++) {
      const before = await cpu();
      await act(n);
      await painted();
      times.push(await cpu() - before);
    }
    const [median, p95] = [0.5, 0.95].map((share) => times.toSorted((a, b) => a - b)[Math.floor(SAMPLES * share)]);
    console.log(`${name.padEnd(40)} median ${median.toFixed(1)} ms, 95th percentile ${p95.toFixed(1)} ms`);
    if (median >= BUDGET) complain(`${name}: more than ${BUDGET} ms`);
  };
  /** @param {string} where */
  const measureBoth = async (where) => {
    await page.focus("#text");
    await measure(`keystroke, ${where}`, (n) => page.keyboard.press(n % 6 ? "a" : "Space"));
    await measure(`incoming message, ${where}`, async (n) => {
      await peer.post(room, [`${where} ${n}`]);
      while (!(await page.evaluate((text) => document.querySelector(".talks").textContent.includes(text), `${where} ${n}`))) await painted();
    });
  };

  await laptop.join(room);
  await laptop.shows("the ");
  const start = await cpu();
  await laptop.jump("#200:");
  console.log(`search and jump: ${(await cpu() - start).toFixed(0)} ms, ${(await page.$$(".words .msg")).length} messages in the document`);
  await measureBoth("after the jump");
  await laptop.click("[data-do=read-all]"); // so that the following messages advance the read marker
  await laptop.shows("after the jump");
  await measureBoth("back at the end");
} catch (e) {
  complain(e.stack);
}
await browser.close();
resetSettings();
for (const p of new Set(problems)) console.log("FAIL " + p);
process.exit(problems.length ? 1 : 0);
