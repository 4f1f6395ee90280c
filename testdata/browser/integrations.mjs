// An administrator configures LDAP, CUCM and a SIP trunk, each on its own page and by its labels alone, then manages a room.

import assert from "node:assert/strict";
import { spawn } from "node:child_process";
import { once } from "node:events";
import { writeFileSync } from "node:fs";
import { dirname, join } from "node:path";

import { PATIENCE, browse, choose, cluster, console_, inspectPage, logIn, muster, press, says } from "./desk.mjs";

const problems = [], simulators = [], dir = dirname(process.env.CLUSTER);
const { browser, page } = await browse((text) => problems.push(text));
const step = async (name, fn) => {
  const start = Date.now();
  await fn();
  console.log(`ok   ${name} (${((Date.now() - start) / 1000).toFixed(1)} s)`);
};

/** Starts a simulator of muster demo and returns what it printed. */
function simulate(...args) {
  const child = spawn(process.env.BIN + "/muster", ["demo", ...args, "--dir", dir], { stdio: ["ignore", "pipe", "inherit"] });
  simulators.push(child);
  return new Promise((resolve, reject) => {
    let text = "";
    child.stdout.on("data", (part) => { if ((text += part).includes("Ctrl-C")) resolve(text); });
    child.on("exit", () => reject(new Error(`demo ${args[0]} ended: ${text}`)));
    setTimeout(() => reject(new Error(`demo ${args[0]} did not start: ${text}`)), PATIENCE).unref();
  });
}
async function stop(child) {
  if (child.exitCode === null && child.kill("SIGINT")) await once(child, "exit");
}

async function open(group, title) {
  await page.goto(console_());
  await page.locator(`::-p-xpath(//nav//summary[contains(., "${group}")])`).click();
  await Promise.all([page.waitForNavigation(), page.locator(`::-p-xpath(//nav//details[@open]//a[. = "${title}"])`).click()]);
}
async function addIntegration(title) {
  await open("Integrations", "Add an integration");
  await inspectPage(page, "Add an integration", problems);
  await press(page, `::-p-xpath(//main//h2/a[. = "${title}"])`);
}
const field = (label) => `::-p-xpath(//*[@id = //label[normalize-space(text()) = "${label}"]/@for])`;
const fill = (label, value) => page.locator(field(label)).fill(value);
const upload = async (label, path) => (await page.$(`::-p-xpath(//label[. = "${label}"]/..//input[@type="file"])`)).uploadFile(path);
const button = (text) => `::-p-xpath(//main//button[. = "${text}"])`;
const setting = (name) => muster("settings", "get", name).trim();

async function test(verdict, ...texts) {
  await page.click(button("Test connection"));
  await page.waitForSelector("#tested :is(b, .notice)");
  const result = await page.$eval("#tested", (el) => el.innerText);
  for (const text of [verdict, ...texts]) assert(result.includes(text), `"${text}" is not in: ${result}`);
}
async function save() {
  await press(page, button("Save"));
  await says(page, "Saved.");
}

try {
  await logIn(page);
  await step("LDAP is tested before it is saved", async () => {
    const told = await simulate("ldap", "--users", "5");
    await addIntegration("LDAP directory");
    await says(page, "Not configured");
    await fill("LDAP servers", [...new Set(told.match(/ldaps?:\/\/[\d.:]+\d/g))].join(" "));
    await upload("CA certificates", join(dir, "directory", "ca.pem"));
    await fill("Bind DN", told.match(/ldap\.bind_dn (\S+)/)[1]);
    await fill("User search base", told.match(/ldap\.base (\S+)/)[1]);
    await fill("Bind password", "wrong");
    await test("Test failed");
    await fill("Bind password", told.match(/echo (\S+) \|/)[1]);
    await fill("Group search base", "ou=nope,dc=nowhere");
    await test("Test failed", 'correct "Group search base"');
    await page.$eval(field("Group search base"), (el) => { el.value = ""; });
    await fill("User to look up in the test (optional)", "user00001");
    await test("Test passed", "uid=user00001");
    await inspectPage(page, "a connection test", problems);
    assert.equal(setting("ldap.servers"), "", "a test saves nothing");
    await save();
    await says(page, "A value is stored");
    muster("ldap", "test", "user00001");
  });
  await step("the trust store replaces LDAP's own CA", async () => {
    muster("settings", "reset", "ldap.authorities");
    await open("Integrations", "LDAP directory");
    await test("Test failed", "Trust store");
    await open("System", "Settings");
    await Promise.all([page.waitForNavigation(), (await page.$("[name='file:tls.trusted_cas']")).uploadFile(join(dir, "directory", "ca.pem"))]);
    await inspectPage(page, "settings", problems);
    await press(page, "#pending button.main");
    await open("Integrations", "LDAP directory");
    await test("Test passed");
  });
  await step("CUCM users are synchronized", async () => {
    const told = await simulate("cucm", "--users", "5");
    await addIntegration("Unified CM (CUCM)");
    await fill("CUCM servers", told.match(/cucm\.servers (\S+)/)[1]);
    await fill("AXL username", "muster");
    await fill("AXL password", told.match(/echo (\S+) \|/)[1]);
    await test("Test failed", "certificate");
    await upload("Tomcat or CA certificate", join(dir, "callmanager.pem"));
    await fill("IM domain for CUCM users", "nope.test");
    await test("Test failed", "not an IM domain");
    await fill("IM domain for CUCM users", cluster().domain);
    const interval = page.locator('[name="cucm.interval"]');
    await interval.fill("45");
    await page.click(button("Save")); // rejected; the password must survive
    await page.waitForSelector(".field [aria-invalid]");
    await interval.fill("45s");
    await test("Test passed");
    await save();
    await says(page, "up to date");
    await inspectPage(page, "CUCM in use", problems);
    muster("user", "show", "user00001@" + cluster().domain);
  });
  await step("a SIP trunk and a presence gateway report line state", async () => {
    const [host, port] = cluster().nodes[0].addresses.https.split(":"), gateway = `${host}:${Number(port) + 4}`;
    const [trunkUser, gatewayUser] = cluster().users.map((u) => u.jid);
    await simulate("phone", gatewayUser, "--off-hook", "--line", "8002", "--gateway", gateway);
    await open("Integrations", "SIP trunks and gateways");
    await fill("SIP trunk IP addresses", `${host}, 127.0.0.2`);
    await fill("Presence gateways", `${gateway}, ${gateway}/udp`);
    await test("Test passed", "200 OK");
    await save();
    await simulate("phone", trunkUser, "--off-hook");
    await page.reload();
    await says(page, "last request received");
    await inspectPage(page, "SIP in use", problems);
    await open("Presence", "Presence viewer");
    await page.type(".search input", trunkUser);
    await Promise.all([page.waitForNavigation(), page.keyboard.press("Enter")]);
    await says(page, "On the phone");
    await inspectPage(page, "one user's presence", problems);
  });
  await step("the Troubleshooter checks each of them", async () => {
    await stop(simulators[0]);
    await open("Diagnostics", "Health checks");
    await says(page, "LDAP directory: the connection test failed");
    const all = await page.$eval("main", (el) => el.textContent);
    for (const name of ["Unified CM (CUCM)", "SIP trunks and gateways"]) assert(all.includes(name + ": the connection test passed"), name);
  });
  await step("an error page does not report a lost connection", async () => {
    const other = await browser.newPage(); // its 404 is expected
    await other.goto(console_() + "nothing");
    await other.bringToFront();
    assert(await other.evaluate(async () => { await window.refresh(); await window.refresh(); return document.getElementById("lost").hidden; }));
    await other.close();
  });
  await step("rooms are imported, found and edited", async () => {
    const [owner, member] = cluster().users.map((u) => u.jid), file = join(dir, "rooms.csv");
    writeFileSync(file, `room;name;owner\ncafe;Café;${owner}\n`, "latin1");
    await open("Messaging", "Rooms");
    await choose(page, "Import rooms");
    await (await page.$("#file")).uploadFile(file);
    await page.select("#encoding", "windows-1252");
    await choose(page, "Check the file");
    await choose(page, "Import one row");
    await says(page, "One row was imported");
    await page.goto(console_() + "rooms?search=café");
    await choose(page, "Café");
    await fill("Add users", member);
    await press(page, button("Add"));
    await says(page, member);
    await fill("Description", "Coffee at ten");
    await press(page, button("Save"));
    await says(page, "Room configuration saved");
    await inspectPage(page, "a room", problems);
    assert.match(muster("room", "show", "cafe@conference." + cluster().domain), /Coffee at ten/);
  });
} catch (e) {
  problems.push(`${page.url()}: ${e.stack}`);
  problems.push((await page.evaluate(() => document.body.innerText).catch(() => "")).slice(0, 2500));
}
await browser.close();
for (const name of ["ldap.servers", "cucm.servers", "sip.gateways", "tls.trusted_cas"]) muster("settings", "reset", name);
await Promise.all(simulators.map(stop));
for (const p of new Set(problems)) console.log("FAIL " + p);
process.exit(problems.length ? 1 : 0);
