// A question to a duty goes through a handover, an escalation and kill -9, in the web chat and in slixmpp. It is not lost,
// and reaches neither the former holder nor another asker. With SHOTS=DIR, the screens are saved there.

import assert from "node:assert/strict";
import { spawn } from "node:child_process";
import { join } from "node:path";

import { createUser, device, eventually, tag } from "./chat-devices.mjs";
import { axe, browse, cluster, demo, muster } from "./desk.mjs";

const problems = [], complain = (text) => problems.push(text), children = [], pages = [];
const [ann, ben, carla, erin] = ["Ann", "Ben", "Carla", "Erin"].map(createUser);
const duty = `desk-${tag}@${cluster().domain}`, row = `.duties [data-key="${duty}"]`;
const { browser } = await browse(complain, ["--use-fake-device-for-media-stream", "--use-fake-ui-for-media-stream"]);
const ok = (text) => console.log(`ok   chat duties: ${text}`);

/** Runs in a page, and keeps all that the server sends it. */
function recording() {
  const { set } = Object.getOwnPropertyDescriptor(WebSocket.prototype, "onmessage");
  window.received = "";
  const record = (handler) => (event) => {
    window.received += event.data;
    handler(event);
  };
  Object.defineProperty(WebSocket.prototype, "onmessage", { set(handler) { set.call(this, handler && record(handler)); } });
}

/** @type {(user: import("./chat-devices.mjs").User, node: number) => Promise<any>} */
async function web(user, node) {
  const on = await device(browser, user, { node, prepare: recording, complain });
  pages.push(on.page);
  return {
    ...on,
    received: () => on.page.evaluate(() => window.received),
    count: (text) => on.page.$$eval(".words .say", (all, t) => all.filter((el) => el.textContent.includes(t)).length, text),
    async inspect(name) {
      await on.page.evaluate(axe);
      for (const { id, nodes } of await on.page.evaluate(async () => (await window.axe.run(".duties, .duty-band")).violations)) complain(`${name}: ${id}: ${nodes[0].html}`);
      for (const width of process.env.SHOTS ? [390, 1360] : []) {
        await on.page.setViewport({ width, height: 800 });
        await on.page.screenshot({ path: join(process.env.SHOTS, `duties-${name}-${width}.png`) });
      }
    },
  };
}

/** @param {import("./chat-devices.mjs").User} user */
async function slixmpp({ jid, password }) {
  const addresses = cluster().nodes.map((node) => node.addresses.client), script = new URL("room_client.py", import.meta.url).pathname;
  const child = spawn(process.env.PYTHON, [script, jid, password, process.env.NODE_EXTRA_CA_CERTS, ...addresses], { stdio: ["pipe", "pipe", "inherit"] });
  children.push(child);
  const client = {
    log: "",
    send: (xml) => child.stdin.write(`${xml}\n`),
    gets: (text) => eventually(async () => assert(client.log.includes(text), `${jid} did not receive ${text}`)),
  };
  child.stdout.on("data", (data) => { client.log += data; });
  await client.gets("online");
  return client;
}

let killed;
try {
  muster("usergroup", "add", `team-${tag}`, ben.jid, carla.jid);
  muster("duty", "create", duty, "--name", "Service desk", "--group", `team-${tag}`, "--answer-time", "1h");
  const [asker, holder, otherAsker, nextHolder] = [await web(ann, 1), await web(ben, 2), await slixmpp(erin), await slixmpp(carla)];

  await asker.click("[data-do=leap]");
  await asker.page.waitForSelector("dialog[open] input");
  await asker.page.keyboard.sendCharacter("service");
  await asker.shows("Service desk", "dialog[open]");
  await asker.page.keyboard.press("Escape");
  await asker.click("[data-do=new-conversation]");
  await asker.page.waitForSelector("dialog[open] input");
  await asker.page.keyboard.sendCharacter("service");
  await asker.click(`[data-do=pick][data-jid="${duty}"]`); // it opens the duty, which joins no group chat
  await asker.shows("Nobody is on duty", "#talk > header");
  await holder.click("[data-do=duties]");
  await holder.click(`${row} [data-do=duty-take]`);
  await asker.shows("Available: Ben", "#talk > header");
  otherAsker.send(`<presence type='subscribe' to='${duty}'/>`);
  await otherAsker.gets("Available: Ben");
  ok("a member takes the duty over, and its presence follows");

  await asker.click("[data-do=call-voice]");
  await holder.click("[data-do=call-answer]");
  await asker.wait(() => window.received.includes("session-accept"));
  await asker.click("[data-do=call-end]");
  await holder.wait(() => !document.querySelector("[data-do=call-end]"));
  ok("a call rings the holder");

  await asker.open(duty);
  await asker.click(".barred [data-do=duty-write]");
  await asker.shows("can read this conversation", ".duty-band");
  const room = await asker.page.evaluate(() => decodeURIComponent(location.hash.slice(1)));
  await asker.say(room, "Printer one is on fire");
  otherAsker.send(`<message type='chat' id='e1' to='${duty}'><body>My salary is wrong</body></message>`);
  await otherAsker.gets("<body>My salary is wrong");
  await holder.click("[data-do=duties]");
  await holder.wait(() => /Ann.*Erin/.test(document.querySelector(".waits")?.textContent));
  await holder.inspect("list");
  await holder.click(".waits a");
  await holder.shows("Printer one is on fire");
  await holder.inspect("holder");
  ok("the holder sees both questions, the longest wait first");

  await holder.click("[data-do=duties]");
  await holder.click(`${row} [data-do=duty-next]`);
  await holder.click("[data-do=duty-hand-over] .main");
  await holder.wait(() => !/on fire|salary|\(Service desk\)/.test(document.querySelector("#chat").textContent));
  await nextHolder.gets("Printer one is on fire");
  await nextHolder.gets("My salary is wrong");
  await asker.shows("On duty: Carla", "#talk > header");
  await asker.say(room, "Printer two as well");
  await nextHolder.gets("Printer two as well");
  ok("the conversations pass to the next holder");

  muster("duty", "set", duty, "--answer-time", "1s");
  await asker.shows("Nobody has answered yet. The duty's group has been notified.");
  await otherAsker.gets("Nobody has answered yet.");
  await holder.shows("has not been answered in time", ".talks");
  muster("duty", "set", duty, "--answer-time", "1h");
  ok("the group is alerted, and the askers see that");

  for (const node of [1, 2, 3]) { // one of them has the room
    process.kill(cluster().nodes[node - 1].pid, "SIGKILL");
    killed = node;
    await asker.say(room, `Scanner ${node} too`);
    await nextHolder.gets(`Scanner ${node} too`);
    demo("node", String(node));
    killed = undefined;
  }
  nextHolder.send(`<message type='groupchat' id='c1' to='${room}'><body>Bring water</body></message>`);
  await asker.shows("Bring water");
  await asker.shows("Carla");
  await asker.inspect("asker");
  assert.doesNotMatch(await holder.received(), /Printer two|Scanner|Bring water/);
  ok("the questions survive kill -9 of each node");

  muster("duty", "hand-over", duty, carla.jid, ben.jid);
  await holder.shows("Ann (Service desk)", ".talks");
  await holder.open(room);
  await holder.shows("Bring water");
  await asker.say(room, "The fire is out");
  await holder.shows("The fire is out");
  for (const text of ["Printer one", "Printer two", "Scanner 1", "Scanner 2", "Scanner 3", "Bring water"]) {
    assert.deepEqual([await asker.count(text), await holder.count(text)], [1, 1], text);
  }
  assert.equal((await asker.page.$eval(".words", (el) => el.textContent)).split("Nobody has answered").length, 2);

  await holder.click("[data-do=duty-done]");
  await holder.wait(() => !document.querySelector(".talks").textContent.includes("The fire is out"));
  await asker.say(room, "It burns again");
  await holder.shows("It burns again", ".talks");
  ok("Done closes the conversation until the next question");

  assert.doesNotMatch(nextHolder.log, /fire is out|burns again/);
  assert.doesNotMatch(otherAsker.log, /Printer|Scanner|Bring water|fire is out|burns again/);
  assert.doesNotMatch(await asker.received(), /salary/);
  assert.equal(muster("audit", "list", duty).match(new RegExp(`duty\\.(take|hand-over).*${duty}`, "g")).length, 3);
  ok("no former holder or other asker has received a question, and the takeovers are audited");
} catch (e) {
  complain(e.stack);
  for (const page of pages) complain((await page.evaluate(() => document.body.innerText).catch(() => "")).replaceAll("\n", " | ").slice(-1200));
}
for (const child of children) child.kill();
await browser.close();
if (killed) demo("node", String(killed));
for (const p of new Set(problems)) console.log("FAIL " + p);
process.exit(problems.length ? 1 : 0);
