// Carries a tab's login across a reload.
//
// Nothing is stored while the page runs, so a duplicated tab gets no login. A page cannot tell a reload from closing, and
// browsers retain the storage of closed tabs. The FAST token is therefore stored under a one-time pad, which expires as a cookie.

import { fromBase64, toBase64 } from './scram.js';
import { handover } from './store.js';

/** place names the tab's drafts and outbox. */
export interface Handover { jid: string, agent: string, place: number, token?: string }

const lifetime = 60; // seconds for the page to load again
const clockResolution = 20; // ms; browsers round their clocks

const xor = (bytes: Uint8Array, pad: Uint8Array) => bytes.map((byte, n) => byte ^ pad[n]);

function setCookie(name: string, value: string, seconds: number) {
  document.cookie = `${name}=${value}; Max-Age=${seconds}; Path=/chat/; Secure; SameSite=Strict`;
}

function seal(token: string) {
  const bytes = new TextEncoder().encode(token), pad = crypto.getRandomValues(new Uint8Array(bytes.length));
  const cookie = `muster-chat-${crypto.randomUUID()}`;
  setCookie(cookie, toBase64(pad), lifetime);
  return { cookie, text: toBase64(xor(bytes, pad)) };
}

function unseal({ cookie, text }: ReturnType<typeof seal>) {
  const pad = document.cookie.split('; ').find((pair) => pair.startsWith(`${cookie}=`))?.slice(cookie.length + 1);
  setCookie(cookie, '', 0);
  return pad && new TextDecoder().decode(xor(fromBase64(text), fromBase64(pad)));
}

/**
 * A browser can report a reopened tab as a reload too. But a reload begins before the previous page is unloaded, and
 * reopening begins afterwards. performance.timeOrigin would not serve, because it drifts from Date while a computer sleeps.
 */
function isReload(unloaded: number): boolean {
  const [navigation] = performance.getEntriesByType('navigation') as PerformanceNavigationTiming[];
  const began = Date.now() - performance.now();
  return navigation?.type === 'reload' && began <= unloaded + clockResolution;
}

/** Call this when the page is unloaded. */
export function leaveHandover({ jid, agent, place, token }: Handover): void {
  handover.set({ jid, agent, place, left: Date.now(), sealed: token && seal(token) });
}

/** Deletes what the previous page left, and returns it if this page is its reload. */
export function takeHandover(): Handover | undefined {
  const stored = handover.get();
  if (!stored) return undefined;

  handover.set(undefined);
  const { jid, agent, place, left, sealed } = stored, token = sealed && unseal(sealed);
  return isReload(left) ? { jid, agent, place, token } : undefined;
}
