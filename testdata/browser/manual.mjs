// An administrator reads and searches the manual in the console. It inspects one page of each kind; docs/docs_test.go checks all links.

import assert from "node:assert/strict";

import { browse, console_, inspectPage, logIn, press, says } from "./desk.mjs";

/** @type {string[]} */
const problems = [];
const { browser, page } = await browse((text) => problems.push(text));

/** @returns {Promise<string>} the text of the heading or row that the URL names */
const target = () => page.$eval(":target", (element) => element.innerText);

try {
  await logIn(page);
  await page.goto(console_() + "deleted-users");
  await press(page, ".page-help");
  assert.equal(await target(), "Delete and restore a user");

  await page.type("[name=search]", "majority-at-risk");
  await press(page, "[role=search] button");
  await says(page, "Alarm reference");
  await inspectPage(page, "search results", problems);
  await press(page, ".hits a");
  assert.match(await target(), /^majority-at-risk/);
  await inspectPage(page, "the alarm reference", problems);

  for (const name of ["operator/how-it-works.md", "operator/console.md", "operator/planning.md"]) {
    const answer = await page.goto(console_() + "manual/" + name);
    assert.equal(answer.status(), 200);

    const broken = await page.$$eval("img", (all) => all.filter((img) => !img.naturalWidth).map((img) => img.src));
    assert.deepEqual(broken, []);
    await inspectPage(page, name, problems);
  }
} catch (e) {
  problems.push(`${page.url()}: ${e.stack}`);
}

await browser.close();
for (const problem of new Set(problems)) console.log("FAIL " + problem);
if (!problems.length) console.log("ok   the manual");
process.exit(problems.length ? 1 : 0);
