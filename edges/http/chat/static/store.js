// What the browser keeps. Only who stays logged in has a token on the disk; for all others what waits
// and what was drafted is kept by the tab, and ends with it.

const prefix = 'muster-chat.';

const read = (area, key) => {
  try { return JSON.parse(area.getItem(prefix + key)) ?? undefined; } catch { return undefined; }
};
const write = (area, key, value) => {
  try {
    if (value === undefined) area.removeItem(prefix + key); else area.setItem(prefix + key, JSON.stringify(value));
  } catch { /* full or forbidden: it is kept in memory alone */ }
};

/** Who stays logged in on this device: {jid, token, agent}. */
export const kept = { get: () => read(localStorage, 'login'), set: (login) => write(localStorage, 'login', login) };

/** What a page leaves for its reload; see handover.ts. */
export const handover = { get: () => read(sessionStorage, 'handover'), set: (value) => write(sessionStorage, 'handover', value) };

/** Whether a storage event is the logout of a user in another tab. A revoked token is none, because the drafts stay. */
export const loggedOut = ({ key, newValue }, jid) => key === `${prefix}${jid}.agent` && !newValue;

/** What a session keeps, by account. */
export class Store {
  constructor(jid, stay) { this.area = stay ? localStorage : sessionStorage; this.jid = jid; }
  get(key) { return read(this.area, `${this.jid}.${key}`); }
  set(key, value) { if (!this.closed) write(this.area, `${this.jid}.${key}`, value); }
  /** Ignores later writes, which would outlast a logout. */
  close() { this.closed = true; }
  /** Deletes what this login has stored, and nothing of another one in the same browser. */
  erase() {
    for (const key of this.keys()) this.set(key, undefined);
    this.close();
  }
  keys() { return Object.keys(this.area).filter((k) => k.startsWith(`${prefix}${this.jid}.`)).map((k) => k.slice(prefix.length + this.jid.length + 1)); }
}

export const forget = () => {
  for (const area of [localStorage, sessionStorage]) for (const key of Object.keys(area)) if (key.startsWith(prefix)) area.removeItem(key);
};

/** Deletes the drafts and unsent messages of other users, except those of a user who stays logged in. */
export function forgetOthers(jid) {
  const owners = [jid, kept.get()?.jid].map((owner) => `${prefix}${owner}.`);
  const isForeignText = (key) => key.startsWith(prefix) && /\.(draft|waiting|refused|unfinished)\./.test(key) && !owners.some((owner) => key.startsWith(owner));
  for (const area of [localStorage, sessionStorage]) for (const key of Object.keys(area).filter(isForeignText)) area.removeItem(key);
}

/** The login that the browser's Web Push subscription belongs to: a single sign-on session ID or a user agent ID. Neither is a credential. */
export const pushLogin = { get: () => read(localStorage, 'push-login'), set: (id) => write(localStorage, 'push-login', id) };

export const theme = { get: () => read(localStorage, 'theme'), set: (name) => write(localStorage, 'theme', name) };

export const language = { get: () => read(localStorage, 'language'), set: (name) => write(localStorage, 'language', name) };

/** The name of the Web Lock that a tab holds for its place. */
export const placeLock = (agent, n) => `${prefix}${agent}.${n}`;

/** A name for this tab among those that are open with the same log-in, held while it is open: each needs a place of its own. */
export async function place(agent, former) {
  if (!navigator.locks) return 0;
  const take = (n, options) => new Promise((resolve, reject) => {
    navigator.locks.request(placeLock(agent, n), options, (lock) => {
      resolve(!!lock);
      return lock && new Promise((done) => { release.push(done); });
    }).catch(reject);
  });
  if (former !== undefined && await take(former, { signal: AbortSignal.timeout(releaseTime) }).catch(() => false)) return former;
  for (let n = 0; ; n++) if (await take(n, { ifAvailable: true })) return n;
}
const releaseTime = 2000; // ms for which a reloaded page waits for its former place, which has its drafts
const release = [];
export const leave = () => release.splice(0).forEach((done) => done());
