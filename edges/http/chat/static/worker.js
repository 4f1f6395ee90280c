// Keeps the page and its files for those who stay logged in, so that the chat opens while its node is down.
// It also displays Web Push notifications.

import { catalogFiles, english, loadCatalog } from './catalog.ts';
import { closeAlerts, setBadge, showPushed, withdrawPushed } from './notifications.ts';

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
  if (url.pathname === `${root}version`) return; // never cached, and Firefox logs a worker's failed fetch as an error of the page
  event.respondWith(fetch(event.request).catch(async (error) => {
    const kept = await caches.match(event.request, { ignoreSearch: true });
    if (kept) return kept;
    throw error;
  }));
});

const catalogOf = (language) => loadCatalog(language, async (file) => await caches.match(file) ?? fetch(file)).catch(() => english);

/** The open tabs of the chat. */
const tabs = async () => (await self.clients.matchAll({ type: 'window', includeUncontrolled: true })).filter(({ url }) => new URL(url).pathname.startsWith(root));

// The payload is the type notification of feature/messaging/push/web.
self.addEventListener('push', (event) => event.waitUntil((async () => {
  const { id, kind, jid, sender, external, domain, room, group, rings, text, missed, call, deleted, urgent, unread, language } = event.data.json();
  const { tr, trn } = await catalogOf(language);
  const display = { registration: self.registration, icon: 'mark.svg' }, pageOpen = (await tabs()).length > 0;
  if (kind === 'read') await withdrawPushed(display, { kind: 'other', jid, id, title: tr`Muster chat`, body: deleted ? tr`Deleted message` : tr`Read on another device` });
  else if (kind === 'summary') await showPushed(display, { kind, title: tr`Muster chat`, body: trn(unread, '{} unread message', '{} unread messages') }, pageOpen);
  else {
    const who = [external && `[${tr`External`}] `, sender, domain && ` (${domain})`].filter(Boolean).join('');
    const body = urgent ? tr`Needs your attention` : kind === 'invitation' ? tr`Invites you to a room` : missed ? tr`Missed call` : kind === 'call' || rings ? tr`Voice or video call` : text || tr`New message`;
    // A missed call replaces the notification of its ringing, and has the ID that an open tab uses.
    await showPushed(display, { kind, jid, id: missed ? `missed ${call}` : id, title: group ? tr`${who} in a group chat` : room ? tr`${who} in ${room}` : who, body }, pageOpen);
  }
  if (!pageOpen) setBadge(await closeAlerts(display, () => false)); // an open tab has the exact count
})()));

self.addEventListener('notificationclick', (event) => {
  const { tag } = event.notification;
  event.notification.close();
  event.waitUntil((async () => {
    const [page] = await tabs();
    if (!page) { await self.clients.openWindow(root + (tag.startsWith('#') ? tag : '')); return; }
    page.postMessage({ open: tag });
    await page.focus();
  })());
});
