// The migration of docs/operator/from-cisco.md: from the package and three empty nodes to LDAP users who find their
// Cisco contacts, rooms and history in the web chat.

import assert from "node:assert/strict";

import { browse, choose, console_, logIn, press, says } from "./desk.mjs";
import { DOMAIN, SUFFIX, install, issueCertificate, repository, run, setUpNode, startCiscoDatabase, startLDAP, stopAll, until, write } from "./site.mjs";

const users = ["Alice Adams", "Bob Brandt", "Carol Chen"].map((name) => {
  const uid = name.split(" ")[0].toLowerCase();
  return { uid, name, jid: `${uid}@${DOMAIN}`, password: `LDAP password of ${uid}` };
});
const [alice, bob, carol] = users, admin = { jid: "admin@" + DOMAIN, password: "a long enough password" };
const [lobby, board] = ["lobby", "board"].map((name) => `${name}@conference.${DOMAIN}`);
const MESSAGES = ".words .say > p";
const LOBBY = ["Good morning, everyone", "Grüße aus München"], DIRECT = ["Lunch at noon?", "ok", "ok", "See you tomorrow", "Last message on Cisco"];

/** @typedef {import("puppeteer-core").Page} Page */
/** @type {Awaited<ReturnType<typeof setUpNode>>[]} */
const nodes = [];
/** @type {string[]} */
const problems = [];
const { browser, page } = await browse((/** @type {string} */ text) => problems.push(text));

/**
 * @template T
 * @param {string} name
 * @param {() => Promise<T>} fn
 * @returns {Promise<T>}
 */
async function step(name, fn) {
  const start = Date.now(), result = await fn();
  console.log(`ok   from Cisco: ${name} (${((Date.now() - start) / 1000).toFixed(1)} s)`);
  return result;
}

/** @type {(...args: string[]) => string} */
const muster = (...args) => run(process.env.BIN + "/muster", "--data", nodes[0].data, ...args);

/**
 * Waits until the elements that a selector matches have exactly these texts.
 * @type {(tab: Page, selector: string, texts: string[]) => Promise<void>}
 */
const shows = (tab, selector, texts) => until(selector, async () => {
  assert.deepEqual(await tab.$$eval(selector, (all) => all.map((el) => el.textContent.trim())), texts);
  return true;
});

/** @type {(output: string) => boolean} */
const listsUsers = (output) => users.every(({ jid }) => output.includes(jid));

/** @type {(group: string) => string} */
const contactsIn = (group) => `.roster[data-key="people ${group}"] b`;

/**
 * Opens a conversation from the list and checks all of its messages.
 * @param {Page} tab
 * @param {string} jid
 * @param {string[]} messages
 */
async function reads(tab, jid, messages) {
  await tab.$eval("#tab-chats", (button) => button.click());
  // Not with the mouse: rows move while the list loads.
  await until(jid + " is listed", () => tab.$eval(`.list-body [data-key="${jid}"] a`, (link) => { link.click(); return true; }));
  await shows(tab, MESSAGES, messages);
}

/**
 * Logs in to a node's web chat in a new browser profile.
 * @param {{uid: string, password: string}} user
 * @param {number} node
 * @returns {Promise<Page>}
 */
async function openChat({ uid, password }, node) {
  const tab = await (await browser.createBrowserContext()).newPage();
  tab.setDefaultTimeout(page.getDefaultTimeout());
  tab.on("pageerror", (e) => problems.push(`${uid}: ${e.message}`));
  await tab.setViewport(page.viewport());
  const response = await tab.goto(`https://${nodes[node].addresses.https}/chat/`);
  assert.equal(response.securityDetails().issuer(), "Example CA", "every node serves the company's certificate");
  await tab.locator("#name").fill(uid);
  await tab.locator("#pass").fill(password);
  await tab.keyboard.press("Enter");
  await tab.waitForSelector("#chat:not([hidden]) .rooms");
  await tab.$eval("#tab-contacts", (button) => button.click());
  return tab;
}

try {
  const [ldap, database] = await step("the package is installed beside slapd and PostgreSQL", () => {
    install();
    issueCertificate();
    return Promise.all([startLDAP(users), startCiscoDatabase()]);
  });
  await step("three empty nodes are set up unattended", async () => {
    write("admin.password", admin.password + "\n");
    nodes.push(await setUpNode(1, `domain: ${DOMAIN}\ncertificate: company.pfx\npassphrase: {file: pfx.password}\npassword: {file: admin.password}\n`));
    for (const number of [2, 3]) {
      write("token.txt", muster("node", "token"));
      nodes.push(await setUpNode(number, `join: ${nodes[0].addresses.cluster}\ntoken: {file: token.txt}\n`));
    }
    write("cluster.json", JSON.stringify({ admin, nodes }));
  });
  await step("a configuration file connects LDAP, and the users are synchronized", async () => {
    /** @type {(interval: string) => string} */
    const configuration = (interval) => write("cluster.yaml", `settings:
  ldap.servers: ${ldap.url}
  ldap.authorities: ${JSON.stringify(ldap.ca)}
  ldap.base: ou=people,${SUFFIX}
  ldap.bind_dn: cn=muster,${SUFFIX}
  ldap.users_interval: ${interval}
  ldap.timeout: 10s
secrets:
  ldap: {file: ldap.password}
`);
    muster("config", "apply", configuration("0s"));
    await until("the preview lists the users", () => listsUsers(muster("ldap", "preview")));
    const file = configuration("15m");
    muster("config", "apply", file);
    assert.match(muster("config", "diff", file), /No changes/);
    await until("the users exist", () => listsUsers(muster("user", "list")));
  });
  await step("a shared roster group is applied, edited in the console and exported", async () => {
    muster("config", "apply", write("groups.yaml", `roster_groups:\n  Reception: [${alice.jid}]\n`));
    await logIn(page);
    await page.goto(console_() + "features/roster");
    await shows(page, "#rostergroups tbody th", ["Reception"]);
    await choose(page, "Add members");
    await page.type("#f-users", carol.uid);
    await press(page, "form.form button.main");
    await page.goto(console_() + "features/roster");
    await choose(page, "Members");
    await says(page, carol.jid);
    const exported = muster("config", "export");
    assert.match(exported, /roster_groups:\s+Reception:\W+alice@example.test\W+carol@example.test/);
    assert.match(muster("config", "diff", "--prune", write("exported.yaml", exported)), /No changes/);
  });
  await step("contacts, rooms and history are imported and compared in the console", async () => {
    await page.goto(console_() + "cisco");
    await page.type("#databases", database.url);
    await page.type("#password", "muster");
    await page.select("#history", "archives");
    await (await page.$("#exports")).uploadFile(repository + "testdata/cisco/contacts.csv", repository + "testdata/cisco/non-presence-contacts.csv");
    await press(page, "form.form button.main");
    await says(page, "Dry run finished");
    await press(page, "button[value=import]");
    await says(page, "Import finished");
    await press(page, "button[value=compare]");
    await says(page, "Nothing is missing in the cluster");
    await page.goto("about:blank");
  });
  await step("the CLI repeats the import at the cutover", async () => {
    /** @type {(...flags: string[]) => string} */
    const importCisco = (...flags) => muster("cisco", "import", ...flags, "--history", "archives", "--conference", "conference." + DOMAIN, "--password-file", "database.password",
      database.url, repository + "testdata/cisco/non-presence-contacts.csv");
    importCisco("--dry-run");
    assert.match(importCisco(), /Archived messages +10 +0 +9 /);
    database.psql("-c", `INSERT INTO jm (to_jid, from_jid, sent_date, msg_type, direction, body_string, message_string)
      VALUES ('${alice.jid}', '${bob.jid}/jabber_102', '2024-03-08 17:00:00', 'c', 'I', '${DIRECT.at(-1)}', '<message type="chat" id="m5"><body>${DIRECT.at(-1)}</body></message>')`);
    assert.match(importCisco("--update-rooms"), /Archived messages +11 +1 /);
  });
  const alices = await step("Alice finds her contacts, rooms and history", async () => {
    const tab = await openChat(alice, 0);
    await shows(tab, contactsIn("Projects"), ["Bob (München)"]);
    await shows(tab, contactsIn("Partners"), ["[External] Pat (partner.test)"]);
    await shows(tab, contactsIn("Reception"), [carol.name]);
    await reads(tab, lobby, LOBBY);
    assert(await tab.$('.words time[datetime^="2024-03-05T08:01:00"]'), "a room message keeps its time");
    await reads(tab, board, ["The budget is approved"]);
    await reads(tab, "pat@partner.test", ["The offer is on its way"]);
    await reads(tab, bob.jid, DIRECT);
    assert(await tab.$('.words time[datetime^="2024-03-05T19:00:00"]'), "a one-to-one message keeps its time");
    return tab;
  });
  await step("Bob finds his on another node, and continues the conversation", async () => {
    const tab = await openChat(bob, 1);
    await shows(tab, contactsIn("Management"), ["Ali"]);
    await shows(tab, '[data-key="group Management"] span', ["Management", "1 of 1 online"]);
    await reads(tab, board, ["The budget is approved"]);
    await reads(tab, alice.jid, DIRECT);
    await tab.type("#talk textarea", "First message on Muster\n");
    await shows(alices, MESSAGES, [...DIRECT, "First message on Muster"]);
  });
  await step("Carol finds only the public room", async () => {
    const tab = await openChat(carol, 2);
    await shows(tab, contactsIn("Reception"), [alice.name]);
    await tab.$eval("#tab-chats", (button) => button.click());
    await tab.$eval(".rooms [data-do=directory]", (link) => link.click());
    await tab.waitForSelector(`.directory [data-jid="${lobby}"]`);
    assert.doesNotMatch(await tab.$eval("body", (el) => el.innerText), /Board|legacy|on Cisco/);
    await tab.$eval(`.directory [data-jid="${lobby}"]`, (link) => link.click());
    await shows(tab, MESSAGES, LOBBY);
  });
} catch (e) {
  problems.push(`from Cisco: ${e.stack}\n${e.stdout ?? ""}`);
  for (const tab of await browser.pages()) console.log(tab.url(), await tab.evaluate(() => document.body.innerText).catch(String));
} finally {
  await stopAll();
  await browser.close();
}
for (const p of new Set(problems)) console.log("FAIL " + p);
process.exit(problems.length ? 1 : 0);
