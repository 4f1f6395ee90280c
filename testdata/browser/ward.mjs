// Pictures of the web chat for the operator guide, with a ward at work:
//
//     node ward.mjs DIR
//
// Makes people with cards and states, has them talk, and looks at it as one of them.

import { mkdirSync, writeFileSync } from "node:fs";
import { dirname, join } from "node:path";

import { browse, chat, cluster, muster, xml } from "./desk.mjs";

const dir = process.argv[2];
mkdirSync(dir, { recursive: true });
const work = dirname(process.env.CLUSTER);
const password = "willow-birch-42";
const at = (name) => `${name}@example.test`;
const wait = (ms) => new Promise((r) => setTimeout(r, ms));
const team = {
  henrike: { name: "Henrike Tan", title: "Ward manager", phone: "4702", show: "away", status: "In a meeting" },
  jonas: { name: "Jonas Weller", title: "Nurse", phone: "4711" },
  noor: { name: "Noor Haddad", title: "Physician", phone: "4720" },
  lucia: { name: "Lucía Okonjo", title: "Nurse", phone: "4712" },
  mireille: { name: "Mireille Adeyemi", title: "Physiotherapist", phone: "4731", show: "away", status: "Back at two" },
  emil: { name: "Emil Sørbye", title: "Nurse", phone: "4713", show: "dnd", status: "In surgery" },
  ines: { name: "Ines Rautio", title: "Physician", phone: "4721" },
};

// ---- the people

const table = join(work, "ward.csv");
writeFileSync(table, ["user,password,name", `amara,${password},Amara Lindqvist`, ...Object.entries(team).map(([user, p]) => `${user},${password},${p.name}`)].join("\n"));
muster("user", "import", table, "--quiet");
writeFileSync(table, ["user,contact", ...Object.keys(team).map((user) => `${at("amara")},${at(user)}`)].join("\n"));
muster("roster", "import", table, "--quiet");
const clients = {};
for (const [user, p] of Object.entries(team)) {
  const client = clients[user] = await chat({ jid: at(user), password }, p);
  await client.iqCaller.request(xml("iq", { type: "set" }, xml("vCard", "vcard-temp", xml("FN", {}, p.name), xml("TITLE", {}, p.title), xml("ORG", {}, xml("ORGNAME", {}, "4 East")),
    xml("TEL", {}, xml("WORK"), xml("NUMBER", {}, p.phone)), xml("EMAIL", {}, xml("USERID", {}, at(user))))));
}
await clients.ines.stop();
const own = await chat({ jid: at("amara"), password }, { resource: "phone" });
for (const [user, p] of Object.entries(team))
  await own.iqCaller.request(xml("iq", { type: "set" }, xml("query", "jabber:iq:roster", xml("item", { jid: at(user), name: p.name }, xml("group", {}, "My team")))));

// ---- what they have said, in the order in which it stands here

const say = async (from, to, text, type = "chat") => {
  await (clients[from] ?? own).send(xml("message", { type, to, id: `${from}-${text.length}` }, xml("body", {}, text)));
  await wait(100);
};
const room = "4-east@conference.example.test";
muster("room", "create", room, "--owner", at("amara"), "--name", "4 East");
for (const user of ["henrike", "jonas", "noor", "lucia", "emil"]) {
  muster("room", "affiliation", room, at(user), "member");
  if (user !== "emil") await clients[user].send(xml("presence", { to: `${room}/${team[user].name}` }, xml("x", "http://jabber.org/protocol/muc")));
}
await own.send(xml("presence", { to: `${room}/Amara Lindqvist` }, xml("x", "http://jabber.org/protocol/muc")));
await wait(1000);
await own.send(xml("message", { type: "groupchat", to: room }, xml("subject", {}, "Round at 10:30, starts in bay 2")));
await say("emil", at("amara"), "The pump is back from the workshop.");
await say("", at("lucia"), "Thank you, that helps a lot.");
await say("noor", room, "Lift C stands still, the technicians say until noon. Beds go over the north side.", "groupchat");
await say("lucia", room, "The infusion sets are back in stock. Yesterday’s orders come up with the 11:00 round.", "groupchat");
await say("jonas", room, "@Amara Lindqvist can you look at the list before the round? Two slots overlap.", "groupchat");
await say("jonas", at("amara"), "It comes up with the 11:00 round.");
await say("", at("henrike"), "Can we move the training to January? Three of us are on nights next week.");
await say("henrike", at("amara"), "Yes. 14 January at 14:00, seminar room 2. The others know already.");

// ---- what one of them sees

const { browser, page } = await browse(console.error);
await page.setViewport({ width: 1000, height: 560 });
await page.setContent(`<body style="margin:0"><svg width="1000" height="560" viewBox="0 0 1000 560"><defs><linearGradient id="s" x2="0" y2="1"><stop stop-color="#6f9bb0"/><stop offset=".55" stop-color="#f3d9a4"/><stop offset="1" stop-color="#e9b98f"/></linearGradient></defs>
  <rect width="1000" height="560" fill="url(#s)"/><circle cx="640" cy="300" r="34" fill="#fffbe9"/><path d="M0 350Q180 250 380 330T760 320T1000 300V560H0z" fill="#b9a5a5"/><path d="M0 420Q220 330 470 410T1000 380V560H0z" fill="#6c8c92"/><path d="M0 490Q300 410 560 480T1000 450V560H0z" fill="#274a54"/></svg>`);
const sunrise = join(work, "From bay 3.png"), form = join(work, "Swap 7 January.pdf");
await page.screenshot({ path: sunrise });
writeFileSync(form, Buffer.alloc(84_000));

const take = async (name, { width = 1280, height = 800, theme = "light" } = {}) => {
  await page.setViewport({ width, height, deviceScaleFactor: width < 600 ? 2 : 1 });
  await page.emulateMediaFeatures([{ name: "prefers-color-scheme", value: theme }]);
  await wait(1000);
  await page.screenshot({ path: join(dir, `${name}.png`) });
};
const turn = (jid) => page.evaluate((j) => { location.hash = encodeURIComponent(j); }, jid);
const attach = async (path) => {
  await (await page.$("#files")).uploadFile(path);
  await page.waitForSelector(".with li");
};
await page.setViewport({ width: 1280, height: 800 });
await browser.defaultBrowserContext().overridePermissions("https://" + cluster().nodes[0].addresses.https, ["notifications"]);
await page.goto("https://" + cluster().nodes[0].addresses.https + "/chat/");
await page.waitForSelector("#door:not([hidden])");
await page.type("#name", "amara");
await page.type("#pass", password);
await page.keyboard.press("Enter");
await page.waitForSelector(".hello h1");
await turn(room);
await page.waitForFunction(() => document.querySelector(".words").innerText.includes("Two slots overlap"));
await turn(at("henrike"));
await page.waitForFunction(() => document.querySelector(".words").innerText.includes("seminar room 2"));
const picture = new Promise((resolve) => { clients.henrike.on("stanza", (s) => { if (s.getChild("x", "jabber:x:oob")) resolve(s.attrs.id); }); });
await attach(sunrise);
await page.focus("#text");
await page.keyboard.press("Enter");
await page.waitForFunction(() => document.querySelector(".shot img")?.naturalWidth > 0);
await clients.henrike.send(xml("message", { type: "chat", to: at("amara") }, xml("reactions", { xmlns: "urn:xmpp:reactions:0", id: await picture }, xml("reaction", {}, "❤️"))));
await say("henrike", at("amara"), "That makes up for the early shift ☀️ Can Lucía take the one on the 7th?");
await attach(form);
await page.type("#text", "She can. The form for the swap is attached.");
await clients.henrike.send(xml("message", { type: "chat", to: at("amara") }, xml("composing", "http://jabber.org/protocol/chatstates")));
await take("conversation");
await take("phone", { width: 390, height: 720 });
await turn(room);
await take("room", { theme: "dark" });
await browser.close();
process.exit(0);
