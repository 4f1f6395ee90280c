// A mock Web Push service on a loopback port, and an outbound proxy that leads only there.
// It verifies VAPID (RFC 8292) and decrypts payloads (RFC 8291).

import assert from "node:assert/strict";
import { execFileSync } from "node:child_process";
import { createDecipheriv, createECDH, hkdfSync, randomBytes, subtle } from "node:crypto";
import { once } from "node:events";
import { readFileSync } from "node:fs";
import { createServer as createProxy } from "node:http";
import { createServer } from "node:https";
import { connect } from "node:net";
import { join } from "node:path";
import { buffer } from "node:stream/consumers";

/** @type {(server: import("node:net").Server) => Promise<number>} */
const listen = async (server) => { await once(server.listen(0, "127.0.0.1").unref(), "listening"); return server.address().port; };

/** @type {(secret: Buffer, salt: Buffer, info: Buffer | string, size: number) => Buffer} */
const derive = (secret, salt, info, size) => Buffer.from(hkdfSync("sha256", secret, salt, info, size));

/** @type {(header: string, origin: string) => Promise<string>} returns the sender's public key */
async function verify(header, origin) {
  const [, signed, signature, key] = header.match(/^vapid t=(\S+)\.(\S+), k=(\S+)$/);
  const algorithm = { name: "ECDSA", namedCurve: "P-256", hash: "SHA-256" };
  const imported = await subtle.importKey("raw", Buffer.from(key, "base64url"), algorithm, false, ["verify"]);
  assert.ok(await subtle.verify(algorithm, imported, Buffer.from(signature, "base64url"), Buffer.from(signed)));
  const { aud, sub, exp } = JSON.parse(Buffer.from(signed.split(".")[1], "base64url"));
  assert.ok(aud === origin && /^(https:\/\/|mailto:\w+@)[\w.-]+\.com$/.test(sub) && exp * 1000 > Date.now());
  return key;
}

/** @param {string} dir for the certificate */
export async function startPushService(dir) {
  execFileSync("openssl", ["req", "-x509", "-newkey", "ec", "-pkeyopt", "ec_paramgen_curve:P-256", "-nodes", "-subj", "/CN=push",
    "-addext", "subjectAltName=IP:127.0.0.1", "-keyout", "push.key", "-out", "push.pem"], { cwd: dir, stdio: "pipe" });
  const cert = readFileSync(join(dir, "push.pem"), "utf8"), browser = createECDH("prime256v1"), publicKey = browser.generateKeys(), auth = randomBytes(16);
  /** @type {{key: string, payload: string}[]} */
  const received = [];
  /** @type {string[]} */
  const tunnels = [];
  const port = await listen(createServer({ cert, key: readFileSync(join(dir, "push.key")) }, async (request, response) => {
    const body = await buffer(request), salt = body.subarray(0, 16), sender = body.subarray(21, 86);
    const secret = derive(browser.computeSecret(sender), auth, Buffer.concat([Buffer.from("WebPush: info\0"), publicKey, sender]), 32);
    const cipher = createDecipheriv("aes-128-gcm", derive(secret, salt, "Content-Encoding: aes128gcm\0", 16), derive(secret, salt, "Content-Encoding: nonce\0", 12));
    const plain = Buffer.concat([cipher.setAuthTag(body.subarray(-16)).update(body.subarray(86, -16)), cipher.final()]);
    received.push({ key: await verify(request.headers.authorization, `https://${host}`), payload: plain.subarray(0, plain.lastIndexOf(2)).toString() });
    response.writeHead(201, { Connection: "close" }).end();
  }));
  const host = `127.0.0.1:${port}`;
  const proxyPort = await listen(createProxy().on("connect", (request, socket) => {
    tunnels.push(request.url);
    socket.on("error", () => {}).write("HTTP/1.1 200 OK\r\n\r\n");
    socket.pipe(connect(port, "127.0.0.1").on("error", () => {})).pipe(socket);
  }));
  const keys = { p256dh: publicKey.toString("base64url"), auth: auth.toString("base64url") };
  return { host, cert, received, tunnels, proxy: `http://127.0.0.1:${proxyPort}`, subscription: { endpoint: `https://${host}/browser`, keys } };
}
