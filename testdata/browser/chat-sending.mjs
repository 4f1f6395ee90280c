// Sending in the web chat: refused messages, drafts that stay with their conversation, namesakes, and "Add people".
// With SHOTS=DIR, each inspected view is saved there for desktop and phone, in both themes.

import assert from "node:assert/strict";
import { join } from "node:path";

import { colleague, createUser, device, eventually, tag, MUC } from "./chat-devices.mjs";
import { axe, browse, cluster, muster, xml } from "./desk.mjs";

const problems = [], complain = (text) => problems.push(text);
const [ann, ben, carla] = ["Ann", "Ben", "Carla"].map(createUser);
const { browser } = await browse(complain);

/** @type {(name: string, run: () => Promise<unknown>) => Promise<void>} */
const step = async (name, run) => {
  const start = Date.now();
  await run();
  console.log(`ok   chat: ${name} (${((Date.now() - start) / 1000).toFixed(1)} s)`);
};

try {
  const peers = await Promise.all([ben, carla].map(colleague)), [toBen, toCarla] = peers.map(({ client }) => {
    const messages = [];
    client.on("stanza", (s) => { if (s.getChild("body")) messages.push(s); });
    return messages;
  });
  const bodies = (messages) => messages.map((s) => s.getChildText("body"));
  const block = (verb) => peers[0].client.iqCaller.set(xml(verb, "urn:xmpp:blocking", xml("item", { jid: ann.jid })));
  const { page, url, wait, click, shows, open, say, join: joinRoom } = await device(browser, ann, { complain });
  const draft = () => page.$eval("#text", (el) => el.value);
  const switchTo = async (jid, name) => { await open(jid); await shows(name, "#talk h1"); await page.focus("#text"); };

  /** @type {(name: string) => Promise<void>} */
  const inspect = async (name) => {
    await page.evaluate(axe);
    for (const width of [390, 1360]) {
      await page.setViewport({ width, height: 800 });
      for (const value of ["dark", "light"]) {
        await page.emulateMediaFeatures([{ name: "prefers-color-scheme", value }, { name: "prefers-reduced-motion", value: "reduce" }]);
        const { violations } = await page.evaluate(() => window.axe.run("#talk", { resultTypes: ["violations"] }));
        for (const v of violations.filter(({ impact }) => ["serious", "critical"].includes(impact))) complain(`${name}: ${v.help}: ${v.nodes[0].html}`);
        if (process.env.SHOTS) await page.screenshot({ path: join(process.env.SHOTS, `sending-${name}-${width}-${value}.png`) });
      }
    }
  };

  await step("a refused message stays across a reload, and is sent only by the user", async () => {
    await peers[0].post(ann.jid, ["Anything for the night shift?"]);
    await block("block");
    await say(ben.jid, "Pump 3 stays off");
    await shows("Not sent");
    const reason = await page.$eval(".far .state", (el) => el.textContent);
    await block("unblock");
    await page.reload();
    await shows(reason);
    await say(ben.jid, "Are you there?");
    await eventually(async () => assert.deepEqual(bodies(toBen), ["Are you there?"]));
    await inspect("refused");
    await click("[data-do=retry]");
    await eventually(async () => assert.deepEqual(bodies(toBen), ["Are you there?", "Pump 3 stays off"]));
  });

  await step("another tab takes over the refused message of a closed one", async () => {
    await block("block");
    const tab = await page.browserContext().newPage();
    await tab.goto(`${url}#${encodeURIComponent(ben.jid)}`);
    await tab.locator("#text").fill("From the second tab");
    await tab.keyboard.press("Enter");
    await tab.waitForSelector("[data-do=retry]");
    await tab.close();
    await wait(() => Object.keys(localStorage).some((key) => key.endsWith(".refused.0")));
    await shows("From the second tab");
    await click("[data-do=drop]");
    await wait(() => document.querySelector("#text").value === "From the second tab");
    await page.locator("#text").fill("");
    await wait(() => !Object.keys(localStorage).some((key) => key.includes(".refused.")));
    await block("unblock");
  });

  await step("neither undo nor unfinished IME input carries text to another conversation", async () => {
    const devtools = await page.createCDPSession();
    await switchTo(ben.jid, "Ben");
    await page.keyboard.sendCharacter("private ");
    await devtools.send("Input.imeSetComposition", { text: "にほ", selectionStart: 2, selectionEnd: 2 });
    await peers[0].post(ann.jid, ["A message during the input"]);
    await shows("during the input");
    await devtools.send("Input.imeSetComposition", { text: "にほん", selectionStart: 3, selectionEnd: 3 });
    assert.equal(await draft(), "private にほん");
    await switchTo(carla.jid, "Carla");
    await page.evaluate(() => { document.execCommand("undo"); document.execCommand("redo"); });
    assert.equal(await draft(), "");
    await say(carla.jid, "Hello");
    await eventually(async () => assert.deepEqual(bodies(toCarla), ["Hello"]));
    await switchTo(ben.jid, "Ben");
    assert.equal(await draft(), "private にほん");
  });

  await step("a chat offers to add people", async () => {
    await click("#talk > header [data-do=add-people]");
    await shows("This starts a group chat with Ben", "dialog[open]");
    await page.keyboard.press("Escape");
  });

  const room = await peers[1].createRoom("Ward");
  await step("the mention picker tells namesakes apart", async () => {
    const namesakes = ["lee", "slee"].map((name) => `${name}-${tag}@${cluster().domain}`);
    for (const jid of namesakes) muster("user", "create", jid, "--name", "Sam Lee");
    for (const [jid, affiliation] of [[ann.jid, "admin"], ...namesakes.map((member) => [member, "member"])]) {
      if (jid === ann.jid) await joinRoom(room);
      await peers[1].client.iqCaller.set(xml("query", MUC + "#admin", xml("item", { affiliation, jid })), room);
    }
    await page.reload();
    await page.waitForSelector("[data-do=members]");
    assert.equal(await page.$("#talk > header [data-do=add-people]"), null);
    await page.focus("#text");
    await page.keyboard.sendCharacter("@sam");
    for (const jid of namesakes) await shows(jid, ".picker");
    await inspect("namesakes");
    await page.locator(`.picker small[title^="${namesakes[1]}"]`).click();
    await page.keyboard.press("Enter");
    await eventually(async () => assert.deepEqual(toCarla.at(-1).getChildren("reference").map((r) => r.attrs.uri), [`xmpp:${namesakes[1]}`]));
  });

  await step("a refused message outlasts its room", async () => {
    await page.focus("#text");
    await page.keyboard.sendCharacter("long ".repeat(60_000));
    await page.keyboard.press("Enter");
    await shows("too long");
    await peers[1].client.iqCaller.set(xml("query", MUC + "#owner", xml("destroy")), room);
    await shows("deleted", ".barred");
    await page.reload();
    await shows("too long");
    await page.waitForSelector(".barred:not([hidden])");
    await click("[data-do=drop]");
    await click(".barred [data-do=leave-now]");
    await page.waitForSelector(".hello h1");
  });
  await Promise.all(peers.map(({ client }) => client.stop()));
} catch (e) {
  complain(e.stack);
}
await browser.close();
for (const p of new Set(problems)) console.log("FAIL " + p);
process.exit(problems.length ? 1 : 0);
