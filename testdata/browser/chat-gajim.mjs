// A conversation between the web chat and Gajim, which is operated with pointer and keyboard.

import assert from "node:assert/strict";
import { once } from "node:events";
import { readFileSync, writeFileSync } from "node:fs";
import { join } from "node:path";
import { setTimeout as sleep } from "node:timers/promises";
import { connect } from "node:tls";

import { createUser, device, eventually } from "./chat-devices.mjs";
import { browse, cluster } from "./desk.mjs";
import { desktop } from "./desktop.mjs";

const TYPING_MS = 2000; // until screen.json shows what was typed

const problems = [], complain = (text) => problems.push(text), { domain, nodes: [{ addresses }] } = cluster();
const [ann, ben, carla, dan] = ["Ann", "Ben", "Carla", "Dan"].map(createUser);
const step = async (name, fn) => { await fn(); console.log(`ok   gajim: ${name}`); };
const { browser } = await browse(complain), screen = await desktop("gajim");

/** @type {() => {kind: string, text: string, x: number, y: number}[]} */
const widgets = () => JSON.parse(readFileSync(join(screen.home, "screen.json")));

const gajim = {
  async start() {
    const [host, port] = addresses.client_tls.split(":"), socket = connect({ host, port: Number(port), servername: domain });
    await once(socket, "secureConnect");
    writeFileSync(join(screen.home, "server.pem"), socket.getPeerX509Certificate().toString());
    socket.destroy();

    screen.start("python3", "-c", readFileSync(new URL("observed_gajim.py", import.meta.url), "utf8"), ben.jid, ben.password, addresses.client);
  },
  /** @param {string} wanted a part of a text, or a widget's class */
  shows: (wanted) => eventually(async () => {
    const all = widgets(), found = all.findLast(({ kind, text }) => kind === wanted || text.includes(wanted));
    assert.ok(found, `Gajim does not show “${wanted}”: ${all.map(({ text }) => text).filter(Boolean).join(" | ")}`);
    return found;
  }),
  /** @type {(wanted: string, result: string) => Promise<void>} Clicks until the result is shown, because widgets slide into place. */
  async click(wanted, result) {
    await this.shows(wanted);
    await eventually(async () => {
      const find = (part) => widgets().findLast(({ kind, text }) => kind === part || text.includes(part)), at = find(wanted);
      if (at) screen.run("xdotool", "mousemove", String(at.x), String(at.y), "click", "1");
      assert.ok(find(result), `Gajim does not show “${result}”: ${widgets().map(({ text }) => text).filter(Boolean).join(" | ")}`);
    });
  },
  /** @param {string} text Typed again until the input has it, because keys are lost while a chat opens. */
  async say(text) {
    const typed = () => widgets().findLast(({ kind }) => kind === "MessageInputTextView")?.text;
    await eventually(async () => {
      await this.click("MessageInputTextView", "MessageInputTextView");
      screen.run("xdotool", "key", "ctrl+a");
      screen.run("xdotool", "type", text);
      await sleep(TYPING_MS);
      assert.equal(typed(), text, "the text in Gajim's input");
    });
    screen.run("xdotool", "key", "Return");
  },
};

try {
  await gajim.start();
  const { page, click, shows, say, wait } = await device(browser, ann, { complain });
  const add = async ({ jid }) => {
    await click("[data-do=invite], [data-do=add-people]");
    await page.locator("#seek").fill(jid);
    await click(`[data-do=pick][data-jid="${jid}"]`);
    await page.waitForSelector(`.picked [title="${jid}"]`);
    await click("[data-do=picked]");
  };

  await step("a chat", async () => {
    await say(ben.jid, "good morning");
    await gajim.click("good morning", "MessageInputTextView");
    await gajim.say("hello from the desk");
    await shows("hello from the desk");
  });

  let group;
  await step("a group chat has a title in Gajim, and the account's name in the web chat", async () => {
    await add(carla);
    await shows("Ben, Carla", "#talk h1");
    group = await page.evaluate(() => decodeURIComponent(location.hash.slice(1)));
    await shows("Ben", "[data-key=here]");
    await say(group, "lunch at one?");
    await gajim.click("lunch at one?", "GroupchatRoster");
    await gajim.shows("Ann, Carla");

    await gajim.say("yes please");
    await shows("yes please");
    await wait(() => document.querySelector(".words .faced h3")?.textContent === "Ben");
  });

  await step("both say that a user was added", async () => {
    await add(dan);
    await shows("Dan was added to the group chat.");
    await gajim.shows("Dan was added to the group chat.");
    await gajim.shows("Ann, Carla, Dan");
  });

  await step("a new message invites the member who has closed the group chat", async () => {
    screen.run("xdotool", "key", "ctrl+w");
    await shows("Ben", "[data-key=absent]");
    await say(group, "the customer is here");
    await gajim.click("AccountAvatar", "Invitation Received");
    await gajim.click("Show", "Do you want to join?");
    await gajim.click("Join", "the customer is here");
  });
  assert.deepEqual(problems, []);
} finally {
  await Promise.all([browser.close(), screen.close()]);
}
