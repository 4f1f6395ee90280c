// Single sign-on against SimpleSAMLphp, which runs on loopback under another host name, so that its posts are cross-site.

import assert from "node:assert/strict";
import { execFileSync, spawn } from "node:child_process";
import { generateKeyPairSync, sign } from "node:crypto";
import { once } from "node:events";
import { mkdtempSync, writeFileSync } from "node:fs";
import { createServer } from "node:http";
import { dirname, join } from "node:path";

import { browse, chat, cluster, console_, logIn, muster, xml } from "./desk.mjs";
import { driver, freePort, origin, step, until } from "./identity.mjs";
import { startPushService } from "./push-service.mjs";

const { domain, admin, nodes } = cluster();
const dir = mkdtempSync(join(dirname(process.env.CLUSTER), "idp-")), port = await freePort(), idp = `http://localhost:${port}`;
const boss = { name: "boss-" + Date.now().toString(36), password: "at the IdP" }, jid = `${boss.name}@${domain}`;
execFileSync(process.env.BIN + "/muster", ["--data", nodes[0].data, "user", "create", jid, "--stdin"], { input: "unknown to the IdP\n" });

const php = (name, code) => writeFileSync(join(dir, name), `<?php ${code}`);
execFileSync("openssl", ["req", "-x509", "-newkey", "rsa:2048", "-nodes", "-days", "90", "-subj", "/CN=idp", "-keyout", "idp.key", "-out", "idp.crt"], { cwd: dir, stdio: "pipe" });
php("config.php", `$config = ['baseurlpath' => '${idp}/', 'certdir' => '${dir}', 'tempdir' => '${dir}', 'metadatadir' => '${dir}', 'secretsalt' => 'test', 'timezone' => 'UTC',
  'logging.handler' => 'errorlog', 'admin.checkforupdates' => false, 'enable.saml20-idp' => true, 'module.enable' => ['exampleauth' => true],
  'session.phpsession.savepath' => '${dir}', 'session.cookie.secure' => false, 'trusted.url.domains' => [],
  'metadata.sources' => array_merge([['type' => 'flatfile']], is_file('${dir}/sp.xml') ? [['type' => 'xml', 'file' => '${dir}/sp.xml']] : [])];`);
php("authsources.php", `$config = ['users' => ['exampleauth:UserPass', '${boss.name}:${boss.password}' => ['uid' => '${boss.name}', 'groups' => ['staff', 'IM Admins']]]];`);
php("saml20-idp-hosted.php", `$metadata['urn:test:simplesamlphp'] = ['host' => '__DEFAULT__', 'privatekey' => 'idp.key', 'certificate' => 'idp.crt', 'auth' => 'users',
  'sign.logout' => true, 'validate.logout' => true, 'validate.authnrequest' => true, 'assertion.encryption' => is_file('${dir}/encrypt')];`);
const server = spawn("php", ["-d", "display_errors=0", "-S", `127.0.0.1:${port}`, "-t", "/usr/share/simplesamlphp/www"], { env: { ...process.env, SIMPLESAMLPHP_CONFIG_DIR: dir }, stdio: "ignore" });
process.on("exit", () => server.kill());

const problems = [];
const { browser, page } = await browse((text) => { if (!text.startsWith(idp)) problems.push(text); }, ["--ignore-certificate-errors"]);
const d = driver(page), alias = origin(1).replace("127.0.0.1", "localhost");
let metadata;
/** Registers the SP at the IdP. The IdP answers at the first remaining ACS URL if the requested one is left out. */
const register = (...without) => writeFileSync(join(dir, "sp.xml"), metadata.split("\n").filter((line) => !without.some((base) => line.includes(base + "/sso/acs"))).join("\n"));
const posts = [];
page.on("request", (r) => { if (r.url().endsWith("/sso/acs")) posts.push(new URL(r.url()).origin); });

async function enterConsole() {
  await page.goto(console_() + "tokens");
  await d.click("Log in with single sign-on");
  await d.authenticate(boss); // the IdP asks only if its session has ended
  await d.reaches("Create token");
}

try {
  await until("SimpleSAMLphp starts", async () => (await fetch(`${idp}/saml2/idp/metadata.php`)).ok);
  await step("an administrator tests and enables it", async () => {
    await logIn(page);
    await d.setup();
    await d.fill("Load balancer and alias URLs", alias);
    await d.fill("Group attribute", "groups");
    await d.fill("Administrator groups", "IM Admins");
    await d.click("Save");
    await d.reaches("Saved.");
    metadata = await d.spMetadata();
    assert.equal(metadata.match(/\/sso\/acs/g).length, nodes.length + 1);
    register();
    await d.enable(`${idp}/saml2/idp/metadata.php`, boss, problems);
  });

  await step("the console logs in through the IdP with a role from an attribute, and logs out there", async () => {
    await d.logOut();
    assert.equal(await page.$("#pass"), null);
    await d.click("Log in with single sign-on"); // the IdP's session from the test login answers
    await d.reaches(jid);
    await d.logOut();
  });

  await step("a login starts on one node and its response arrives at another", async () => {
    register(alias, origin(0));
    await enterConsole();
    assert.deepEqual(posts.slice(-1), [origin(1)]);
    await d.logOut();
    register(origin(0));
    await enterConsole();
    assert.deepEqual(posts.slice(-2), [alias, origin(0)], "another host name has no cookie, and forwards the response");
    await d.logOut();
    register();
  });

  await step("the web chat logs in with an encrypted assertion, and out", async () => {
    writeFileSync(join(dir, "encrypt"), "");
    await page.goto(origin() + "/chat/");
    await page.waitForSelector("#sso", { visible: true });
    await d.click("Log in with single sign-on");
    await d.authenticate(boss);
    await d.online(jid);
    await page.reload();
    await page.locator('.me [data-do="settings"]').click();
    await Promise.all([page.waitForRequest((r) => r.url().includes("/sso/slo?SAMLResponse")), page.locator('[data-do="log-out"]').click()]);
    await d.click("Log in with single sign-on");
    await d.authenticate(boss);
    await d.reaches("Room directory");
  });

  await step("a message is pushed while the tab is closed, until logout", async () => {
    const service = await startPushService(dir), sender = await chat(admin);
    const site = new URL(page.url()).origin; // the cookie is for the host name that the IdP has returned to
    const settings = { "sso.require_for_chat": "true", "push.web_hosts": service.host, "push.web_authorities": service.cert, "push.web": "true" };
    const write = () => sender.send(xml("message", { to: jid, type: "chat" }, xml("body", {}, "hello")));
    const subscribed = () => {
      try {
        return muster("push", "status").includes(service.host);
      } catch (failed) { // it also fails for the subscriptions of other scripts, whose hosts are no longer allowed
        return !failed.stdout || failed.stdout.includes(service.host);
      }
    };
    const installations = () => [...muster("sessions", "list", jid).matchAll(/chat(?:-\d+)?\/(\S+)/g)].map((m) => m[1]);
    const openSettings = async () => {
      await page.goto(site + "/chat/");
      await d.reaches("Room directory");
      await page.locator('.me [data-do="settings"]').click();
      await d.reaches("You are also notified");
    };
    await page.goto(site + "/console/login");
    await page.evaluateOnNewDocument((json) => { // the browser must not contact its vendor
      PushManager.prototype.getSubscription = async () => null;
      PushManager.prototype.subscribe = async () => ({ toJSON: () => json });
    }, service.subscription);
    await browser.defaultBrowserContext().overridePermissions(site, ["notifications"]);
    try {
      for (const [name, value] of Object.entries(settings)) muster("settings", "set", "--", name, value);
      await openSettings();
      assert.doesNotMatch(await page.evaluate(() => JSON.stringify(localStorage)), /muster-sso|token/, "a credential is on the disk");
      const known = installations();
      await page.goto(site + "/console/login");
      await until("a notification arrives", async () => { await write(); return service.received.length; });
      assert.equal(JSON.parse(service.received[0].payload).jid, admin.jid);
      await page.evaluate(() => sessionStorage.clear()); // as in a new tab
      await openSettings();
      assert.ok(known.length && installations().every((id) => known.includes(id)), "the server cannot tell that the subscribed browser has an open tab");
      await Promise.all([page.waitForRequest((r) => r.url().includes("/sso/slo?SAMLResponse")), page.locator('[data-do="log-out"]').click()]);
      await until("the subscription is deleted", async () => { await write(); return !subscribed(); });
    } finally {
      await sender.stop();
      for (const name of Object.keys(settings)) muster("settings", "reset", name);
    }
    await d.click("Log in with single sign-on");
    await d.authenticate(boss);
    await d.reaches("Room directory");
  });

  await step("a logout at the IdP ends the chat session", async () => {
    const other = await browser.newPage();
    await other.goto(`${idp}/saml2/idp/SingleLogoutService.php?ReturnTo=${idp}/logout.php`);
    await other.close();
    await d.reaches("You were logged out: the single sign-on session has ended");
  });

  await step("the recovery URL works while the IdP is down", async () => {
    server.kill();
    await once(server, "exit");
    assert.equal((await page.goto(console_() + "recovery")).status(), 403);
    muster("sso", "recovery", "on");
    await page.goto(console_() + "recovery");
    await page.type("#name", admin.jid);
    await page.type("#pass", admin.password);
    await d.click("Log in");
    await d.reaches("Overview");
    await page.goto(console_() + "checks");
    await d.reaches("cannot download the IdP metadata");
    await d.setup();
    await d.click("Disable single sign-on");
    await d.reaches("Single sign-on is disabled.");
  });

  await step("Strophe.js logs in with OAUTHBEARER over WebSocket and BOSH", async () => {
    const { privateKey, publicKey } = generateKeyPairSync("ec", { namedCurve: "P-256" }), issuer = `http://127.0.0.1:${port}`;
    const provider = createServer((q, answer) => answer.end(JSON.stringify({ issuer, jwks_uri: issuer + "/keys", keys: [publicKey.export({ format: "jwk" })] }))).listen(port, "127.0.0.1").unref();
    const token = (aud) => {
      const now = Math.ceil(Date.now() / 1000);
      const body = [{ alg: "ES256" }, { iss: issuer, aud, preferred_username: boss.name, iat: now, exp: now + 600 }].map((part) => Buffer.from(JSON.stringify(part)).toString("base64url")).join(".");
      return `${body}.${sign("sha256", Buffer.from(body), { key: privateKey, dsaEncoding: "ieee-p1363" }).toString("base64url")}`;
    };
    muster("settings", "set", "sso.oidc_audience", "chat");
    muster("settings", "set", "sso.oidc_user_claim", "preferred_username");
    muster("settings", "set", "sso.oidc_issuer", issuer);
    for (const url of [origin().replace("https", "wss") + "/xmpp-websocket", origin() + "/http-bind"]) {
      assert.equal(await d.strophe(url, jid, token("chat")), jid, url);
      assert.equal(await d.strophe(url, jid, token("another")), "refused", url);
    }
    provider.close();
  });
  assert.deepEqual(problems, []);
} finally {
  await browser.close();
  server.kill();
  for (const command of ["disable", "recovery off", "remove"]) muster("sso", ...command.split(" "));
  for (const name of ["urls", "role_attribute", "administrator_groups", "oidc_issuer", "oidc_user_claim", "oidc_audience"]) muster("settings", "reset", "sso." + name);
}
