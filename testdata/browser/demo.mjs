// A visitor follows the last lines of `make run DEMO=1`: she reads, writes, kills her node and writes again.
//
//     node demo.mjs OUTPUT [DIR]
//
// OUTPUT is a file with what the demo printed. DIR receives the README's two pictures.

import assert from "node:assert/strict";
import { execFileSync } from "node:child_process";
import { mkdirSync, readFileSync } from "node:fs";
import { join } from "node:path";

import { device, eventually } from "./chat-devices.mjs";
import { browse, cluster, console_, demo, logIn, muster, says } from "./desk.mjs";

const [output, pictures] = process.argv.slice(2);
const problems = [], complain = (text) => problems.push(text);
const { browser, page: overview } = await browse(complain);
const { domain, nodes } = cluster(), release = `release@conference.${domain}`;

async function capture(page, name, dir = process.env.SHOTS) {
  if (!dir) return;
  mkdirSync(dir, { recursive: true });
  await page.bringToFront();
  await page.screenshot({ path: join(dir, `${name}.png`) });
}

try {
  const [, address, user, password, kill] = await eventually(async () => {
    const found = /https:\/\/(\S+)\/chat\/\n +user (\w+), password (\w+)\n.*\n +(kill -9 .*)\n$/.exec(readFileSync(output, "utf8"));
    assert(found, "the output does not end with the chat's URL, a login and the kill command");
    return found;
  });
  const node = nodes.findIndex((n) => n.addresses.https === address);

  await logIn(overview);
  await eventually(async () => {
    await overview.goto(console_());
    await capture(overview, "1-console");
    assert.match(await overview.$eval("#other", (el) => el.innerText), /Installation checklist\s+Finished/);
    assert.doesNotMatch(await overview.$eval("main", (el) => el.innerText), /Finish the installation|failed over|is down/);
    assert.equal(await overview.$(".day .bad"), null, "the overview shows an outage");
  });
  console.log("ok   demo: the installation is finished, and no node has failed");

  const context = await browser.createBrowserContext();
  await context.overridePermissions(`https://${address}`, ["notifications"]);
  // The demo has Web Push on. This context is incognito, where Chromium logs that it refuses a subscription.
  const unlessPush = (text) => /does not support the Push API in incognito mode/.test(text) || complain(text);
  const alice = await device(browser, { jid: user, password }, { node, context, complain: unlessPush });
  const words = () => alice.page.$eval(".words", (el) => el.innerText);
  /** Waits until the open conversation has each text once, in this order. */
  const reads = (...texts) => eventually(async () => {
    const shown = await words(), places = texts.map((text) => shown.indexOf(text));
    assert(places.every((at, i) => at > (places[i - 1] ?? -1)), `${texts.join(" | ")} is not the order of:\n${shown}`);
    assert.equal(shown.lastIndexOf(texts.at(-1)), places.at(-1), `${texts.at(-1)} is repeated`);
  });
  await alice.page.setViewport(overview.viewport());
  await alice.shows("Release 4.2", ".talks");
  await capture(alice.page, "2-welcome");
  for (const [colleague, state] of [["olga", "In a meeting"], ["carol", "On the phone"]]) {
    await alice.open(`${colleague}@${domain}`);
    await alice.shows(state, "#talk");
    await capture(alice.page, `3-${colleague}`);
  }

  await alice.click("[data-do=leap]");
  await alice.page.locator("#seek").fill("support agent");
  await alice.shows("Grace Kim", "#found");
  await alice.page.locator("#seek").fill("support");
  await alice.click("#found [data-do=group-card]");
  await alice.click("[data-do=follow]");
  await alice.shows("Unfollow", "#sheet");
  await alice.click("#sheet [data-do=close]");
  await alice.click("[data-do=show-request]");
  await alice.shows("This room is for announcements", ".barred");
  for (const language of ["de", "es", "fr", "ja", "zh-CN", "en"]) {
    const texts = language === "en" ? {} : JSON.parse(readFileSync(new URL(`../../edges/http/chat/static/locales/${language}.json`, import.meta.url)));
    await alice.page.evaluate((name) => { localStorage.setItem("muster-chat.language", JSON.stringify(name)); }, language);
    await alice.page.reload();
    await alice.shows(texts["I have read this"] ?? "I have read this", "[data-do=acknowledge]");
    await capture(alice.page, `3-news-${language}`);
  }
  await alice.click("[data-do=acknowledge]");
  await reads("The VPN moves", "You acknowledged this");
  assert.match(muster("room", "acknowledgements", `news@conference.${domain}`), /\b13 +15\b/);
  console.log("ok   demo: she finds a department, follows it and acknowledges an announcement");

  await alice.open(release);
  await reads("Two things still block", "The import is fixed", "The translation just came back", "Release notes 4.2.txt", "Shall we ship on Thursday?");
  console.log("ok   demo: the history is in order, with a colleague in a meeting and one on the phone");

  await alice.say(release, "Yes, let's ship it. Great work, everyone!");
  await reads("Great work, everyone!", "Thursday it is");
  await capture(alice.page, "4-room");
  await capture(alice.page, "chat", pictures);
  await alice.say(`emma@${domain}`, "Lead with the import, please.");
  await reads("Lead with the import, please.", "The import it is");
  await alice.click("[data-do=add-people]");
  await alice.page.locator("#seek").fill(`hugo@${domain}`);
  for (const selector of ["[data-do=pick][aria-selected=true][data-jid^='hugo@']", ".picked [title^='hugo@']"]) {
    await alice.page.waitForSelector(selector);
    await alice.page.keyboard.press("Enter");
  }
  await alice.wait(() => location.hash.includes("group-chat-"));
  await alice.say(await alice.page.evaluate(() => decodeURIComponent(location.hash.slice(1))), "Lunch, Hugo?");
  await reads("Lunch, Hugo?", "I'd take the curry");
  console.log("ok   demo: colleagues answer in a room, a chat and a new group chat");

  await alice.click("[data-do=duties]");
  await alice.shows("On duty: Grace Kim", ".duties");
  await alice.click(".duties [data-do=duty-write]");
  await alice.wait(() => location.hash.includes("duty~"));
  await alice.say(await alice.page.evaluate(() => decodeURIComponent(location.hash.slice(1))), "My printer is broken.");
  await reads("My printer is broken.", "Grace Kim", "I've opened a ticket");
  await capture(alice.page, "4-service-desk");
  console.log("ok   demo: the service desk answers");

  if (pictures) {
    await overview.goto(console_());
    await capture(overview, "console", pictures);
    await alice.page.bringToFront();
  }

  execFileSync("sh", ["-c", kill]);
  await alice.say(`emma@${domain}`, "Are you still there?");
  await reads("The import it is", "Are you still there?", "Yes, still here");
  await alice.say(`daniel@${domain}`, "Coffee?"); // he was on the killed node too
  await reads("Coffee?", "Give me five minutes");
  await alice.open(`emma@${domain}`);
  await reads("Yes, still here");
  await capture(alice.page, "5-after-kill");
  await overview.bringToFront();
  await overview.setViewport({ width: 1280, height: 800 });
  await says(overview, `Node ${nodes[node].name} is down`);
  await capture(overview, "6-console-after-kill");
  console.log("ok   demo: the chat continues through kill -9");

  demo("node", String(node + 1));
  await eventually(async () => assert(JSON.parse(muster("status", "--json")).nodes.every((n) => n.up)));
  execFileSync("sh", ["-c", kill]);
  await alice.say(release, "@Keiko Tanaka thanks for the translation");
  await reads("thanks for the translation", "You're welcome!");
  await capture(alice.page, "7-after-second-kill");
  console.log("ok   demo: the same command kills the restarted node");
} catch (e) {
  problems.push(e.stack);
}
await browser.close();
for (const p of new Set(problems)) console.log("FAIL " + p);
process.exit(problems.length ? 1 : 0);
