// @ts-nocheck
// Browser notifications, and the user's activity in the page.

import { $ } from './dom.js';
import { render, ui } from './legacy.js';
import { summary } from './list.js';
import { notificationLevel } from './notification-level.js';
import { pop } from './offline.js';
import { tr } from './texts.js';
import { link } from './views/router.ts';

const page = document.documentElement;

const open = (to) => { location.hash = to; };
navigator.serviceWorker?.addEventListener('message', ({ data }) => open(data.open));

function notify(talk, m) {
  const s = ui.session;
  if (!s?.ready || (talk === s.open && s.watching())) return;
  const wanted = talk.room ? notificationLevel(s, talk.jid) : 'all';
  if (s.settings.notify === 'never' || s.mood === 'dnd' || wanted === 'never' || (wanted === 'mention' && !m.mentions)) return;
  if (Date.now() - (s.elsewhere ?? 0) < 60_000) return; // another device is in use
  const who = talk.room ? tr`${s.people.occupantName(m.from, m)} in ${s.name(talk.jid)}` : s.name(talk.jid);
  pop(who, page.hasAttribute('data-preview') ? summary(m) : tr`New message`, link(talk.jid), open);
}

/** After the first message that somebody sends it is clear why one would want notifications. */
export function spoke() {
  if (globalThis.Notification?.permission === 'default' && !ui.asked) { ui.asked = true; Notification.requestPermission().then(syncPush, () => {}); }
}

export async function syncPush() {
  await ui.session?.push.sync();
  if (ui.session && $('#push-note')) $('#push-note').textContent = ui.session.push.note;
}

/** The session's events that raise alerts. */
export const alertEvents = {
  message: notify,
  asked: (i) => ui.session.mood !== 'dnd' && pop(ui.session.people.inviterName(i), tr`Invites you to a room`, link(i.room), open),
  free: (who) => pop(ui.session.name(who), tr`Available`, link(who), open),
  announced: (a) => pop(tr`Announcement`, page.hasAttribute('data-preview') ? a.text || a.subject : tr`Open the chat to read it.`, '#', open),
};

const awake = () => {
  const s = ui.session;
  if (!s) return;
  const visible = document.visibilityState === 'visible';
  s.stream.look(visible);
  if (visible) { s.touched(); s.stream.hurry(); s.rooms.refreshMemberships(); }
  if (s.open && s.watching()) { s.talks.look(s.open); render(); }
};
document.addEventListener('visibilitychange', awake);
window.addEventListener('focus', awake);
for (const type of ['keydown', 'pointerdown']) document.addEventListener(type, () => ui.session?.touched());
