// What lets the chat open while its node is down, and phones show notifications: a worker that keeps the page.

import { scriptAddress } from './xml.js';

const mine = async () => (await navigator.serviceWorker?.getRegistrations())?.filter((r) => new URL(r.scope).pathname === '/chat/') ?? [];

/** Keeps the page on this device. Browsers refuse where they do not trust the server's certificate by themselves. */
export const keepPage = () => navigator.serviceWorker?.register(scriptAddress(new URL('worker.js', import.meta.url).pathname), { scope: '/chat/' }).catch(() => {});

export async function forgetPage() {
  for (const r of await mine()) await r.unregister();
  for (const name of await globalThis.caches?.keys() ?? []) if (name.startsWith('muster-chat')) await caches.delete(name);
}
