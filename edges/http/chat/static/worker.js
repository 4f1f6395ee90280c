// Keeps the page and its files for those who stay logged in, so that the chat opens while its node is down.
// It also displays Web Push notifications.

import { catalogFiles, english, loadCatalog } from './catalog.ts';

const root = '/chat/';
const here = `muster-chat ${location.pathname}`; // changes with the files

self.addEventListener('install', (event) => {
  self.skipWaiting();
  event.waitUntil((async () => {
    const page = await fetch(root);
    const files = [...(await page.clone().text()).matchAll(/(?:href|src)="(\/chat\/[^"]+)"/g)].map((m) => m[1]);
    const cache = await caches.open(here);
    await cache.put(root, page);
    await cache.addAll([...new Set(files), ...catalogFiles]);
  })());
});

self.addEventListener('activate', (event) => event.waitUntil((async () => {
  for (const name of await caches.keys()) if (name.startsWith('muster-chat') && name !== here) await caches.delete(name);
  await self.clients.claim();
})()));

self.addEventListener('fetch', (event) => {
  const url = new URL(event.request.url);
  if (event.request.method !== 'GET' || url.origin !== location.origin || !url.pathname.startsWith(root)) return;
  event.respondWith(fetch(event.request).catch(async (error) => {
    const kept = await caches.match(event.request, { ignoreSearch: true });
    if (kept) return kept;
    throw error;
  }));
});

const catalogOf = (language) => loadCatalog(language, async (file) => await caches.match(file) ?? fetch(file)).catch(() => english);

// The payload is the type notification of feature/messaging/push/web. Its tag matches the page's, so a hidden tab's notification is replaced.
self.addEventListener('push', (event) => event.waitUntil((async () => {
  const { kind, jid, sender, external, domain, room, text, language } = event.data.json();
  const { tr } = await catalogOf(language);
  const who = [external && `[${tr`External`}] `, sender, domain && ` (${domain})`].filter(Boolean).join('');
  const tabs = await self.clients.matchAll({ type: 'window' });
  await self.registration.showNotification(room ? tr`${who} in ${room}` : who, {
    body: kind === 'invitation' ? tr`Invites you to a room` : kind === 'call' ? tr`Voice or video call` : text || tr`New message`,
    tag: `#${encodeURIComponent(jid)}`, renotify: !tabs.length, icon: 'mark.svg',
  });
})()));

self.addEventListener('notificationclick', (event) => {
  event.notification.close();
  event.waitUntil((async () => {
    const [page] = await self.clients.matchAll({ type: 'window' });
    if (!page) { await self.clients.openWindow(root + event.notification.tag); return; }
    await page.focus();
    page.postMessage({ open: event.notification.tag });
  })());
});
