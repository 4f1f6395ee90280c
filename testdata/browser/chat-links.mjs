// xmpp: links, as a browser hands them to the web chat, and the numbers of the personal directory. SHOTS=DIR also saves screenshots.

import assert from "node:assert/strict";

import { screenshots } from "./chat-calls-devices.mjs";
import { colleague, createUser, device } from "./chat-devices.mjs";
import { browse, inspectPage, xml } from "./desk.mjs";

const problems = [], complain = (text) => problems.push(text), { browser } = await browse(complain);
try {
  const [annUser, ben] = ["Ann", "Ben"].map(createUser), own = await colleague(annUser), room = await (await colleague(ben)).createRoom("Links");
  const ann = await device(browser, annUser, { complain });

  await ann.page.evaluate(() => {
    const register = navigator.registerProtocolHandler.bind(navigator);
    navigator.registerProtocolHandler = (...args) => { register(...args); window.handler = args; };
  });
  await ann.click("[data-do=settings]");
  await ann.click("[data-do=handle-links]");
  const [scheme, template] = await ann.page.evaluate(() => window.handler);
  assert.equal(scheme, "xmpp");

  const follow = async (link) => {
    await ann.page.goto("about:blank");
    await ann.page.goto(template.replace("%s", encodeURIComponent(link)));
  };
  await follow(`xmpp:${ben.jid.toUpperCase()}?message;body=Call%20me%3B%20now`);
  await ann.shows("Ben", "#talk h1");
  await ann.wait(() => document.querySelector("#text").value === "Call me; now");
  assert.equal(await ann.page.$(".msg"), null);
  await follow(`xmpp:${room}?join`);
  await ann.click("#sheet [data-do=join]");
  await ann.shows("Links", "#talk h1");
  await follow("xmpp:%E0%A4%A");
  await ann.shows("This link is invalid", "#sheet");
  await ann.click("#sheet [data-do=close]");
  console.log("ok   xmpp: links open a chat with a draft, and offer a room");

  for (let n = 0; n < 60; n++) {
    const fields = [xml("display-name", {}, `Supplier ${n}`), xml("company", {}, "Acme"), xml("work-phone", {}, `+1 408 555-01${n}`), xml("email", {}, `s${n}@acme.example`)];
    await own.client.iqCaller.set(xml("directory", "urn:muster:directory:0", xml("add", { id: `s${n}` }, ...fields)));
  }
  await ann.click("#tab-contacts");
  await ann.click("[data-do=personal-directory]");
  await ann.shows("60 of 60", "#sheet");
  await screenshots(ann, "personal-directory");
  await inspectPage(ann.page, "the personal directory", problems);
  await ann.page.type("#personal-search", "supplier 59");
  await ann.shows("1 of 60", "#sheet");
  assert.equal(await ann.page.$eval(".personal-ways a", (a) => a.href), "tel:+14085550159");
  await ann.click(".personal-directory [data-do=edit-personal]");
  await screenshots(ann, "personal-contact");
  console.log("ok   the personal directory is listed, searched and dialed");
} catch (e) {
  complain(e.stack);
}
await browser.close();
for (const p of new Set(problems)) console.log("FAIL " + p);
process.exit(problems.length ? 1 : 0);
