// The chat: the door, then the conversations. What people do comes here, and leads to what is shown.

import { $, fill, moveFocus, put } from './dom.js';
import { showAnnouncements } from './announcements.js';
import { callActions, chooseDevice, devicesChanged, showCall } from './call-view.js';
import { showCard } from './card.js';
import { Composer } from './compose.js';
import { groupActions } from './contact-groups.js';
import { Directory } from './directory.js';
import { firstUnread } from './first-unread.js';
import { Leap } from './leap.js';
import { link, showList, summary } from './list.js';
import { MessageList } from './message-list.js';
import { messageActions } from './message-actions.js';
import { actionsOf, choose, chosenKey } from './message-view.js';
import { notificationLevel } from './notification-level.js';
import { forgetPage, keepPage, pop } from './offline.js';
import * as owner from './owner.js';
import { showPins } from './pin-list.js';
import { Session, portraitSide } from './session.js';
import * as sheets from './sheets.js';
import { saveStatus, statusDialog } from './status-dialog.js';
import { unsubscribe } from './web-push.js';
import { ssoLogOut, ssoSession } from './sso.js';
import { forget, kept, loggedOut, theme } from './store.js';
import { showTalk } from './talk.js';
import { speak, tongue, tr } from './texts.js';
import { shortcutsDialog } from './toolbar.js';
import { webhookActions } from './webhooks.js';

const page = document.documentElement;
const domains = page.dataset.domains.split(' ').filter(Boolean);
const socket = `wss://${location.host}/xmpp-websocket`;
const nodes = [...new Set([socket, page.dataset.socket, ...page.dataset.nodes.split(' ').map((n) => n && `wss://${n}/xmpp-websocket`)].filter(Boolean))];
const wide = 68 * 16; // from which on the card stands beside the conversation

const paint = () => { const name = new URLSearchParams(location.search).get('theme') ?? theme.get(); if (name) page.dataset.theme = name; else delete page.dataset.theme; };
paint();

const ui = { session: null, spoke };
const messageList = new MessageList(ui);
let composer, leap, directory, due = false;

function render() {
  if (due) return;
  due = true;
  setTimeout(() => {
    due = false;
    const s = ui.session;
    showCall(s);
    if (!s) return;
    if (ui.later && s.ready) { ui.later = false; route(); }
    showAnnouncements(s);
    showList(s);
    showTalk(s);
    showCard(s);
    messageList.render();
    showPins(s);
    leap.list();
  });
}

// ---- the door

function door(reason = '') {
  ui.session = null;
  showCall(null);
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
    changed: render, message: notify, asked: (i) => s.mood !== 'dnd' && pop(s.people.inviterName(i), tr`Invites you to a room`, link(i.room), open), free: (who) => pop(s.name(who), tr`Available`, link(who), open),
    announced: (a) => pop(tr`Announcement`, page.hasAttribute('data-preview') ? a.text || a.subject : tr`Open the chat to read it.`, '#', open),
    composed: (talk) => { if (talk === s.open) messageList.toEnd(); }, rejected: (text) => sheets.problem(text),
    closed: () => { history.replaceState(null, '', location.pathname + location.search); route(); },
    renamed: (moves) => composer.follow(moves, (talk) => { history.replaceState(null, '', link(talk.jid)); route(); }),
    ended: (reason) => {
      followRedirect(reason);
      ui.session?.push.end().catch(() => {});
      if (['not-authorized', 'credentials-expired'].includes(reason.condition)) kept.set(undefined);
      door(reason.withToken ? tr`Your session on this device has expired. Please log in again.` : !reason.ended ? told(reason) : reason.text ? tr`You were logged out: ${reason.text.replace(/^ended by/, 'by')}.` : tr`You were logged out.`);
    },
  });
  ui.session = s;
  ui.sso = !!how.bearer;
  if (s.stay) keepPage();
  composer ??= new Composer(ui);
  leap ??= new Leap(ui);
  directory = new Directory(s);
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
  ui.session = null;
  await Promise.all([s.leave(), unsubscribe().catch(() => {})]);
  forget();
  await forgetPage().catch(() => {});
  history.replaceState(null, '', location.pathname);
  paint();
  door();
  for (const field of document.querySelectorAll('input, textarea')) field.value = '';
  for (const shown of ['.announcements', '.barred', '.list-body', '.me', '#talk > header', '.words', '.hello', '.band', '.typing', '.with', '.picker', '.card-side', '#sheet', '#sought', '#found']) fill($(shown), []);
  composer.files.clear();
  if (ui.sso) await ssoLogOut().catch(() => say(tr`The single sign-on session could not be ended. Close the browser to log out.`));
}

// ---- conversations

function route({ jumping = false } = {}) {
  const s = ui.session;
  if (!s) return;
  let jid = '';
  try { jid = decodeURIComponent(location.hash.slice(1)); } catch { /* an address that somebody spoilt */ }
  if (jid === 'write' || jid === 'talk') return; // the first stop of the keyboard
  if (s.open) Object.assign(s.open, { fresh: undefined, found: undefined });
  ui.later = false;
  const undecided = !s.ready && jid.includes('@') && !jid.endsWith(`@${s.domain}`) && !s.talks.all.has(jid); // it may be a peer cluster's room
  if (undecided || s.rooms.has(jid) && !s.rooms.at(jid)) { // a shared link, or a bookmark that is not read yet
    if (s.ready) sheets.enterRoom(jid, s.name(jid)); else ui.later = true;
    jid = '';
  }
  const talk = (/^[^@\s]+@[^@\s]+$/.test(jid) || s.talks.all.has(jid)) && jid !== s.me ? s.talks.get(jid, !!s.rooms.at(jid)) : null;
  s.open = talk;
  choose('');
  if (talk) {
    talk.since ??= 0;
    if (talk.unread) talk.fresh = { count: talk.unread };
  }
  ui.narrow = $('.app').clientWidth < wide;
  $('.card-side').hidden = !talk || ui.narrow || s.carded === false;
  messageList.toEnd(jumping);
  composer.turn();
  put($('.write'), { hidden: !talk }); // what is hidden takes no focus
  if (talk && matchMedia('(pointer: fine)').matches) composer.focus();
  render();
}

const messageOf = (el) => {
  const key = el.closest('.msg')?.dataset.key;
  return ui.session.open?.find(key);
};

/** Stops a file. What was to be said about it goes back to where it was written. */
function stop(m) {
  ui.session.uploads.stop(m);
  if (m.about) composer.insert(m.about.text);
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

// ---- rooms

/** Joins a room, and asks for its password if it has one. */
async function join({ jid, name }, typed) {
  const s = ui.session;
  const known = !!s.rooms.at(jid);
  leap.close();
  if (typed === undefined) sheets.closeSheet();
  try {
    await s.rooms.enter(jid, { name, password: typed ?? s.rooms.invitations.get(jid)?.password, persistent: s.rooms.memberships.has(jid) || undefined });
  } catch (error) {
    if (!known) s.rooms.leave(jid, true);
    if (error.condition !== 'not-authorized') throw error;
    sheets.roomPassword(jid, name || s.rooms.name(jid), typed !== undefined);
    $('#room-password').select();
    return;
  }
  if (typed !== undefined) sheets.closeSheet();
  if (location.hash === link(jid)) route(); else location.hash = link(jid);
  await s.rooms.save(jid);
}

const roomForm = (form) => {
  const data = new FormData(form);
  return { name: data.get('name').trim(), description: data.get('description')?.trim(), password: data.get('password').trim(), closed: data.has('closed'),
    mentionAll: data.get('mentionAll') ?? undefined, pin: data.get('pin') ?? undefined };
};

/** Saves only the edited settings, so that another owner's changes stay. An invite-only room is unlisted. */
async function configureRoom(form) {
  const s = ui.session;
  const { jid } = form.dataset;
  const edited = Object.fromEntries(Object.entries(roomForm(form)).filter(([key, value]) => value !== ui.configuration[key]));
  if ('closed' in edited) edited.listed = !edited.closed;
  await owner.configure(s, jid, edited);
  sheets.closeSheet();
  const room = s.rooms.at(jid);
  Object.assign(room, { name: edited.name ?? room.name, title: edited.name ?? room.title, password: edited.password ?? room.password });
  s.rooms.loadMemberships();
  await s.rooms.save(jid);
}

// ---- notifications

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

async function setNotificationLevel(s, level) {
  s.savingLevel = level;
  await s.rooms.save(s.open.jid, level).catch((error) => sheets.problem(error.message));
  if (s.savingLevel === level) s.savingLevel = undefined;
  render();
}

/** After the first message that somebody sends it is clear why one would want notifications. */
function spoke() {
  if (globalThis.Notification?.permission === 'default' && !ui.asked) { ui.asked = true; Notification.requestPermission().then(syncPush, () => {}); }
}

async function syncPush() {
  await ui.session?.push.sync();
  if (ui.session && $('#push-note')) $('#push-note').textContent = ui.session.push.note;
}

// ---- what people press

const acts = {
  enter: (form) => enter(new FormData(form)),
  say: () => composer.send(),
  leap: () => leap.open(),
  go: () => { leap.close(); sheets.closeSheet(); },
  hurry: () => ui.session.stream.hurry(),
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
  ...callActions(ui),
  ...webhookActions(ui),
  'more-results': () => leap.more(),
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
  join: (el) => join(el.dataset),
  'join-with-password': (form) => join(form.dataset, new FormData(form).get('password').trim()),
  directory: () => { leap.close(); directory.open(); },
  'more-rooms': () => directory.more(),
  'room-settings': async () => {
    const { jid } = ui.session.open;
    const configuration = await owner.configuration(ui.session, jid);
    sheets.roomSettings(jid, ui.configuration = { ...configuration, name: configuration.name || ui.session.name(jid) });
  },
  'configure-room': configureRoom,
  'delete-room': ({ dataset: { jid } }) => sheets.sure(tr`Delete ${ui.session.name(jid)}?`, tr`The room and its message history are deleted for all members. This cannot be undone.`, 'delete-room-now', tr`Delete room`, jid),
  'delete-room-now': ({ dataset: { jid } }) => { sheets.closeSheet(); return owner.destroy(ui.session, jid); },
  occupants: ({ dataset: { after } }) => ui.session.rooms.at(ui.session.open.jid).list?.load(after),
  members: async () => {
    const room = ui.managed = ui.session.rooms.at(ui.session.open.jid);
    await Promise.all([ui.session.rooms.loadMembers(room), room.list?.loadAll()]);
    sheets.members(ui.session, room);
  },
  'remove-member': ({ dataset: { jid, name } }) => sheets.sure(tr`Remove ${name} from this room?`,
    ui.managed.closed ? tr`They need a new invitation to join again.` : tr`This room is not invite-only, so they can join again.`, 'remove-member-now', tr`Remove`, jid),
  'remove-member-now': async ({ dataset: { jid } }) => { await owner.remove(ui.session, ui.managed, jid); sheets.members(ui.session, ui.managed); },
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
  'unblock-listed': async (el) => { await acts.unblock(el); sheets.settings(ui.session); },
  dismiss: (el) => ui.session.announcements.dismiss(el.dataset.id),
  await: ({ dataset: { jid } }) => {
    const { awaited } = ui.session.people;
    if (!awaited.delete(jid)) awaited.add(jid);
    spoke();
    render();
  },
  seize: ({ dataset: { jid } }) => { ui.session.people.freed.delete(jid); location.hash = link(jid); render(); },
  forgo: ({ dataset: { jid } }) => { ui.session.people.freed.delete(jid); render(); },
  refuse: (el) => ui.session.rooms.dismissInvitation(el.dataset.jid),
  'make-room': (el) => { leap.close(); sheets.newRoom(el.dataset.words); },
  'create-room': async (form) => {
    const { name, ...options } = roomForm(form);
    const jid = await ui.session.rooms.make(name, options);
    sheets.closeSheet();
    location.hash = link(jid);
  },
  topic: () => sheets.topic(ui.session.rooms.at(ui.session.open.jid).topic),
  'set-topic': (form) => { ui.session.rooms.setTopic(ui.session.open.jid, new FormData(form).get('topic').trim()); sheets.closeSheet(); },
  invite: () => leap.open({ invite: ui.session.open.jid }),
  invited: (el) => { ui.session.rooms.invite(leap.invite, el.dataset.jid); leap.close(); },
  'leave-room': () => sheets.sure(tr`Leave ${ui.session.name(ui.session.open.jid)}?`, tr`You will stop receiving its messages on all your devices. If you are a member, you can join again under Rooms.`, 'leave-now', tr`Leave room`, ui.session.open.jid),
  'leave-now': ({ dataset: { jid } }) => { sheets.closeSheet(); ui.session.rooms.leave(jid); },
  card: () => {
    const el = $('.card-side');
    el.hidden = !el.hidden;
    render();
    if ($('.app').clientWidth >= wide) { ui.session.carded = !el.hidden; return; }
    showCard(ui.session);
    $('[data-do=card]', el.hidden ? $('#talk') : el).focus(); // the card covers the conversation
  },
  older: () => messageList.extend('older'),
  newer: () => messageList.extend('newer'),
  search: (el) => leap.search(el.dataset.words),
  'search-here': () => leap.open({ inside: ui.session.open }),
  'search-on': () => leap.search(leap.found.words, leap.found.inside, true),
  'search-only': () => leap.search(leap.found.words, ui.session.open),
  to: (el) => { leap.close(); const { jid, sid } = el.dataset; if (ui.session.open?.jid !== jid) { history.pushState(null, '', link(jid)); route({ jumping: true }); } return messageList.jump(sid); },
  show: (el) => messageList.jump(el.dataset.id),
  reply: (el) => { composer.answer(messageOf(el)); choose(''); render(); },
  react: (el) => { choose(el.closest('.msg').dataset.key, true); messageList.render(); $('.acts button')?.focus({ preventScroll: true }); },
  edit: (el) => { composer.edit(messageOf(el)); choose(''); render(); },
  ...messageActions(ui),
  'show-pin': (el) => { sheets.closeSheet(); $('.stream').focus(); return acts.show(el); },
  retry: (el) => {
    const m = messageOf(el);
    const { open, talks, uploads } = ui.session;
    if (m.blob) uploads.send(m); else talks.retry(open, m);
  },
  drop: (el) => { const m = messageOf(el); if (m.blob) stop(m); else ui.session.talks.drop(ui.session.open, m); },
  stop: (el) => stop(messageOf(el)),
  view: (el) => sheets.picture(el.href, el.dataset.name),
  'first-unread': async () => {
    const talk = ui.session.open, m = talk.backlog && await firstUnread(talk, talk.backlog);
    if (!m || talk !== ui.session?.open) return;
    $('.stream').focus();
    await messageList.jump(m.key);
    talk.backlog = undefined;
    render();
  },
  'dismiss-unread': () => { ui.session.open.backlog = undefined; $('.stream').focus(); render(); },
  latest: () => { messageList.toEnd(); $('.stream').focus(); },
  cancel: () => composer.cancel(),
  'discard-draft': () => { ui.session.talks.draft(ui.session.open, ''); composer.turn(); $('.stream').focus(); render(); },
  mention: (el) => composer.mention(el.dataset.nick),
  emojis: () => composer.emojis(),
  meeting: async () => {
    const { session } = ui, talk = session.open;
    if (ui.startingMeeting) return;
    ui.startingMeeting = true;
    try {
      const url = await session.commands.createMeeting();
      session.talks.say(talk, { text: tr`Join my meeting: ${url}` });
      if (session.open === talk) ui.spoke();
    } catch (error) {
      sheets.problem(error.message, tr`The meeting could not be started`);
    } finally { setTimeout(() => { ui.startingMeeting = false; }, 500); } // a double click posts one link
  },
  format: (el) => composer.format(el.dataset.with),
  formatting: (el) => el.setAttribute('aria-expanded', String($('.formatting').classList.toggle('open'))),
  'insert-link': ({ elements: { label, url } }) => { sheets.closeSheet(); composer.resume(); composer.link(label.value.trim(), url.value.trim()); },
  shortcuts: () => shortcutsDialog(),
  attach: () => $('#files').click(),
  detach: (el) => composer.detach(Number(el.dataset.n)),
};

/** Runs the action of a button or form. A failure is shown in the form, or else in a dialog. */
async function perform(el, action = el.dataset.do) {
  try {
    await acts[action](el);
  } catch (error) {
    if (error instanceof TypeError) reportError(error);
    if (!ui.session) return;
    const alert = el.closest('dialog[open]') && $('[role=alert]', el);
    if (alert) put(alert, { textContent: error.message, hidden: false }); else sheets.problem(error.message);
  }
}

document.addEventListener('click', (e) => {
  const el = e.target.closest('[data-do]');
  if (el?.dataset.do === 'view' && (e.ctrlKey || e.metaKey || e.shiftKey)) return; // as with any link
  if (el && el.localName !== 'form') {
    if (el.localName === 'a' && el.dataset.do !== 'go') e.preventDefault();
    perform(el);
    return;
  }
  const msg = e.target.closest('.msg');
  if (msg && !e.target.closest('a, audio, video') && getSelection().isCollapsed) { choose(chosenKey() === msg.dataset.key ? '' : msg.dataset.key); render(); }
});
for (const d of document.querySelectorAll('dialog')) {
  d.addEventListener('close', () => {
    if (d.id === 'sheet' && !d.open) fill(d, []); // a password must not stay in the page
    if (document.activeElement === $('#text')) composer.resume();
  });
  d.addEventListener('click', (e) => {
    const { left, right, top, bottom } = d.getBoundingClientRect();
    if (e.target === d && (e.clientX < left || e.clientX > right || e.clientY < top || e.clientY > bottom)) d.close();
  });
}
document.addEventListener('submit', (e) => {
  const form = e.target.closest('form[data-do]');
  if (!form) return;
  e.preventDefault();
  perform(form);
});
document.addEventListener('change', (e) => {
  const s = ui.session;
  const { change } = e.target.dataset;
  if (change === 'setting') s.set({ [e.target.name]: e.target.type === 'checkbox' ? e.target.checked : e.target.value });
  if (change === 'language') { speak(e.target.value); sheets.settings(s); if (s.open) composer.show(); render(); }
  if (change === 'call-device') chooseDevice(s, e.target);
  if (change === 'notify') setNotificationLevel(s, e.target.value);
  if (['language', 'notify-all'].includes(e.target.id)) syncPush();
  if (e.target.id === 'portrait' && e.target.files.length) { portray(e.target.files[0]); e.target.value = ''; }
  if (e.target.id === 'files') { composer.attach(e.target.files); e.target.value = ''; }
});
let pointer = ''; // where it was last: a pointer that rests is over something new when the page moves, and chooses nothing
document.addEventListener('pointerover', (e) => {
  const at = `${e.screenX} ${e.screenY}`;
  if (e.pointerType !== 'mouse' || !ui.session || at === pointer) return;
  pointer = at;
  const key = e.target.closest('.msg')?.dataset.key ?? (e.target.closest('.stream') ? '' : undefined);
  if (key !== undefined && key !== chosenKey()) { choose(key); render(); }
});

/** Moves the focus to the next or previous visible pane. */
function focusPane(step) {
  const panes = [...document.querySelectorAll('.call, nav.list, #talk > header, .stream, .write, .barred, .card-side')].filter((el) => el.offsetParent);
  const pane = panes.at((panes.findIndex((el) => el.contains(document.activeElement)) + step) % panes.length);
  (pane.matches('.stream') ? pane : $('#text, a[aria-current]', pane) ?? [...pane.querySelectorAll('a[href], button')].find((el) => el.offsetParent))?.focus();
}

$('.words').addEventListener('keydown', (e) => { if (e.target.matches('.acts button')) moveFocus(e); });
document.addEventListener('keydown', (e) => {
  const s = ui.session;
  if (!s) return;
  s.touched();
  if ((e.ctrlKey || e.metaKey) && e.key.toLowerCase() === 'k') { e.preventDefault(); if ($('#leap').open) leap.close(); else leap.open(); return; }
  if (e.defaultPrevented || $('dialog[open]')) return;
  if ((e.ctrlKey || e.metaKey) && e.key === '/') { e.preventDefault(); shortcutsDialog(); return; }
  if (e.key === 'F6') { e.preventDefault(); focusPane(e.shiftKey ? -1 : 1); return; }
  if (e.key === 'Escape' && e.target.closest('.stream, .card-side, .formatting')) {
    if (ui.narrow) $('.card-side').hidden = true;
    choose('');
    composer.focus();
    render();
    return;
  }
  if (e.altKey && ['ArrowUp', 'ArrowDown'].includes(e.key)) {
    e.preventDefault();
    const all = s.talks.recent().filter((t) => !e.shiftKey || t.unread || t === s.open);
    const next = all[all.indexOf(s.open) + (e.key === 'ArrowDown' ? 1 : -1)];
    if (next) location.hash = link(next.jid);
    return;
  }
  if (e.target === $('#text') && chosenKey()) { choose(''); render(); }
  const msg = e.target.closest('.msg');
  if (msg && !e.ctrlKey && !e.metaKey && !e.altKey && e.target === msg) {
    const act = { r: 'reply', e: 'react', p: 'pin' }[e.key.toLowerCase()];
    if (actionsOf(s, s.open, messageOf(msg)).some(([name]) => name === act)) { e.preventDefault(); perform(msg, act); }
  }
});

// ---- the page and its surroundings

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
window.addEventListener('storage', (e) => { if (loggedOut(e) && ui.session?.stay) logOut(); }); // in another tab
window.addEventListener('online', () => ui.session?.stream.hurry());
window.addEventListener('hashchange', route);
window.addEventListener('resize', () => { // the card stands beside the conversation, or behind its button
  const narrow = $('.app').clientWidth < wide;
  if (!ui.session?.open || narrow === ui.narrow) return;
  ui.narrow = narrow;
  $('.card-side').hidden = narrow || ui.session.carded === false;
  render();
});
document.addEventListener('pointerdown', () => ui.session?.touched());
window.addEventListener('pagehide', () => { ui.session?.calls.leave(); ui.session?.talks.markers.flush(); });
navigator.mediaDevices?.addEventListener('devicechange', () => devicesChanged(ui.session));
window.addEventListener('beforeunload', (e) => { if (ui.session && (ui.session.calls.active?.since || ui.session.uploads.all.size || (!ui.session.stay && ui.session.talks.waiting.length))) e.preventDefault(); });

// Files can be dropped anywhere: a browser would leave the page for one that misses the conversation.
const dropping = (on) => $('.box').classList.toggle('dropping', on);
document.addEventListener('dragover', (e) => {
  if (!e.dataTransfer.types.includes('Files')) return;
  e.preventDefault();
  const taken = !!ui.session?.open && !!ui.session.services.upload;
  e.dataTransfer.dropEffect = taken ? 'copy' : 'none';
  dropping(taken);
});
document.addEventListener('dragleave', (e) => { if (!e.relatedTarget) dropping(false); });
document.addEventListener('drop', (e) => {
  if (!e.dataTransfer.types.includes('Files')) return;
  e.preventDefault();
  dropping(false);
  if (ui.session?.open && ui.session.services.upload && e.dataTransfer.files.length) composer.attach(e.dataTransfer.files);
});

for (const what of ['load', 'error']) { // of a picture: its sender may not have said how large it is, and it may be gone
  $('.words').addEventListener(what, ({ target }) => {
    const file = target.localName === 'img' && target.closest('.msg') && messageOf(target)?.file;
    if (!file?.url || (what === 'load' && file.width)) return;
    Object.assign(file, what === 'load' ? { width: target.naturalWidth, height: target.naturalHeight } : { lost: true });
    render();
  }, true);
}
setInterval(() => { if (ui.session && (ui.session.away || ui.session.talks.waiting.length)) render(); }, 1000);

speak(tongue());
const login = $('#pass') && kept.get(); // no password field: single sign-on is required
const redirected = new URLSearchParams(location.hash.slice(1)).get('login');
if (redirected) continueLogin(redirected);
else if (login) begin(login.jid, { stay: true, login }).catch((error) => door(told(error)));
else if ($('#sso')) resumeSingleSignOn().catch((error) => door(told(error)));
else door();

