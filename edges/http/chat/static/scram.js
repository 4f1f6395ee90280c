// Log-ins that prove a password or a token without sending it: SCRAM (RFC 5802) and HT (XEP-0484).

const utf8 = new TextEncoder();
const join = (...parts) => utf8.encode(parts.join(''));
export const toBase64 = (bytes) => btoa(Array.from(new Uint8Array(bytes), (b) => String.fromCharCode(b)).join(''));
export const fromBase64 = (text) => Uint8Array.from(atob(text), (c) => c.charCodeAt(0));
const key = (bytes, hash) => crypto.subtle.importKey('raw', bytes, { name: 'HMAC', hash }, false, ['sign']);
const hmac = async (bytes, data, hash) => new Uint8Array(await crypto.subtle.sign('HMAC', await key(bytes, hash), data));
const same = (a, b) => a.length === b.length && a.every((x, i) => x === b[i]);

const minIterations = 4096; // RFC 7677 section 4
const maxIterations = 10_000_000;

/** An exchange: first() is sent, answer(challenge) too, and verify(data) says whether the server knows the password. */
export function scram(mechanism, user, password) {
  const hash = mechanism.replace('SCRAM-', '');
  const bits = hash === 'SHA-1' ? 160 : 256;
  const nonce = toBase64(crypto.getRandomValues(new Uint8Array(18)));
  const bare = `n=${user.replaceAll('=', '=3D').replaceAll(',', '=2C')},r=${nonce}`;
  let expected;
  return {
    first: () => join('n,,', bare),
    async answer(challenge) {
      const text = new TextDecoder().decode(challenge);
      const { r, s, i } = Object.fromEntries(text.split(',').map((part) => [part[0], part.slice(2)]));
      const iterations = Number(i);
      if (!r?.startsWith(nonce) || !s || !(iterations >= minIterations && iterations <= maxIterations)) throw new Error('the server’s answer makes no sense');
      const secret = await crypto.subtle.importKey('raw', utf8.encode(password.normalize('NFKC')), 'PBKDF2', false, ['deriveBits']);
      const salted = await crypto.subtle.deriveBits({ name: 'PBKDF2', hash, salt: fromBase64(s), iterations }, secret, bits);
      const clientKey = await hmac(salted, utf8.encode('Client Key'), hash);
      const stored = await crypto.subtle.digest(hash, clientKey);
      const last = `c=biws,r=${r}`;
      const all = join(bare, ',', text, ',', last);
      const signature = await hmac(stored, all, hash);
      expected = await hmac(await hmac(salted, utf8.encode('Server Key'), hash), all, hash);
      return join(last, ',p=', toBase64(clientKey.map((b, at) => b ^ signature[at])));
    },
    async verify(data) { return same(fromBase64(new TextDecoder().decode(data).replace(/^v=/, '')), expected); },
  };
}

/** The password itself, for those whose password only the company's directory can check. The connection has TLS. */
export const plain = (user, password) => ({ first: () => join('\0', user, '\0', password), verify: async () => true });

/** The bearer token of a single sign-on session (RFC 7628). A challenge is an error, which the client acknowledges. */
export const bearerToken = (token) => ({ first: () => join('n,,\x01auth=Bearer ', token, '\x01\x01'), answer: () => join('\x01') });

export const tokenMechanism = 'HT-SHA-256-NONE';
export function hashedToken(user, token) {
  const secret = utf8.encode(token);
  return {
    first: async () => new Uint8Array([...join(user, '\0'), ...(await hmac(secret, utf8.encode('Initiator'), 'SHA-256'))]),
    verify: async (data) => same(data, await hmac(secret, utf8.encode('Responder'), 'SHA-256')),
  };
}
