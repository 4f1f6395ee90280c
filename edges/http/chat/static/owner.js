// What owners and admins do with a room (XEP-0045 sections 8 to 10). The server decides; this only offers what it would allow.

import { child, children, form, ns, textOf, xml } from './xml.js';

const rank = (affiliation) => ['member', 'admin', 'owner'].indexOf(affiliation) + 1;
const own = (room) => (room.here ? room.people.get(room.nick)?.affiliation : undefined);

export const isOwner = (room) => own(room) === 'owner';

/** The occupants and members whom the user may remove: [{jid, name, affiliation}]. */
export function removable(s, room) {
  const all = new Map([...room.members ?? []].map(([jid, affiliation]) => [jid, { jid, name: s.name(jid), affiliation }]));
  for (const p of room.people.values()) if (p.jid) all.set(p.jid, { jid: p.jid, name: p.nick, affiliation: p.affiliation });
  const may = (p) => isOwner(room) || (own(room) === 'admin' && rank(p.affiliation) < rank('admin'));
  return [...all.values()].filter((p) => p.jid !== s.me && may(p)).sort((a, b) => a.name.localeCompare(b.name));
}

export const mayManage = (room) => rank(own(room)) >= rank('admin');

/** Reads a room's configuration: {name, description, closed, password}. */
export async function configuration(s, jid) {
  const fields = children(child(child(await s.stream.get(xml`<query xmlns='${ns.mucOwner}'/>`, jid), 'query'), 'x', ns.data), 'field');
  const value = (name) => textOf(fields.find((f) => f.getAttribute('var') === `muc#roomconfig_${name}`), 'value');
  return { name: value('roomname'), description: value('roomdesc'), closed: ['1', 'true'].includes(value('membersonly')), password: value('roomsecret') };
}

/** Submits the given parts of a configuration and leaves the others unchanged. */
export function configure(s, jid, { name, description, closed, password, persistent, listed }) {
  const fields = { roomname: name, roomdesc: description, persistentroom: persistent, membersonly: closed, publicroom: listed, roomsecret: password, passwordprotectedroom: password === undefined ? undefined : !!password };
  const given = Object.entries(fields).filter(([, v]) => v !== undefined).map(([k, v]) => [`muc#roomconfig_${k}`, typeof v === 'boolean' ? Number(v) : v]);
  return s.stream.set(xml`<query xmlns='${ns.mucOwner}'>${form('http://jabber.org/protocol/muc#roomconfig', Object.fromEntries(given))}</query>`, jid);
}

/** Revokes a user's affiliation and removes them from the room under every nickname. */
export async function remove(s, room, jid) {
  const change = (item) => s.stream.set(xml`<query xmlns='${ns.mucAdmin}'>${item}</query>`, room.jid);
  await change(xml`<item affiliation='none' jid='${jid}'/>`);
  room.members?.delete(jid);
  room.asked?.delete(jid);
  for (const p of [...room.people.values()].filter((x) => x.jid === jid)) {
    await change(xml`<item role='none' nick='${p.nick}'/>`).catch((error) => { if (error.condition !== 'item-not-found') throw error; }); // a members-only room has removed them already
  }
  s.changed();
}

export async function destroy(s, jid) {
  await s.stream.set(xml`<query xmlns='${ns.mucOwner}'><destroy/></query>`, jid);
  s.rooms.leave(jid);
}
