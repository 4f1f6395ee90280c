// @ts-nocheck
// The actions of MUC rooms, the room directory and the search dialog.

import { Directory } from './directory.js';
import { $, fill } from './dom.js';
import { Leap } from './leap.js';
import { addActions, onRender, ui } from './legacy.js';
import * as owner from './owner.js';
import * as roomSheets from './room-sheets.js';
import * as sheets from './sheets.js';
import { showMessage } from './talk-actions.js';
import { tr } from './texts.js';
import { deferOpen, onRoute } from './views/router.ts';
import { currentSession } from './views/session.ts';
import { webhookActions } from './webhooks.js';

let leap, directory;

currentSession.subscribe((s) => {
  if (!s) { for (const shown of ['#sought', '#found']) fill($(shown), []); return; }
  leap ??= new Leap(ui);
  directory = new Directory(s);
});
onRender(() => leap.list());
onRoute(({ unjoined }) => { if (unjoined) roomSheets.enterRoom(unjoined, ui.session.name(unjoined)); });

export function toggleSearch() { if ($('#leap').open) leap.close(); else leap.open(); }

/** Joins a room, and asks for its password if it has one. */
export async function join({ jid, name }, typed) {
  const s = ui.session;
  const known = !!s.rooms.at(jid);
  const open = deferOpen();
  leap.close();
  if (typed === undefined) sheets.closeSheet();
  try {
    await s.rooms.enter(jid, { name, password: typed ?? s.rooms.invitations.get(jid)?.password, persistent: s.rooms.memberships.has(jid) || undefined });
  } catch (error) {
    if (!known) s.rooms.leave(jid, true);
    if (error.condition !== 'not-authorized') throw error;
    roomSheets.roomPassword(jid, name || s.rooms.name(jid), typed !== undefined);
    $('#room-password').select();
    return;
  }
  if (typed !== undefined) sheets.closeSheet();
  open(jid);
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

addActions({
  leap: () => leap.open(),
  go: () => { leap.close(); sheets.closeSheet(); },
  ...webhookActions(ui),
  'more-results': () => leap.more(),
  join: (el) => join(el.dataset),
  'join-with-password': (form) => join(form.dataset, new FormData(form).get('password').trim()),
  directory: () => { leap.close(); directory.open(); },
  'more-rooms': () => directory.more(),
  'room-settings': async () => {
    const { jid } = ui.session.open;
    const configuration = await owner.configuration(ui.session, jid);
    roomSheets.roomSettings(jid, ui.configuration = { ...configuration, name: configuration.name || ui.session.name(jid) });
  },
  'configure-room': configureRoom,
  'delete-room': ({ dataset: { jid } }) => sheets.sure(tr`Delete ${ui.session.name(jid)}?`, tr`The room and its message history are deleted for all members. This cannot be undone.`, 'delete-room-now', tr`Delete room`, jid),
  'delete-room-now': ({ dataset: { jid } }) => { sheets.closeSheet(); return owner.destroy(ui.session, jid); },
  members: async () => {
    const room = ui.managed = ui.session.rooms.at(ui.session.open.jid);
    await Promise.all([ui.session.rooms.loadMembers(room), room.list?.loadAll()]);
    roomSheets.members(ui.session, room);
  },
  'remove-member': ({ dataset: { jid, name } }) => sheets.sure(tr`Remove ${name} from this room?`,
    ui.managed.closed ? tr`They need a new invitation to join again.` : tr`This room is not invite-only, so they can join again.`, 'remove-member-now', tr`Remove`, jid),
  'remove-member-now': async ({ dataset: { jid } }) => { await owner.remove(ui.session, ui.managed, jid); roomSheets.members(ui.session, ui.managed); },
  refuse: (el) => ui.session.rooms.dismissInvitation(el.dataset.jid),
  'make-room': (el) => { leap.close(); roomSheets.newRoom(el.dataset.words); },
  'create-room': async (form) => {
    const { name, ...options } = roomForm(form);
    const open = deferOpen();
    const jid = await ui.session.rooms.make(name, options);
    sheets.closeSheet();
    open(jid);
  },
  topic: () => roomSheets.topic(ui.session.rooms.at(ui.session.open.jid).topic),
  'set-topic': (form) => { ui.session.rooms.setTopic(ui.session.open.jid, new FormData(form).get('topic').trim()); sheets.closeSheet(); },
  invite: () => leap.open({ invite: ui.session.open.jid }),
  invited: (el) => { ui.session.rooms.invite(leap.invite, el.dataset.jid); leap.close(); },
  'leave-room': () => sheets.sure(tr`Leave ${ui.session.name(ui.session.open.jid)}?`, tr`You will stop receiving its messages on all your devices. If you are a member, you can join again under Rooms.`, 'leave-now', tr`Leave room`, ui.session.open.jid),
  'leave-now': ({ dataset: { jid } }) => { sheets.closeSheet(); ui.session.rooms.leave(jid); },
  search: (el) => leap.search(el.dataset.words),
  'search-here': () => leap.open({ inside: ui.session.open }),
  'search-on': () => leap.search(leap.found.words, leap.found.inside, true),
  'search-only': () => leap.search(leap.found.words, ui.session.open),
  to: ({ dataset: { jid, sid } }) => { leap.close(); return showMessage(jid, sid); },
});
