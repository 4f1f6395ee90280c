// What owners and admins do with a room (XEP-0045 sections 8 to 10). The server decides; this only offers what it would allow.

import { knownOccupants } from './known-occupants.js';
import { child, children, form, ns, textOf, xml } from './xml.js';

const rank = (affiliation) => ['member', 'admin', 'owner'].indexOf(affiliation) + 1;
const own = (room) => (room.here ? room.people.get(room.nick)?.affiliation : undefined);

export const isOwner = (room) => own(room) === 'owner';

/** The occupants and members whom the user may remove: [{jid, name, affiliation}]. */
export function removable(s, room) {
  const all = new Map([...room.members ?? []].map(([jid, affiliation]) => [jid, { jid, name: s.name(jid), affiliation }]));
  for (const p of knownOccupants(room)) if (p.jid) all.set(p.jid, { jid: p.jid, name: s.people.occupantName(`${room.jid}/${p.nick}`), affiliation: p.affiliation });
  const may = (p) => isOwner(room) || (own(room) === 'admin' && rank(p.affiliation) < rank('admin'));
  return [...all.values()].filter((p) => p.jid !== s.me && may(p)).sort((a, b) => a.name.localeCompare(b.name));
}

export const mayManage = (room) => rank(own(room)) >= rank('admin');

const role = (room) => (room.here ? room.people.get(room.nick)?.role : undefined);
const permissionFields = { mentionAll: 'mentions#channel', pin: '{urn:muster:rooms}pin' };

/** Reads who may use @all and pin messages from a room's data forms: 'moderators', 'participants', 'none', or undefined if unsupported. */
export function readPermissions(query) {
  const fields = children(query, 'x', ns.data).flatMap((x) => children(x, 'field'));
  return Object.fromEntries(Object.entries(permissionFields).map(([key, name]) => [key, textOf(fields.find((f) => f.getAttribute('var') === name), 'value') || undefined]));
}

/** Whether the user has the permission 'mentionAll' or 'pin'. */
export const permitted = (room, permission) => ({ moderator: ['moderators', 'participants'], participant: ['participants'] }[role(room)] ?? []).includes(room.permissions?.[permission]);

export const isModerator = (room) => role(room) === 'moderator';

/** Whether the user only reads a room for announcements. */
export const onlyReads = (room) => isForAnnouncements(room) && room.people.get(room.nick)?.role === 'visitor';

export const maySetTopic = (room) => role(room) === 'moderator' || (role(room) === 'participant' && !!room.openSubject);

export const mayInvite = (room) => mayManage(room) || (!!room.here && !!room.features && (!room.closed || room.openInvites));

export const mayModerate = (room) => role(room) === 'moderator' && !!room.features?.has(ns.moderate);

/** Removes a message for everyone (XEP-0425). */
export const moderate = (s, jid, id, reason) => s.stream.set(xml`<moderate xmlns='${ns.moderate}' id='${id}'><retract xmlns='${ns.retract}'/>${reason && xml`<reason>${reason}</reason>`}</moderate>`, jid);

/** Reads a room's configuration: {name, description, closed, password, mentionAll, pin}. */
export async function configuration(s, jid) {
  const query = child(await s.stream.get(xml`<query xmlns='${ns.mucOwner}'/>`, jid), 'query');
  const fields = children(child(query, 'x', ns.data), 'field');
  const value = (name) => textOf(fields.find((f) => f.getAttribute('var') === `muc#roomconfig_${name}`), 'value');
  return { name: value('roomname'), description: value('roomdesc'), closed: ['1', 'true'].includes(value('membersonly')), password: value('roomsecret'), ...readPermissions(query) };
}

/**
 * Submits the given parts of a configuration and leaves the others unchanged.
 * @param {any} s
 * @param {string} jid
 * @param {{name?: string, description?: string, closed?: boolean, password?: string, persistent?: boolean, listed?: boolean, mentionAll?: string, pin?: string}} parts
 */
export function configure(s, jid, { name, description, closed, password, persistent, listed, ...permissions }) {
  const fields = { roomname: name, roomdesc: description, persistentroom: persistent, membersonly: closed, publicroom: listed, roomsecret: password, passwordprotectedroom: password === undefined ? undefined : !!password };
  const given = Object.entries(fields).filter(([, v]) => v !== undefined).map(([k, v]) => [`muc#roomconfig_${k}`, typeof v === 'boolean' ? Number(v) : v]);
  for (const [key, field] of Object.entries(permissionFields)) if (permissions[key]) given.push([field, permissions[key]]);
  return s.stream.set(xml`<query xmlns='${ns.mucOwner}'>${form('http://jabber.org/protocol/muc#roomconfig', Object.fromEntries(given))}</query>`, jid);
}

/** Revokes a user's affiliation and removes them from the room under every nickname. */
export async function remove(s, room, jid) {
  const change = (item) => s.stream.set(xml`<query xmlns='${ns.mucAdmin}'>${item}</query>`, room.jid);
  await change(xml`<item affiliation='none' jid='${jid}'/>`);
  room.members?.delete(jid);
  room.asked?.delete(jid);
  await room.list?.loadAll(); // a nickname may have a new holder
  for (const p of knownOccupants(room).filter((x) => x.jid === jid)) {
    await change(xml`<item role='none' nick='${p.nick}'/>`).catch((error) => { if (error.condition !== 'item-not-found') throw error; }); // a members-only room has removed them already
    room.list?.known.delete(p.nick);
  }
  s.changed();
}

export async function destroy(s, jid) {
  await s.stream.set(xml`<query xmlns='${ns.mucOwner}'><destroy/></query>`, jid);
  await s.rooms.quit(jid);
}

/** @type {(room?: {features?: Set<string>}) => boolean} */
export const isForAnnouncements = (room) => !!room?.features?.has('urn:muster:rooms#announcements');
