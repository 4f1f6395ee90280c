// An ejabberd dump is imported through the console, and a user with only SCRAM-SHA-1 credentials logs in to the web chat.

import { fileURLToPath } from "node:url";

import { browse, cluster, console_, inspectPage, logIn, muster, press, says } from "./desk.mjs";

const problems = [], { domain, nodes } = cluster();
const { browser, page } = await browse((text) => problems.push(text));
try {
  await logIn(page);
  await page.goto(console_() + "migration");
  await (await page.$("#file")).uploadFile(fileURLToPath(new URL("../../internal/migrate/testdata/ejabberd.dump", import.meta.url)));
  await press(page, "form.form button.main");
  await says(page, "Dry run finished");
  await inspectPage(page, "a migration's report", problems);
  await press(page, "#job button.main");
  await says(page, "The import is finished");

  await page.goto(`https://${nodes[0].addresses.https}/chat/`);
  await page.locator("#name").fill(`anna.ejabberd@${domain}`);
  await page.locator("#pass").fill("old anna secret");
  await page.keyboard.press("Enter");
  await page.waitForFunction(() => document.querySelector("#chat:not([hidden])")?.textContent.includes("Bén"), { polling: 200 });
  console.log("ok   migration: a dump is imported in the console, and its user logs in to the web chat");
  await page.goto("about:blank");
  muster("room", "destroy", `office.ejabberd@conference.${domain}`);
  for (const name of ["anna", "ben", "cleo"]) muster("user", "delete", "--yes", `${name}.ejabberd@${domain}`);
} catch (e) {
  problems.push(`${page.url()}: ${e.stack}`);
}
await browser.close();
for (const p of new Set(problems)) console.log("FAIL " + p);
process.exit(problems.length ? 1 : 0);
