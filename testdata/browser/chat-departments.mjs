// With slapd, a pharmacist finds a ward, follows it and sees a transfer arrive; slixmpp shows the same roster.
// An announcement and its acknowledgements then survive kill -9 of every node, and a restore. With SHOTS=DIR, screens are saved there.

import assert from "node:assert/strict";
import { execFileSync, spawn } from "node:child_process";
import { once } from "node:events";
import { mkdirSync, mkdtempSync, rmSync, writeFileSync } from "node:fs";
import { tmpdir } from "node:os";
import { fileURLToPath } from "node:url";

import { MUC, device, eventually, tag } from "./chat-devices.mjs";
import { browse, chat, cluster, console_, demo, logIn, muster, xml } from "./desk.mjs";
import { freePort, restore } from "./restored-node.mjs";

const SUFFIX = "dc=example,dc=test", password = "a long enough password", ACKNOWLEDGE = "urn:muster:acknowledge:0";
const problems = [], complain = (text) => problems.push(text), children = [], work = mkdtempSync(tmpdir() + "/departments.");
const { domain } = cluster(), original = process.env.CLUSTER, news = `news-${tag}@conference.${domain}`, url = `ldap://127.0.0.1:${await freePort()}`;
const here = (path) => fileURLToPath(new URL(path, import.meta.url));
process.env.MUSTER_PASSPHRASE = "a long enough passphrase";

const [petra, hanna, imran, tom, dora] = [
  ["Petra Lang", "Pharmacist", "Pharmacy"], ["Hanna Berg", "Cardiologist", "Ward 3"], ["Imran Shah", "Nurse", "Ward 3"],
  ["Tom Weber", "Nurse", "Ward 5"], ["Dora Klein", "Director", "Management"],
].map(([name, title, department], n) => {
  const uid = `${name.split(" ")[0].toLowerCase()}-${tag}`;
  return { name, title, department, uid, password, jid: `${uid}@${domain}`, dn: `uid=${uid},ou=people,${SUFFIX}`, phone: `+49 30 555 470${n}` };
});
const settings = {
  "ldap.base": `ou=people,${SUFFIX}`, "ldap.groups_base": SUFFIX, "ldap.bind_dn": `cn=admin,${SUFFIX}`, "ldap.timeout": "10s", "ldap.servers": url,
  "ldap.groups": "(cn=Ward *)", "ldap.users_interval": "1h", "presence.auto_approve": "true",
};

/** @type {(program: string, args: string[], input?: string) => string} */
const run = (program, args, input) => execFileSync(program, args, { cwd: work, encoding: "utf8", stdio: "pipe", input });

/** @type {(what: string, holds: () => unknown) => Promise<void>} */
const until = (what, holds) => eventually(async () => assert(await holds(), what));

/** @type {(name: string, body: () => Promise<unknown>) => Promise<void>} */
async function step(name, body) {
  await body().catch((error) => { throw new Error(`${name}: ${error.stack}`); });
  console.log("ok   departments: " + name);
}

async function startLDAP() {
  run("openssl", ["req", "-x509", "-newkey", "ec", "-pkeyopt", "ec_paramgen_curve:P-256", "-nodes", "-subj", "/CN=ldap",
    "-addext", "subjectAltName=IP:127.0.0.1", "-keyout", "ldap.key", "-out", "ldap.pem"]);
  mkdirSync(work + "/ldap");
  writeFileSync(work + "/slapd.conf", [
    ...["core", "cosine", "inetorgperson"].map((name) => `include /etc/ldap/schema/${name}.schema`), "modulepath /usr/lib/ldap", "moduleload back_mdb",
    `TLSCertificateFile ${work}/ldap.pem`, `TLSCertificateKeyFile ${work}/ldap.key`,
    "database mdb", `suffix "${SUFFIX}"`, `rootdn "cn=admin,${SUFFIX}"`, `rootpw "${password}"`, `directory ${work}/ldap`, "",
  ].join("\n"));

  const group = (name, members) => `dn: cn=${name},${SUFFIX}\nobjectClass: groupOfNames\ncn: ${name}\n${members.map(({ dn }) => `member: ${dn}\n`).join("")}`;
  run("/usr/sbin/slapadd", ["-q", "-f", "slapd.conf"], [
    `dn: ${SUFFIX}\nobjectClass: domain\ndc: example\n`, `dn: ou=people,${SUFFIX}\nobjectClass: organizationalUnit\nou: people\n`,
    ...[petra, hanna, imran, tom, dora].map((u) => `dn: ${u.dn}\nobjectClass: inetOrgPerson\nuid: ${u.uid}\ncn: ${u.name}\ndisplayName: ${u.name}\nsn: ${u.name.split(" ")[1]}
title: ${u.title}\nou: ${u.department}\ndepartmentNumber: ${u.department}\ntelephoneNumber: ${u.phone}\nuserPassword: ${password}\n`),
    group("Ward 3", [hanna, imran]), group("Ward 5", [tom, dora]),
  ].join("\n"));
  children.push(spawn("/usr/sbin/slapd", ["-d", "none", "-f", work + "/slapd.conf", "-h", url], { stdio: "ignore" }));
  await until("slapd starts", () => run("ldapsearch", ["-x", "-H", url, "-s", "base", "-b", ""]));
}

/** @returns {string[]} "JID GROUP" for each of Petra's roster entries */
function slixmppRoster() {
  return run(process.env.PYTHON, [here("roster.py"), cluster().nodes[0].addresses.client, petra.jid, process.env.NODE_EXTRA_CA_CERTS], password).trim().split("\n").sort();
}

async function shot({ page }, name) {
  for (const width of process.env.SHOTS ? [390, 1360] : []) {
    await page.setViewport({ width, height: 800 });
    await page.screenshot({ path: `${process.env.SHOTS}/departments-${name}-${width}.png` });
  }
}

function resetCluster() {
  for (const name of [...Object.keys(settings).reverse(), "ldap.authorities"]) muster("settings", "reset", name);
}

const { browser, page: desk } = await browse(complain);
let reader, author;
try {
  await step("LDAP is synchronized", async () => {
    await startLDAP();
    muster("settings", "set", "ldap.authorities", "--file", work + "/ldap.pem");
    run(process.env.BIN + "/muster", ["--data", cluster().nodes[0].data, "secret", "set", "ldap"], password + "\n");
    for (const setting of Object.entries(settings)) muster("settings", "set", ...setting);
    await until("the users", () => muster("ldap", "sync-users"));
    await until("the groups", () => muster("ldap", "sync-groups"));
  });

  const nurse = await chat(imran);
  reader = await device(browser, petra, { complain });
  const search = async (words) => {
    await reader.page.evaluate(() => { for (const dialog of document.querySelectorAll("dialog")) dialog.close(); });
    await reader.click("[data-do=leap]");
    await reader.page.locator("#seek").fill(words);
  };

  await step("a title and a number find a user, whose card leads to her ward", async () => {
    for (const words of ["555 4701", "cardiologist ward 3"]) {
      await search(words);
      await reader.shows(hanna.name, "#found");
    }
    await reader.click(`#found [data-jid="${hanna.jid}"]`);
    await reader.click(".card-side [data-do=department]");
    await reader.shows(imran.name, "#found");
    await shot(reader, "search");
    await reader.click("#found [data-do=group-card]");
    await reader.shows("Available", "#group-members li:first-child");
    await reader.shows(imran.name, "#group-members li:first-child");
    await shot(reader, "card");
  });

  await step("the console finds her by title too", async () => {
    await logIn(desk);
    await desk.goto(console_() + "users?search=cardiologist");
    const text = await desk.$eval("main", (main) => main.innerText);
    assert.match(text, new RegExp(hanna.name));
    assert.doesNotMatch(text, /No results/);
    await desk.close();
  });

  const contacts = () => reader.page.$$eval(".list .roster li", (all) => all.map((li) => li.dataset.key + " Ward 3").sort());
  const lists = (...users) => eventually(async () => assert.deepEqual(await contacts(), users.map(({ jid }) => jid + " Ward 3").sort()));
  await step("she follows the ward and sees a transfer arrive, and slixmpp has the same roster", async () => {
    await reader.click("[data-do=follow]");
    await reader.shows("Unfollow", "#sheet");
    await reader.click("#sheet [data-do=close]");
    await reader.click("#tab-contacts");
    await lists(hanna, imran);
    await reader.shows("1 of 2 online", ".contact-group");

    const change = (ward, verb) => `dn: cn=${ward},${SUFFIX}\nchangetype: modify\n${verb}: member\nmember: ${tom.dn}\n\n`;
    run("ldapmodify", ["-x", "-H", url, "-D", `cn=admin,${SUFFIX}`, "-w", password], change("Ward 5", "delete") + change("Ward 3", "add"));
    muster("ldap", "sync-groups");
    await lists(hanna, imran, tom);
    await shot(reader, "contacts");
    assert.deepEqual(slixmppRoster(), await contacts());
    assert.doesNotMatch(String(await nurse.iqCaller.get(xml("query", "jabber:iq:roster"))), new RegExp(petra.uid));
    await reader.click("#tab-chats");
  });

  await step("readers have no composer, and acknowledge an announcement", async () => {
    muster("room", "create", news, "--owner", dora.jid, "--name", "Hospital news", "--announcements", "true");
    muster("room", "add-group", news, "Ward 3");
    muster("room", "affiliation", news, petra.jid, "member");
    const request = new Promise((resolve) => { nurse.on("stanza", (s) => { if (s.getChild("request", ACKNOWLEDGE)) resolve(s.getChild("request", ACKNOWLEDGE).attrs.id); }); });
    await nurse.send(xml("presence", { to: news + "/Imran" }, xml("x", MUC)));

    author = await device(browser, dora, { complain, node: cluster().nodes.length - 1 });
    await author.shows("Hospital news", ".talks");
    await author.open(news);
    await author.click("[data-do=ask-acknowledgement]");
    await author.page.locator("#text").fill("@War");
    await author.shows("3 members in this room", "#mentions");
    await shot(author, "composer");
    await author.page.locator("#text").fill("");
    await author.say(news, "New hygiene rules apply from Monday.");
    await author.shows("0 of 4 acknowledged");

    await reader.shows("Hospital news awaits your acknowledgement", ".pending-requests");
    await reader.click("[data-do=show-request]");
    await reader.shows("This room is for announcements", ".barred");
    await shot(reader, "request");
    await author.click("[data-do=missing]");
    await author.click("[data-do=remind]");
    await author.shows("4 users were reminded", "#sheet");
    await author.click("#sheet [data-do=close]");
    await reader.shows("Hospital news awaits your acknowledgement", ".announcements [role=alert]");

    await reader.click("[data-do=acknowledge]");
    await reader.shows("You acknowledged this");
    await reader.page.waitForSelector(".announcements", { hidden: true }); // also the reminder
    await nurse.iqCaller.set(xml("acknowledge", { xmlns: ACKNOWLEDGE, room: news, id: await request }));
    await author.shows("2 of 4 acknowledged");
    await nurse.stop();
  });

  await step("the author exports who is missing", async () => {
    await author.click("[data-do=missing]");
    await author.shows(tom.name, "#missing");
    await shot(author, "missing");
    await author.page.evaluate(() => { URL.createObjectURL = (blob) => { void blob.text().then((text) => { window.exported = text; }); return "#"; }; });
    await author.page.evaluate(() => { HTMLAnchorElement.prototype.click = () => {}; });
    await author.click("[data-do=export-missing]");
    assert.equal(await (await author.wait(() => window.exported)).jsonValue(), `"Name","JID"\r\n"${hanna.name}","${hanna.jid}"\r\n"${tom.name}","${tom.jid}"\r\n`);
  });

  async function checkKept() {
    for (const [user, text] of [[dora, "2 of 4 acknowledged"], [petra, "You acknowledged this"], [tom, "I have read this"]]) {
      const fresh = await device(browser, user, { complain });
      await fresh.shows("Hospital news", ".talks");
      await fresh.open(news);
      await fresh.shows("New hygiene rules");
      await fresh.shows(text);
      await fresh.page.close();
    }
  }

  await step("the announcement and its acknowledgements survive kill -9", async () => {
    for (const { page } of [reader, author]) await page.close();
    for (const n of cluster().nodes.keys()) {
      process.kill(cluster().nodes[n].pid, "SIGKILL");
      await until("the node starts", () => demo("node", String(n + 1)) !== undefined);
      await until("all nodes are up", () => JSON.parse(muster("status", "--json")).nodes.every((node) => node.up));
    }
    await checkKept();
  });

  await step("they survive a restore", async () => {
    muster("backup", "-q", work + "/nightly.mbk");
    await restore(work, children, until);
    await checkKept();
  });
} catch (e) {
  complain(e.message);
  for (const one of [reader, author]) complain((await one?.page.evaluate(() => document.body.innerText).catch(() => ""))?.replaceAll("\n", " | ").slice(-1500));
}
await browser.close();
process.env.CLUSTER = original;
resetCluster();
for (const child of children.reverse()) {
  if (child.exitCode === null && child.kill("SIGINT")) await once(child, "exit");
}
rmSync(work, { recursive: true });
for (const p of new Set(problems)) console.log("FAIL " + p);
process.exit(problems.length ? 1 : 0);
