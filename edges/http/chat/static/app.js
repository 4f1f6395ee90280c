// The chat: the door, then the conversations. What people do comes here, and leads to what is shown.

import { showAnnouncements } from './announcements.js';
import { showCard } from './card.js';
import { groupActions } from './contact-groups.js';
import { $, fill } from './dom.js';
import { addActions, onRender, render, ui } from './legacy.js';
import { showList } from './list.js';
import { alertEvents, spoke, syncPush } from './notify.js';
import { forgetPage, keepPage } from './offline.js';
import { toggleSearch } from './room-actions.js';
import { Session, portraitSide } from './session.js';
import * as sheets from './sheets.js';
import { ssoLogOut, ssoSession } from './sso.js';
import { saveStatus, statusDialog } from './status-dialog.js';
import { forget, kept, loggedOut, theme } from './store.js';
import { focusComposer, talkEvents } from './talk-actions.js';
import { loadLanguage, speak, tr } from './texts.js';
import { shortcutsDialog } from './toolbar.js';
import { cardOpen, startCard, toggleCard, uncoverConversation } from './views/card-state.ts';
import { attempt, clearDialog } from './views/dialog.tsx';
import { link, replaceConversation, route, startRouter } from './views/router.ts';
import { currentSession } from './views/session.ts';
import { unsubscribe } from './web-push.js';

const page = document.documentElement;
const domains = page.dataset.domains.split(' ').filter(Boolean);
const socket = `wss://${location.host}/xmpp-websocket`;
const nodes = [...new Set([socket, page.dataset.socket, ...page.dataset.nodes.split(' ').map((n) => n && `wss://${n}/xmpp-websocket`)].filter(Boolean))];

const paint = () => { const name = new URLSearchParams(location.search).get('theme') ?? theme.get(); if (name) page.dataset.theme = name; else delete page.dataset.theme; };
paint();

startRouter();
startCard();
cardOpen.subscribe((open) => { $('.card-side').hidden = !open; if (ui.session) showCard(ui.session); });
onRender((s) => {
  showAnnouncements(s);
  showList(s);
  showCard(s);
});

// ---- the door

function door(reason = '') {
  currentSession.value = null;
  for (const d of document.querySelectorAll('dialog[open]')) d.close();
  document.title = tr`Log in · Muster chat`;
  $('#chat').hidden = true;
  $('#door').hidden = false;
  if ($('#name')) $('#why').textContent = domains.length > 1 ? tr`Use your full chat address (JID), such as anna@${domains[0]}.` : tr`Use your username and password for ${domains[0] ?? location.hostname}.`;
  say(reason);
  ($('#name')?.value ? $('#pass') : $('#sso') ?? $('#name')).focus();
}

function say(text) {
  $('#refused').textContent = text;
  $('#refused').hidden = !text;
}

/** An address from what somebody types: the name alone is enough where there is one domain (XEP-0106 for what a name may not have). */
function addressOf(name) {
  const at = name.lastIndexOf('@');
  const known = at > 0 && domains.includes(name.slice(at + 1).toLowerCase());
  if (at > 0 && !known && domains.length !== 1) throw new Error(tr`This server serves ${domains.join(', ')}, not ${name.slice(at + 1)}.`);
  if (!known && domains.length !== 1) throw new Error(tr`Enter your full chat address (JID), such as ${name}@${domains[0]}.`);
  const escaped = (known ? name.slice(0, at) : name).toLowerCase().replace(/^sips?:/, '').replace(/[ "&'/:<>@]/g, (c) => `\\${c.charCodeAt(0).toString(16)}`);
  return `${escaped}@${known ? name.slice(at + 1).toLowerCase() : domains[0]}`;
}

const told = (error) => ({
  'not-authorized': tr`Incorrect username or password.`, 'account-disabled': tr`This account is disabled. Contact your administrator.`,
  'credentials-expired': tr`Your session on this device has expired. Please log in again.`,
}[error.condition] ?? (error.text || error.message));

/**
 * Opens the web chat of the user's own cluster if the server redirected the login there.
 * @param {{home?: string, jid?: string}} refusal
 */
function followRedirect({ home, jid = '' }) {
  if (home) location.assign(`https://${new URL(home).host}/chat/#login=${encodeURIComponent(jid)}`);
}

/**
 * Shows the login form for a user whom another cluster redirected here.
 * @param {string} jid
 */
function continueLogin(jid) {
  history.replaceState(null, '', location.pathname);
  if ($('#name')) $('#name').value = jid;
  door();
  $('#why').textContent = tr`Your account is on this server. Log in here, and bookmark this page.`;
}

async function enter(data) {
  const button = $('#door button');
  button.disabled = true;
  say('');
  try {
    const jid = addressOf(data.get('name').trim());
    await begin(jid, { password: data.get('password'), stay: data.has('stay') });
    $('#pass').value = '';
    if (data.has('stay') && !ui.session.token) sheets.problem(tr`The server issued no login token for your account. You will need your password again when you reload this page.`, tr`Cannot stay logged in`);
  } catch (error) {
    say(told(error));
    followRedirect(error);
    $('#pass').select();
  } finally {
    button.disabled = false;
  }
}

async function begin(jid, how) {
  const s = await Session.enter(jid, how, nodes, {
    changed: render, closed: replaceConversation, ...alertEvents, ...talkEvents,
    ended: (reason) => {
      followRedirect(reason);
      ui.session?.push.end().catch(() => {});
      if (['not-authorized', 'credentials-expired'].includes(reason.condition)) kept.set(undefined);
      door(reason.withToken ? tr`Your session on this device has expired. Please log in again.` : !reason.ended ? told(reason) : reason.text ? tr`You were logged out: ${reason.text.replace(/^ended by/, 'by')}.` : tr`You were logged out.`);
    },
  });
  currentSession.value = s;
  ui.sso = !!how.bearer;
  if (s.stay) keepPage();
  $('#door').hidden = true;
  $('#chat').hidden = false;
  route();
}

async function resumeSingleSignOn() {
  const s = await ssoSession();
  if (s) return begin(s.jid, { bearer: s.token, sso: s.session, stay: false });
  door();
  return unsubscribe().catch(() => {}); // the cookie ended with the browser, which another user may have opened
}

async function logOut() {
  const s = ui.session;
  currentSession.value = null;
  await Promise.all([s.leave(), unsubscribe().catch(() => {})]);
  forget();
  await forgetPage().catch(() => {});
  history.replaceState(null, '', location.pathname);
  paint();
  door();
  for (const field of document.querySelectorAll('input, textarea')) field.value = '';
  for (const shown of ['.announcements', '.list-body', '.me', '.card-side']) fill($(shown), []);
  if (ui.sso) await ssoLogOut().catch(() => say(tr`The single sign-on session could not be ended. Close the browser to log out.`));
}

/** Makes a picture the one that others see of oneself: its middle, as a square. */
async function portray(file) {
  const s = ui.session;
  try {
    let blob;
    if (file) {
      const picture = await createImageBitmap(file).catch(() => { throw new Error(tr`This file is not a supported image. Use JPEG, PNG, GIF or WebP.`); });
      const side = Math.min(picture.width, picture.height);
      const canvas = Object.assign(document.createElement('canvas'), { width: portraitSide, height: portraitSide });
      canvas.getContext('2d').drawImage(picture, (picture.width - side) / 2, (picture.height - side) / 2, side, side, 0, 0, portraitSide, portraitSide);
      blob = await new Promise((resolve) => { canvas.toBlob(resolve, 'image/jpeg', 0.85); });
    }
    await s.portray(blob);
    s.people.portrayed(s.me, blob);
    sheets.settings(s);
  } catch (error) { sheets.problem(error.message); }
}

async function setNotificationLevel(s, level) {
  s.savingLevel = level;
  await s.rooms.save(s.open.jid, level).catch((error) => sheets.problem(error.message));
  if (s.savingLevel === level) s.savingLevel = undefined;
  render();
}

// ---- what people press

addActions({
  enter: (form) => enter(new FormData(form)),
  theme: () => {
    const dark = page.dataset.theme ? page.dataset.theme === 'dark' : matchMedia('(prefers-color-scheme: dark)').matches;
    theme.set(dark ? 'light' : 'dark');
    page.dataset.theme = dark ? 'light' : 'dark';
  },
  presence: () => statusDialog(ui.session),
  settings: () => { sheets.settings(ui.session); syncPush(); },
  close: () => sheets.closeSheet(),
  'close-picture': () => $('#picture').close(),
  'save-status': (form) => saveStatus(ui.session, form),
  ...groupActions(ui),
  portrait: () => $('#portrait').click(),
  password: () => sheets.password(ui.session.me),
  'set-password': async (form) => {
    const data = new FormData(form);
    if (data.get('password') !== data.get('again')) throw new Error(tr`The passwords do not match.`);
    await ui.session.setPassword(data.get('password'));
    sheets.closeSheet();
  },
  'no-portrait': () => portray(),
  allow: async () => { await Notification.requestPermission(); sheets.settings(ui.session); syncPush(); },
  'log-out': () => { const n = ui.session.talks.waiting.length; if (n) sheets.leaving(n); else logOut(); },
  'log-out-now': () => logOut(),
  accept: (el) => ui.session.people.accept(el.dataset.jid),
  decline: (el) => ui.session.people.decline(el.dataset.jid),
  add: (el) => ui.session.people.add(el.dataset.jid),
  unfriend: ({ dataset: { jid } }) => sheets.sure(tr`Remove ${ui.session.name(jid)} from your contacts?`, tr`You will no longer see each other’s presence. The message history is kept.`, 'unfriend-now', tr`Remove from contacts`, jid),
  'unfriend-now': (el) => { sheets.closeSheet(); ui.session.people.remove(el.dataset.jid).catch((error) => sheets.problem(error.message)); },
  occupants: ({ dataset: { after } }) => ui.session.rooms.at(ui.session.open.jid).list?.load(after),
  block: ({ dataset: { jid } }) => sheets.sure(tr`Block ${ui.session.name(jid)}?`, tr`They can no longer send you direct messages or see your presence. You still see their messages in rooms.`, 'block-now', tr`Block`, jid),
  'block-now': ({ dataset: { jid } }) => {
    const { people, blocking } = ui.session;
    sheets.closeSheet();
    if (people.asking.has(jid)) people.decline(jid);
    return blocking.set(jid, true);
  },
  unblock: (el) => ui.session.blocking.set(el.dataset.jid, false),
  'desk-call': async (el) => {
    const { number } = el.dataset;
    if (ui.dialing) return; // a double click places one call
    ui.dialing = true;
    try {
      await ui.session.commands.callFromDeskPhone(number);
      sheets.problem(tr`Answer your desk phone when it rings. It then calls ${number}.`, tr`Calling your desk phone`);
    } catch (error) {
      sheets.problem(error.message, tr`The call could not be placed`);
    } finally { ui.dialing = false; }
  },
  'unblock-listed': async (el) => { await ui.session.blocking.set(el.dataset.jid, false); sheets.settings(ui.session); },
  dismiss: (el) => ui.session.announcements.dismiss(el.dataset.id),
  await: ({ dataset: { jid } }) => {
    const { awaited } = ui.session.people;
    if (!awaited.delete(jid)) awaited.add(jid);
    spoke();
    render();
  },
  seize: ({ dataset: { jid } }) => { ui.session.people.freed.delete(jid); location.hash = link(jid); render(); },
  forgo: ({ dataset: { jid } }) => { ui.session.people.freed.delete(jid); render(); },
  view: (el) => sheets.picture(el.href, el.dataset.name),
  shortcuts: () => shortcutsDialog(),
  card: toggleCard,
});

for (const d of document.querySelectorAll('dialog')) {
  d.addEventListener('close', () => {
    if (d.id === 'sheet' && !d.open) clearDialog();
  });
  d.addEventListener('click', (e) => {
    const { left, right, top, bottom } = d.getBoundingClientRect();
    if (e.target === d && (e.clientX < left || e.clientX > right || e.clientY < top || e.clientY > bottom)) d.close();
  });
}
document.addEventListener('change', (e) => {
  const s = ui.session;
  const { change } = e.target.dataset;
  if (change === 'setting') s.set({ [e.target.name]: e.target.type === 'checkbox' ? e.target.checked : e.target.value });
  if (change === 'language') attempt(async () => { await speak(e.target.value); sheets.settings(s); syncPush(); });
  if (change === 'notify') setNotificationLevel(s, e.target.value);
  if (e.target.id === 'notify-all') syncPush();
  if (e.target.id === 'portrait' && e.target.files.length) { portray(e.target.files[0]); e.target.value = ''; }
});
/** Moves the focus to the next or previous visible pane. */
function focusPane(step) {
  const panes = [...document.querySelectorAll('.call, nav.list, #talk > header, .stream, .write, .barred, .card-side')].filter((el) => el.offsetParent);
  const pane = panes.at((panes.findIndex((el) => el.contains(document.activeElement)) + step) % panes.length);
  (pane.matches('.stream') ? pane : $('#text, a[aria-current]', pane) ?? [...pane.querySelectorAll('a[href], button')].find((el) => el.offsetParent))?.focus();
}

document.addEventListener('keydown', (e) => {
  const s = ui.session;
  if (!s) return;
  if ((e.ctrlKey || e.metaKey) && e.key.toLowerCase() === 'k') { e.preventDefault(); toggleSearch(); return; }
  if (e.defaultPrevented || $('dialog[open]')) return;
  if ((e.ctrlKey || e.metaKey) && e.key === '/') { e.preventDefault(); shortcutsDialog(); return; }
  if (e.key === 'F6') { e.preventDefault(); focusPane(e.shiftKey ? -1 : 1); return; }
  if (e.key === 'Escape' && e.target.closest('.stream, .card-side, .formatting')) {
    uncoverConversation();
    focusComposer();
    return;
  }
  if (e.altKey && ['ArrowUp', 'ArrowDown'].includes(e.key)) {
    e.preventDefault();
    const all = s.talks.recent().filter((t) => !e.shiftKey || t.unread || t === s.open);
    const next = all[all.indexOf(s.open) + (e.key === 'ArrowDown' ? 1 : -1)];
    if (next) location.hash = link(next.jid);
    return;
  }
});

// ---- the page and its surroundings

window.addEventListener('storage', (e) => { if (loggedOut(e) && ui.session?.stay) logOut(); }); // in another tab
window.addEventListener('online', () => ui.session?.stream.hurry());
window.addEventListener('pagehide', () => { ui.session?.calls.leave(); ui.session?.talks.markers.flush(); });
window.addEventListener('beforeunload', (e) => { if (ui.session && (ui.session.calls.active?.since || ui.session.uploads.all.size || (!ui.session.stay && ui.session.talks.waiting.length))) e.preventDefault(); });

await loadLanguage();
const login = $('#pass') && kept.get(); // no password field: single sign-on is required
const redirected = new URLSearchParams(location.hash.slice(1)).get('login');
if (redirected) continueLogin(redirected);
else if (login) begin(login.jid, { stay: true, login }).catch((error) => door(told(error)));
else if ($('#sso')) resumeSingleSignOn().catch((error) => door(told(error)));
else door();

