// What the single sign-on tests share: the steps of an administrator and of a chat user, whichever the IdP is.

import assert from "node:assert/strict";
import { readFileSync } from "node:fs";
import { createServer } from "node:net";

import { PATIENCE, cluster, console_, inspectPage, muster, says } from "./desk.mjs";

export const origin = (node = 0) => "https://" + cluster().nodes[node].addresses.https;

export async function step(name, fn) {
  const start = Date.now();
  await fn();
  console.log(`ok   sso: ${name} (${((Date.now() - start) / 1000).toFixed(1)} s)`);
}

export async function until(what, check, patience = PATIENCE) {
  for (const end = Date.now() + patience; !(await check().catch(() => false));) {
    if (Date.now() > end) throw new Error(`${what}: not within ${patience / 1000} s`);
    await new Promise((r) => setTimeout(r, 100));
  }
}

export const freePort = () => new Promise((resolve) => {
  const server = createServer().listen(0, "127.0.0.1", () => { const { port } = server.address(); server.close(() => resolve(port)); });
});

const labelled = (label) => `::-p-xpath(//*[@id = //label[normalize-space(text()) = "${label}"]/@for])`;

/** Drives a page. Waits survive the redirects to and from the IdP. */
export function driver(page) {
  const d = {
    click: (text) => page.locator(`::-p-xpath(//main//*[self::a or self::button][normalize-space(.) = "${text}"])`).click(),
    fill: (label, value) => page.locator(labelled(label)).fill(value),
    reaches: (text) => until(`a page with "${text}"`, () => page.evaluate((t) => document.readyState === "complete" && document.body.innerText.includes(t), text))
      .catch(async (error) => { throw new Error(`${error.message}; ${page.url()} says: ${await page.evaluate(() => document.body.innerText)}`); }),
    setup: () => page.goto(console_() + "integrations/sso"),

    /** Answers the IdP's login form. */
    async authenticate({ name, password }) {
      await page.locator("#username").fill(name);
      await page.locator("#password").fill(password);
      await page.keyboard.press("Enter");
    },

    /** Returns what the page's download button yields. */
    spMetadata: () => page.$eval('form[action$="/sso/metadata"]', async (form) => (await fetch(form.action, { method: "POST" })).text()),

    async enable(metadataURL, administrator, problems) {
      await d.setup();
      await d.fill("Or metadata URL (refreshed every hour)", metadataURL);
      await d.click("Import IdP metadata");
      await d.reaches("The IdP metadata was imported.");
      assert(await page.$('form[action$="/sso/enable"] button:disabled'), "it can be enabled without a test login");
      await d.click("Run a test login");
      await d.authenticate(administrator);
      await d.reaches("Attributes from the IdP");
      await says(page, "Test login passed");
      await inspectPage(page, "the test login's result", problems);
      await d.click("Continue");
      await d.click("Enable single sign-on");
      await d.reaches("Single sign-on is enabled.");
      await inspectPage(page, "the single sign-on page", problems);
    },

    async logOut() {
      await page.locator('form[action="/console/logout"] button').click();
      await d.reaches("Log in with single sign-on");
    },

    online: (jid) => until(`${jid} has a chat session`, async () => /chat/.test(muster("sessions", "list", jid))),

    /** Logs in with Strophe.js and OAUTHBEARER, and returns the bound JID or "refused". */
    async strophe(url, jid, token) {
      await page.goto(origin() + "/console/login");
      await page.evaluate(readFileSync(process.env.BROWSER_MODULES + "/node_modules/strophe.js/dist/strophe.umd.min.js", "utf8"));
      return page.evaluate((...[service, user, secret]) => new Promise((resolve) => {
        const { Strophe } = globalThis;
        const c = new Strophe.Connection(service, { mechanisms: [Strophe.SASLOAuthBearer] });
        c.connect(user, secret, (status) => {
          if (status === Strophe.Status.CONNECTED) resolve(c.jid.split("/")[0]);
          if ([Strophe.Status.AUTHFAIL, Strophe.Status.DISCONNECTED].includes(status)) resolve("refused");
        });
      }), url, jid, token);
    },
  };
  return d;
}
