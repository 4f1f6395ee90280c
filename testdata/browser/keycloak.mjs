// SAML and OpenID Connect against Keycloak, configured as docs/operator/sso.md says. `make suite NAME=browser ONLY=keycloak`.

import assert from "node:assert/strict";
import { execFileSync, spawn } from "node:child_process";
import { dirname, join } from "node:path";

import { browse, cluster, logIn, muster } from "./desk.mjs";
import { driver, freePort, origin, step, until } from "./identity.mjs";

const { admin, nodes } = cluster(), port = await freePort(), base = `http://localhost:${port}`, issuer = `${base}/realms/corp`;
const user = { name: admin.jid.split("@")[0], password: "at the IdP" };
const server = spawn(process.env.KEYCLOAK_HOME + "/bin/kc.sh", ["start-dev", "--db=dev-mem", "--http-host=127.0.0.1", `--http-port=${port}`],
  { env: { ...process.env, KC_BOOTSTRAP_ADMIN_USERNAME: "root", KC_BOOTSTRAP_ADMIN_PASSWORD: "root" }, stdio: ["ignore", "ignore", "inherit"], detached: true });
process.on("exit", () => process.kill(-server.pid));
for (const signal of ["SIGINT", "SIGTERM"]) process.on(signal, () => process.exit(130));
server.unref();

async function token(realm, client, username, password) {
  const answer = await fetch(`${base}/realms/${realm}/protocol/openid-connect/token`, { method: "POST", body: new URLSearchParams({ grant_type: "password", client_id: client, username, password }) });
  assert(answer.ok, `no token: HTTP ${answer.status}`);
  return (await answer.json()).access_token;
}
async function post(path, body) {
  const answer = await fetch(`${base}/admin/realms${path}`, { method: "POST", body: typeof body === "string" ? body : JSON.stringify(body),
    headers: { Authorization: "Bearer " + await token("master", "admin-cli", "root", "root"), "Content-Type": typeof body === "string" ? "text/plain" : "application/json" } });
  const text = await answer.text();
  assert(answer.ok, `${path}: ${text}`);
  return text && JSON.parse(text);
}
const slixmpp = (secret) => execFileSync(process.env.PYTHON, [join(import.meta.dirname, "oauthbearer.py"), nodes[0].addresses.client, admin.jid, join(dirname(process.env.CLUSTER), "ca.pem")],
  { input: secret, encoding: "utf8" }).trim();

await step("Keycloak starts", () => until("Keycloak", () => token("master", "admin-cli", "root", "root"), 600_000));
await post("", { realm: "corp", enabled: true, groups: [{ name: "im-admins" }],
  users: [{ username: user.name, enabled: true, email: admin.jid, firstName: "A", lastName: "B", groups: ["im-admins"], credentials: [{ type: "password", value: user.password }] }],
  clients: [{ clientId: "xmpp", publicClient: true, directAccessGrantsEnabled: true,
    protocolMappers: [{ name: "audience", protocol: "openid-connect", protocolMapper: "oidc-audience-mapper", config: { "included.custom.audience": "muster", "access.token.claim": "true" } }] }] });

const problems = [];
const { browser, page } = await browse((text) => { if (!text.startsWith(base)) problems.push(text); });
const d = driver(page);
try {
  await step("SAML: test login, enabling, console login and logout", async () => {
    const client = await post("/corp/client-description-converter", muster("sso", "metadata"));
    client.protocolMappers = [{ name: "groups", protocol: "saml", protocolMapper: "saml-group-membership-mapper", config: { "attribute.name": "groups", "full.path": "false", single: "true" } }];
    await post("/corp/clients", client);
    for (const [name, value] of Object.entries({ user_attribute: "NameID", role_attribute: "groups", administrator_groups: "im-admins" })) muster("settings", "set", "sso." + name, value);
    await logIn(page);
    await d.enable(`${issuer}/protocol/saml/descriptor`, user, problems);
    await d.logOut();
    await d.click("Log in with single sign-on");
    await d.reaches("Overview");
    await d.logOut();
  });
  await step("SAML: web chat", async () => {
    await page.goto(origin() + "/chat/");
    await d.click("Log in with single sign-on");
    await d.authenticate(user);
    await d.online(admin.jid);
  });
  await step("OAUTHBEARER with slixmpp and Strophe.js, and a key rotation", async () => {
    const fresh = (client = "xmpp") => token("corp", client, user.name, user.password);
    muster("settings", "set", "sso.oidc_audience", "muster");
    muster("settings", "set", "sso.oidc_user_claim", "preferred_username");
    muster("settings", "set", "sso.oidc_issuer", issuer);
    const first = await fresh();
    assert.equal(slixmpp(first), admin.jid);
    assert.match(slixmpp(await fresh("admin-cli")), /invalid_token.*openid-configuration/);
    await post("/corp/components", { name: "next", providerId: "rsa-generated", providerType: "org.keycloak.keys.KeyProvider", config: { priority: ["1000"] } });
    const second = await fresh();
    assert.notEqual(second.split(".")[0], first.split(".")[0], "the key ID is unchanged");
    assert.equal(await d.strophe(origin().replace("https", "wss") + "/xmpp-websocket", admin.jid, second), admin.jid);
    console.log(muster("sso", "test"));
  });
  assert.deepEqual(problems, []);
} finally {
  await browser.close();
}
