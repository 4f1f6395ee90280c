// An authenticator app.

import { createHmac } from "node:crypto";

/**
 * Computes an RFC 6238 code, independently of the server's library.
 * @param {string} key in base32
 * @param {number} ahead time steps from now
 * @returns {string}
 */
export function totp(key, ahead) {
  const secret = [...key].reduce((n, c) => n * 32n + BigInt("ABCDEFGHIJKLMNOPQRSTUVWXYZ234567".indexOf(c)), 0n);
  const step = Buffer.alloc(8);
  step.writeUInt32BE(Math.floor(Date.now() / 30_000) + ahead, 4);
  const mac = createHmac("sha1", Buffer.from(secret.toString(16).padStart(40, "0"), "hex")).update(step).digest();
  return String((mac.readUInt32BE(mac[19] & 15) & 0x7fffffff) % 1e6).padStart(6, "0");
}
