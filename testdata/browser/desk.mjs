// A browser at the console of a demo cluster, and clients of its people.

import { execFileSync } from "node:child_process";
import { readFileSync } from "node:fs";
import { createRequire } from "node:module";
import { dirname } from "node:path";
import { pathToFileURL } from "node:url";

const require = createRequire(process.env.BROWSER_MODULES + "/");
export const { default: puppeteer } = await import(pathToFileURL(require.resolve("puppeteer-core")));
const { client, xml } = await import(pathToFileURL(require.resolve("@xmpp/client")));
export const axe = readFileSync(require.resolve("axe-core/axe.min.js"), "utf8");

export const PATIENCE = 60_000; // for anything that takes time on a slow machine

export const cluster = () => JSON.parse(readFileSync(process.env.CLUSTER)); // afresh: process ids change
export const console_ = () => "https://" + cluster().nodes[0].addresses.https + "/console/";
export const muster = (...args) => execFileSync(process.env.BIN + "/muster", ["--data", cluster().nodes[0].data, ...args], { encoding: "utf8" });
export const demo = (...args) => execFileSync(process.env.BIN + "/muster", ["demo", ...args, "--dir", dirname(process.env.CLUSTER), "--binary", process.env.BIN + "/musterd"], { encoding: "utf8" });

/** Returns a browser whose problems are told to complain. args: further ones for Chromium. */
export async function browse(complain, args = []) {
  const browser = await puppeteer.launch({ executablePath: "/usr/bin/chromium", args: ["--no-sandbox", "--disable-dev-shm-usage", ...args], acceptInsecureCerts: true, protocolTimeout: PATIENCE });
  const page = await browser.newPage();
  page.setDefaultTimeout(PATIENCE);
  page.on("pageerror", (e) => complain(`${page.url()}: ${e.message}`));
  page.on("console", (m) => { if (m.type() === "error" && /Content.Security|Refused/.test(m.text())) complain(`${page.url()}: ${m.text()}`); });
  await page.setExtraHTTPHeaders({ "Accept-Language": "en" });
  await page.setViewport({ width: 1440, height: 900 });
  return { browser, page };
}

/** Starts Firefox, which reaches only loopback. preferences: further ones. */
export const firefox = (preferences) => puppeteer.launch({
  browser: "firefox", executablePath: process.env.FIREFOX ?? "/usr/bin/firefox-esr", acceptInsecureCerts: true, timeout: 2 * PATIENCE, protocolTimeout: PATIENCE,
  extraPrefsFirefox: { "network.dns.disabled": true, "network.proxy.type": 0, "network.manage-offline-status": false, "focusmanager.testmode": true, ...preferences },
});

/** Holds a page to what all of them promise. */
export async function inspectPage(page, path, problems) {
  await page.evaluate(axe);
  // A theme changes only colors, so the second one needs only those rules.
  for (const [theme, rules] of [["light", {}], ["dark", { runOnly: ["color-contrast", "link-in-text-block"] }]]) {
    await page.emulateMediaFeatures([{ name: "prefers-color-scheme", value: theme }]);
    const violations = await page.evaluate(async (options) => {
      // A live update can replace elements during the run, and a detached element has no background.
      const found = await axe.run(document, { resultTypes: ["violations"], elementRef: true, ...options });
      const attached = (v) => v.nodes.filter((n) => v.id !== "color-contrast" || n.element.isConnected).map(({ target }) => ({ target }));
      return found.violations.map((v) => ({ impact: v.impact, help: v.help, nodes: attached(v) })).filter((v) => v.nodes.length > 0);
    }, rules);
    for (const v of violations.filter((v) => ["serious", "critical"].includes(v.impact)))
      problems.push(`${path} (${theme}): ${v.help}: ${v.nodes.map((n) => n.target).slice(0, 3).join(", ")}`);
  }
  for (const width of [360, 1366]) {
    await page.setViewport({ width, height: 900 });
    const over = await page.evaluate(() => document.documentElement.scrollWidth - innerWidth);
    if (over > 0) problems.push(`${path}: ${over} px too wide at ${width} px`);
  }
  const cut = await page.evaluate(() => Math.max(0, ...[...document.querySelectorAll("table")].map((t) => t.offsetWidth - (t.parentElement?.clientWidth ?? 0))));
  if (cut > 1) problems.push(`${path}: a table is ${cut} px too wide at 1366 px`);
  await page.setViewport({ width: 1440, height: 900 });
}

/** Presses a button or a link, and waits for the next page. */
export async function press(page, selector) {
  await Promise.all([page.waitForNavigation(), page.click(selector)]);
}

/** Presses what a person reads. */
export async function choose(page, text) {
  await Promise.all([page.waitForNavigation(), page.locator(`::-p-xpath(//main//*[self::a or self::button][contains(., "${text}")])`).click()]);
}

export async function logIn(page, user = cluster().admin) {
  await page.goto(console_());
  await page.type("#name", user.jid.split("@")[0]);
  await page.type("#pass", user.password);
  await press(page, "form button.main");
}

/** Waits until the page says something. Its live parts come by themselves. */
export const says = (page, text) => page.waitForFunction((t) => document.querySelector("main")?.innerText.includes(t), { polling: 500 }, text);

/** Logs somebody in over XMPP, with a presence. The error is the server's. */
export async function chat({ jid, password }, { node = 0, resource = "desk", show, status } = {}) {
  const [username, domain] = jid.split("@");
  const xmpp = client({ service: "xmpp://" + cluster().nodes[node].addresses.client, domain, username, password, resource,
    credentials: (authenticate) => authenticate({ username, password }, "PLAIN", xml("user-agent", { id: crypto.randomUUID() })) }); // its SCRAM can outlast the login timeout on a busy machine
  xmpp.timeout = PATIENCE; // two seconds else
  xmpp.reconnect.stop();
  const { handlers } = xmpp.iqCaller, expectReply = handlers.set.bind(handlers);
  handlers.set = (id, reply) => { reply.promise.catch(() => {}); return expectReply(id, reply); }; // an error can arrive before iqCaller awaits it
  xmpp.on("error", () => {}); // start() throws it
  await xmpp.start();
  await xmpp.send(xml("presence", {}, show ? xml("show", {}, show) : null, status ? xml("status", {}, status) : null));
  return xmpp;
}
export { xml };
