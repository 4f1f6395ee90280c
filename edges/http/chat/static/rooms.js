// Rooms: the bookmarked ones are entered at log-in, others are found, made, or come as an invitation.

import { isDutyRoom } from './duty-rooms.ts';
import { groupChatTitle, isGroupChatJID } from './group-chat-title.ts';
import { bare, invitationIn, local, resource } from './message.js';
import { mentionsUser, ownIdentity, roomNames } from './mentions.js';
import { readLevel, writeExtensions } from './notification-level.js';
import { knownOccupants } from './known-occupants.js';
import { OccupantList, readOccupant } from './occupant-list.js';
import { configure, readPermissions } from './owner.js';
import { loadPins } from './pins.js';
import { isTemporary, keepTrying } from './retry.ts';
import { RoomAccounts } from './room-accounts.ts';
import { statusFor } from './room-status.ts';
import { child, children, form, ns, textOf, xml } from './xml.js';
import { refusal, requireConnection } from './stream.js';
import { tr } from './texts.js';

const search = 'urn:xmpp:channel-search:0:search';
const affiliations = ['owner', 'admin', 'member'];
const joinTimeout = 10_000; // ms without an answer after which a room is shown as unreachable
const reasonTimeout = 3000; // ms by which a room's notice of a removal may follow the removal of its bookmark
const pinning = 'urn:xmpp:bookmarks-pinning:0'; // XEP-0469

/** Derives a localpart that stringprep and PRECIS clients normalize alike: "Größe & Co" becomes grosse-co. */
function roomLocalpart(name) {
  const plain = name.normalize('NFKD').toLowerCase().replace(/(?<=\p{Script=Latin})\p{M}+/gu, '').replaceAll('ß', 'ss').replaceAll('ς', 'σ');
  return plain.normalize('NFC').replace(/\p{Default_Ignorable_Code_Point}/gu, '').replace(/[^\p{L}\p{M}\p{N}]+/gu, '-').replace(/^-|-$/g, '') || 'room';
}

const infoField = (info, name) => children(child(info, 'x', ns.data), 'field').find((f) => f.getAttribute('var') === name)?.textContent;

/** Whether the name in a group chat's identity is only a list of its members. */
const isUnnamed = (jid, info) => isGroupChatJID(jid) && infoField(info, 'muc#roomconfig_roomname') === '';

export class Rooms {
  constructor(session) {
    this.session = session;
    this.answered = new Set(); // archive IDs of invitations, which a list that is under way may still contain
    this.all = new Map(); // address → {name, nick, here, people, topic, problem, saved, password}
    this.extensions = new Map(); // JID → the extensions element of its bookmark
    this.invitations = new Map(); // address → {room, by, reason, password}
    this.earlyInvitations = []; // repeated ones from the offline queue; the bookmarks usually make them needless
    this.sentInvitations = new Map(); // message ID → the invited JID
    this.membershipsRead = new Map(); // MUC service → the latest request for memberships
    this.memberships = new Map(); // JID → search result, for the rooms in which the user is a member, admin or owner; read on demand
  }

  at(jid) { return this.all.get(jid); }

  /** Whether an address is that of a room here, in which one need not be. */
  has(jid) { return this.all.has(jid) || this.memberships.has(jid) || [this.session.services.rooms, ...this.session.services.otherRooms].includes(jid.split('@')[1]); }

  isGroupChat(jid) { return isGroupChatJID(jid) && !this.#givenName(jid); }

  joined(jid) { return !!this.all.get(jid)?.here; }

  /** Whether the server repeats the messages of a room that a resumed session has missed. */
  replays(jid) { return this.joined(jid) && jid.endsWith(`@${this.session.services.rooms}`); }

  nick(jid) { return this.all.get(jid)?.nick ?? this.session.name(this.session.me); }
  isMe(jid, m) {
    const room = this.all.get(jid);
    return room?.me && m.occupant ? m.occupant === room.me : resource(m.from) === this.nick(jid);
  }
  mentions(jid, text, m) {
    const identity = { ...ownIdentity(this.session, jid, m), roomNames: roomNames(this.session, this.at(jid)) };
    return mentionsUser(identity, { ...m, text });
  }

  /** Takes the bookmarks, as a whole or one that changed. */
  bookmarked(items) {
    for (const item of items) {
      const jid = item.getAttribute('id');
      const conference = child(item, 'conference', ns.bookmarks);
      this.extensions.set(jid, child(conference, 'extensions'));
      if (item.localName === 'retract') { this.#retracted(this.all.get(jid)); continue; }
      if (!conference) continue;
      const known = this.all.get(jid);
      const auto = ['true', '1'].includes(conference.getAttribute('autojoin'));
      const added = !!child(child(conference, 'extensions'), 'added', ns.chat); // by the server, for a new member
      if (added && !auto) continue; // a password is required; the user may be in the room already
      if (known && !(added && known.problem)) { Object.assign(known, { saved: true, name: conference.getAttribute('name') || known.name, password: textOf(conference, 'password') || known.password }); if (!auto && known.here) this.leave(jid); continue; }
      if (!auto) continue;
      const joined = child(child(conference, 'extensions'), 'joined', ns.chat);
      this.enter(jid, {
        name: conference.getAttribute('name'), nick: textOf(conference, 'nick'), password: textOf(conference, 'password') || undefined, saved: true,
        tracked: !!joined || added, added, persistent: added || joined?.getAttribute('persistent') === 'true',
      }).then(() => this.session.store.get(`notify.${jid}`) && this.save(jid)).catch(() => {}); // the room shows the reason
    }
    this.session.changed();
  }

  /** A room that has removed the user stays in view with its reason, although the server removes the bookmark. */
  #retracted(room) {
    if (!room?.saved) return;
    room.saved = false;

    const { jid } = room, { talks } = this.session;
    const exit = () => {
      if (this.all.get(jid) !== room || room.saved || room.problem) return;
      if (talks.refused(jid)) this.#leaveButList(room);
      else this.leave(jid);
    };

    // The room's node can be behind the user's, and gives no reason once the user has left. A group chat does not
    // wait: leaving it on another device ends the membership, which would look like a removal.
    const awaitsReason = room.here && !this.isGroupChat(jid) && !talks.refused(jid);
    if (awaitsReason) setTimeout(exit, reasonTimeout);
    else exit();
  }

  /** Keeps a refused message in view. The room's own reason can follow the bookmark's removal. */
  #leaveButList(room) {
    this.session.stream.send(xml`<presence type='unavailable' to='${room.jid}/${room.nick}'/>`);
    Object.assign(room, { here: false, problem: tr`You are not in this room.` });
    room.people.clear();
    this.session.changed();
  }

  /**
   * Enters a room, or makes it. Resolves when one is in.
   * @param {string} jid
   * @param {{name?: string, nick?: string, password?: string, saved?: boolean, make?: object, persistent?: boolean, tracked?: boolean, added?: boolean}} [options]
   */
  enter(jid, { name, nick, password, saved = false, make, persistent, tracked, added } = {}) {
    if (this.all.get(jid)?.deleted) this.#forgetDeleted(jid);
    let room = this.all.get(jid);
    if (!room) this.all.set(jid, room = { jid, people: new Map(), topic: '' });
    Object.assign(room, { name: name || room.name, nick: nick || room.nick || this.session.name(this.session.me), password: password ?? room.password, saved: saved || room.saved, persistent: persistent ?? room.persistent, make, problem: undefined, deleted: false, unjoined: false });
    const talk = this.session.talks.get(jid, true);
    talk.room = true; // also if somebody looked at it before it was known
    talk.tracked ||= tracked;
    talk.added ||= added;
    talk.since ??= Date.now() * (saved ? 0 : 1);
    return new Promise((resolve, reject) => { Object.assign(room, { resolve, reject }); this.#knock(room); });
  }

  /** A new room with a deleted one's JID has nothing of it. */
  #forgetDeleted(jid) {
    const talk = this.session.talks.get(jid, true);
    this.all.delete(jid);
    this.session.store.set('deleted-room', undefined);
    talk.unload();
    Object.assign(talk, { summary: undefined, seen: '', tracked: false, added: false });
  }

  /** Lists a room that the user is not in, so that a refused message in it can be read and removed. */
  listUnjoined(jid) {
    if (!this.all.has(jid)) this.all.set(jid, { jid, people: new Map(), topic: '', nick: this.nick(jid), problem: tr`You are not in this room.`, unjoined: true });
  }

  /** Whether a room's archive can be queried: the user is in the room, or has not tried to join it. */
  readable(jid) { return this.joined(jid) || !!this.all.get(jid)?.unjoined; }

  /** Whether a room's messages are missing because it does not answer. */
  unreachable(jid) {
    const room = this.all.get(jid);
    return !!room?.unreachable && !room.problem && this.session.stream.online;
  }

  #knock(room) {
    room.accounts ??= new RoomAccounts();
    clearTimeout(room.timeout);
    room.timeout = setTimeout(() => { if (!room.here) { room.unreachable = true; this.session.changed(); } }, joinTimeout);
    room.here = false;
    room.people.clear();
    this.session.stream.send(xml`<presence to='${room.jid}/${room.nick}'><x xmlns='${ns.muc}'><history maxstanzas='0'/>${room.password && xml`<password>${room.password}</password>`}</x>${statusFor(this.session, room)}</presence>`);
  }

  /** A new session is in no room. */
  disconnected() { for (const room of this.all.values()) room.here = false; }
  rejoin() { for (const room of this.all.values()) if (!room.here && !room.problem) this.#knock(room); }

  presence(el) {
    const jid = bare(el.getAttribute('from'));
    const room = this.all.get(jid);
    if (!room) return false;
    const nick = resource(el.getAttribute('from'));
    const x = child(el, 'x', ns.mucUser);
    const codes = children(x, 'status').map((s) => s.getAttribute('code'));
    const item = child(x, 'item');
    const type = el.getAttribute('type');
    const [user, affiliation] = [bare(item?.getAttribute('jid')), item?.getAttribute('affiliation')];
    this.#affiliated(room, user, affiliation);
    if (type === 'error') this.#refused(room, refusal(el));
    else if (type === 'unavailable') {
      room.people.delete(nick);
      if (codes.includes('110') && !codes.includes('303')) this.#out(room, codes, x);
    } else if (!type) {
      room.asked?.delete(bare(item?.getAttribute('jid')));
      room.people.set(nick, readOccupant(nick, el));
      room.accounts?.learn(room.people.get(nick));
      if (codes.includes('110')) this.#sized(room, !!child(el, 'large', 'urn:muster:rooms'));
      if (codes.includes('110')) { room.nick = nick; this.#in(room, codes.includes('201')); }
    }
    this.session.changed();
    return true;
  }

  #affiliated(room, user, affiliation) {
    if (!user || !affiliations.includes(affiliation)) { room.members?.delete(user); return; }
    const unknown = room.members?.has(user) === false;
    room.members?.set(user, affiliation);
    if (unknown && this.isGroupChat(room.jid)) this.loadMembers(room); // the title needs the name
  }

  /** A large room has a list, and its members are read only on demand. */
  #sized(room, large) {
    if (large === !!room.list) return;
    room.list = large ? new OccupantList(this.session, room.jid) : undefined;
    if (room.here) this.#refreshMembers(room);
  }

  async #in(room, created) {
    if (room.here) return;
    room.me = room.people.get(room.nick).occupant;
    room.problem = undefined;
    try {
      if (created && room.make) await configure(this.session, room.jid, { name: room.name, persistent: true, ...room.make });
      else if (created) { // a persistent room that was deleted meanwhile must not come back: cancelling destroys it again
        await this.session.stream.set(xml`<query xmlns='${ns.mucOwner}'><x xmlns='${ns.data}' type='${room.persistent ? 'cancel' : 'submit'}'/></query>`, room.jid);
        if (room.persistent) return;
      }
      const talk = this.session.talks.get(room.jid, true);
      this.dismissInvitation(room.jid).catch(() => this.invitations.delete(room.jid));
      Object.assign(room, { here: true, unreachable: false, make: undefined, described: this.#describe(room) });
      room.opened = this.session.open === talk;
      this.#refreshMembers(room);
      room.resolve?.();
      await this.session.talks.joined(talk, room.saved);
    } catch (error) {
      if (!room.here) room.reject?.(error);
    }
    this.session.talks.outbox.flush();
    this.session.changed();
  }

  /** Loads the members and pins of a room when they are first needed. */
  opened(jid) {
    const room = this.all.get(jid);
    if (!room?.here || room.opened) return;
    room.opened = true;
    if (!isGroupChatJID(jid)) this.#refreshMembers(room);
    this.#refreshPins(room);
  }

  /** A group chat needs its members for its title. */
  #refreshMembers(room) {
    if (!room.list && (room.opened || isGroupChatJID(room.jid))) keepTrying(this.session.stream, () => this.#readMembers(room));
  }

  #refreshPins(room) { if (room.opened) keepTrying(this.session.stream, () => loadPins(this.session, room)); }

  /** Learns who belongs to a room, if one may know: those who are not here as well. */
  loadMembers(room) { return this.#readMembers(room).catch(() => {}); }

  async #readMembers(room) {
    const refused = (error) => { if (isTemporary(error)) throw error; };
    const lists = await Promise.all(affiliations.map((is) => this.session.stream.get(xml`<query xmlns='${ns.mucAdmin}'><item affiliation='${is}'/><nick xmlns='http://jabber.org/protocol/nick'/></query>`, room.jid).catch(refused)));
    const items = lists.flatMap((answer) => children(child(answer, 'query'), 'item'));
    room.members = new Map(items.map((i) => [i.getAttribute('jid'), i.getAttribute('affiliation')]));
    room.memberNames = new Map(items.map((i) => [i.getAttribute('jid'), i.getAttribute('nick') || textOf(i, 'nick')]));
    if (this.inCluster(room.jid)) { // another server cannot name this cluster's users
      for (const i of items) if (textOf(i, 'nick')) this.session.people.names.set(i.getAttribute('jid'), textOf(i, 'nick'));
      for (const i of items) room.accounts?.learn({ jid: i.getAttribute('jid'), occupant: child(i, 'occupant-id', ns.occupant)?.getAttribute('id') });
    }
    this.session.changed();
  }

  /** Those who belong to a room, or are invited, and are not in it now: [{jid, asked}]. */
  absent(jid) {
    const { members = new Map(), asked = [] } = this.all.get(jid);
    const here = new Set(knownOccupants(this.all.get(jid)).map((p) => p.jid));
    return [...new Set([...asked, ...members.keys()])].filter((p) => !here.has(p)).map((p) => ({ jid: p, asked: !!asked.has?.(p) }));
  }

  /** Reads a room's current name, type, permissions and pins. */
  #describe(room) { return keepTrying(this.session.stream, () => this.#loadInfo(room)); }

  async #loadInfo(room) {
    if (room.leaving) return;
    const info = child(await this.session.stream.get(xml`<query xmlns='${ns.info}'/>`, room.jid), 'query');
    if (!info) return;
    room.features = new Set(children(info, 'feature').map((f) => f.getAttribute('var')));
    if (room.list) room.list.count = Number(infoField(info, 'muc#roominfo_occupants')) || room.list.count;
    room.permissions = readPermissions(info);
    this.session.acknowledgements.described(room.jid, room.features);
    const denies = (option) => ['0', 'false'].includes(infoField(info, `muc#roomconfig_${option}`)); // a room that does not say may allow it
    Object.assign(room, { openSubject: !denies('changesubject'), openInvites: !denies('allowinvites') });
    this.#refreshPins(room);
    const has = (name) => room.features.has(name);
    room.accounts?.describe(has('muc_nonanonymous') && this.inCluster(room.jid), infoField(info, '{urn:muster:rooms}disclosed'));
    const title = isUnnamed(room.jid, info) ? '' : child(info, 'identity')?.getAttribute('name');
    Object.assign(room, { title: title === room.jid.split('@')[0] ? '' : title, persistent: has('muc_persistent'), closed: has('muc_membersonly') });
    this.session.changed();
  }

  /** Handles a room's notice of a changed configuration (status code 104) or affiliation, or of a refused invitation; false for any other message. */
  reconfigured(el) {
    const room = this.all.get(el.getAttribute('from')), x = child(el, 'x', ns.mucUser), item = child(x, 'item');
    const invited = el.getAttribute('type') === 'error' && this.sentInvitations.get(el.getAttribute('id'));
    if (!room || child(el, 'body')) return false;
    if (invited) {
      room.asked?.delete(invited);
      this.session.on.rejected(this.#notInvited(invited, refusal(el)));
    } else if (item?.hasAttribute('affiliation')) {
      const user = bare(item.getAttribute('jid'));
      if (this.isGroupChat(room.jid)) room.asked?.delete(user);
      this.#affiliated(room, user, item.getAttribute('affiliation'));
    } else if (children(x, 'status').some((s) => s.getAttribute('code') === '104')) room.described = this.#describe(room);
    else return false;
    return true;
  }

  #refused(room, error) {
    if (error.condition === 'conflict' && (room.tries = (room.tries ?? 0) + 1) < 5) { // somebody else has the name
      room.nick = `${room.nick.replace(/ \d+$/, '')} ${room.tries + 1}`;
      this.#knock(room);
      return;
    }
    if (error.type === 'wait') { room.unreachable = true; setTimeout(() => this.#knock(room), 3000); return; }
    room.problem = { 'registration-required': tr`This room is invite-only. Ask its owner for an invitation.`, forbidden: tr`You are banned from this room.`, 'not-authorized': tr`This room requires a password.`, 'service-unavailable': tr`The room is full.` }[error.condition] ?? (error.text || tr`Could not join the room. Try again later.`);
    room.reject?.(Object.assign(error, { message: room.problem }));
    if (error.condition === 'registration-required') this.#dropDutyRoom(room);
  }

  /** A former holder keeps nothing of a duty's conversation but the messages that were not sent. */
  #dropDutyRoom(room) {
    if (!isDutyRoom(room.jid)) return;

    const { talks } = this.session, talk = talks.get(room.jid, true);
    if (!talk.draft && !talks.refused(room.jid) && !talks.waiting.some(({ to }) => to === room.jid)) { this.leave(room.jid); return; }
    room.problem = tr`This conversation is done, or you are no longer on duty.`;
    talk.unload();
    talk.summary = undefined;
  }

  #out(room, codes, x) {
    room.here = false;
    const reason = textOf(child(x, 'item'), 'reason');
    const why = child(x, 'destroy') ? tr`This room was deleted.` : codes.includes('301') ? tr`You are banned from this room.` : codes.includes('307') ? tr`You were removed from this room.` : codes.includes('321') || codes.includes('322') ? tr`You were removed from this invite-only room.` : '';
    if (child(x, 'destroy')) {
      room.deleted = true;
      this.session.store.set('deleted-room', room.jid); // the URL may still name it after a reload
      if (room.saved) this.#unsave(room).catch(() => {}); // the next login tries to join, and learns it again
    }
    if (why) {
      room.problem = reason ? `${why} ${reason}` : why;
      room.people.clear();
      room.reject?.(new Error(room.problem));
      this.#dropDutyRoom(room);
    } else if (!room.leaving) setTimeout(() => { if (this.all.has(room.jid) && !room.here && !room.problem) this.#knock(room); }, 2000); // the room's server went away
  }

  subject(jid, m) {
    const room = this.all.get(jid);
    if (room) { room.topic = m.subject; room.topicBy = resource(m.from); this.session.changed(); }
  }

  async setTopic(jid, text) {
    await this.session.stream.deliver((id) => [xml`<message type='groupchat' id='${id}' to='${jid}'><subject>${text}</subject></message>`], jid);
  }

  /** Bookmarks a room for all devices. The extension says that its unread messages are tracked, and whether it is persistent. */
  async save(jid, notificationLevel, pinned) {
    const room = this.all.get(jid);
    await room?.described;
    if (!room || this.all.get(jid) !== room) return; // left meanwhile
    room.saved = true;
    const extensions = this.extensions.get(jid)?.cloneNode(true), name = room.title || room.name;
    const pin = pinned ?? this.pinned(jid), added = child(extensions, 'added', ns.chat);
    child(extensions, 'pinned', pinning)?.remove();
    const level = notificationLevel ?? (readLevel(extensions) ? undefined : this.session.store.get(`notify.${jid}`)); // as releases up to 1.5 stored it
    await this.session.publish(ns.bookmarks, jid, xml`<conference xmlns='${ns.bookmarks}' ${name && xml`name='${name}'`} autojoin='true'><nick>${room.nick}</nick>${room.password && xml`<password>${room.password}</password>`
    }<extensions><joined xmlns='${ns.chat}' persistent='${String(!!room.persistent)}'/>${added && xml`<added xmlns='${ns.chat}'/>`}${pin ? xml`<pinned xmlns='${pinning}'/>` : ''}${writeExtensions(extensions, level)}</extensions></conference>`);
    this.session.store.set(`notify.${jid}`, undefined);
  }

  pinned(jid) { return !!child(this.extensions.get(jid), 'pinned', pinning); }
  pin(jid, pinned) { return this.save(jid, undefined, pinned); }

  async #unsave(room) {
    const { saved } = room;
    room.saved = false;
    try {
      await this.session.stream.set(xml`<pubsub xmlns='${ns.pubsub}'><retract node='${ns.bookmarks}' notify='true'><item id='${room.jid}'/></retract></pubsub>`);
    } catch (error) {
      if (error.condition === 'item-not-found') return;
      room.saved = saved;
      throw error;
    }
  }

  /** Leaves a room on all devices. */
  async quit(jid) {
    const room = this.all.get(jid);
    if (room) await this.#unsave(room);
    this.leave(jid);
  }

  /** Leaves a room in this session. */
  leave(jid) {
    const room = this.all.get(jid);
    if (!room) return;
    room.leaving = true;
    this.session.stream.send(xml`<presence type='unavailable' to='${jid}/${room.nick}'/>`);
    this.all.delete(jid);
    this.session.talks.all.delete(jid);
    if (this.session.open?.jid === jid) this.session.on.closed();
    this.session.changed();
  }

  /** Invites users. One refusal does not stop the others. */
  async invite(jid, users) {
    requireConnection(this.session.stream);
    const outcomes = await Promise.allSettled(users.map((user) => this.#inviteOne(jid, user)));

    const failures = outcomes.flatMap(({ reason }, n) => (reason ? this.#notInvited(users[n], reason) : []));
    if (failures.length) throw new Error(failures.join(' '));
  }

  async #inviteOne(jid, user) {
    const invitation = (id) => [xml`<message to='${jid}' id='${id}'><x xmlns='${ns.mucUser}'><invite to='${user}'/></x></message>`];
    this.sentInvitations.set(await this.session.stream.deliver(invitation, jid), user);

    const room = this.all.get(jid), added = this.isGroupChat(jid) && room?.members?.has(user);
    if (room && !added) room.asked = new Set([...room.asked ?? [], user]);
    this.session.changed();
  }

  #notInvited(user, { text }) {
    const name = this.session.name(user);
    return text ? tr`${name} could not be invited: ${text}` : tr`${name} could not be invited.`;
  }

  /** Offers the invitation in a live message. Returns true if the message is the room's, and so belongs to no conversation. */
  invitation(el) {
    const invitation = invitationIn(el, this.session.me);
    const repeated = invitation && !invitation.sid && isGroupChatJID(invitation.room);
    if (repeated && !this.session.ready) this.earlyInvitations.push(invitation);
    else if (invitation) this.invited(invitation, true);
    return el.getAttribute('type') !== 'groupchat' && !!child(child(el, 'x', ns.mucUser), 'invite');
  }

  /** Takes the server's pending invitations. offered: those that the page had when it asked. */
  listedInvitations(listed, offered) {
    for (const i of offered) {
      if (this.invitations.get(i.room) !== i) this.answered.add(i.sid);
      else if (i.sid && !this.all.has(i.room) && !listed.some((l) => l.room === i.room)) this.invitations.delete(i.room);
    }
    for (const i of listed) if (!this.answered.has(i.sid)) this.invited(i, false);
  }

  /** Removes an accepted or declined invitation from all devices. */
  async dismissInvitation(jid) {
    const invitation = this.invitations.get(jid);
    if (!invitation) return;
    await this.session.talks.markers.dismiss(invitation);
    this.answered.add(invitation.sid);
    this.invitations.delete(jid);
    this.session.changed();
  }

  invited(invitation, live) {
    if (!invitation.room || (this.all.has(invitation.room) && !this.all.get(invitation.room).problem)) return;
    if (!live && this.invitations.has(invitation.room)) return;
    if (isDutyRoom(invitation.room)) { this.session.duties.invited(invitation.room); return; }
    this.invitations.set(invitation.room, invitation);
    this.session.people.lookup.request(invitation.by);
    if (live) this.session.on.asked(invitation);
    keepTrying(this.session.stream, async () => {
      if (this.invitations.get(invitation.room) !== invitation) return;
      const answer = await this.session.stream.get(xml`<query xmlns='${ns.info}'/>`, invitation.room); // hidden ones do not say
      const name = child(child(answer, 'query'), 'identity')?.getAttribute('name');
      invitation.name = name === local(invitation.room) || isUnnamed(invitation.room, child(answer, 'query')) ? undefined : name;
      this.session.changed();
    });
    this.session.changed();
  }

  name(jid) { return this.#givenName(jid) ?? (isGroupChatJID(jid) ? groupChatTitle(this.session, jid) : local(jid)); }

  /** A server reports the localpart for a room without a name. */
  #givenName(jid) { return [this.all.get(jid)?.title, this.all.get(jid)?.name, this.memberships.get(jid)?.name].find((name) => name && name !== local(jid)); }

  /**
   * Returns a page of listed rooms, the fullest first unless sorted by JID, and the number of all matches.
   * @param {string} words
   * @param {{after?: string, sorted?: boolean}} [options]
   */
  find(words, { after, sorted } = {}) { return this.#search({ ...(words ? { q: words } : { all: 1 }), ...(sorted && { key: '{urn:xmpp:channel-search:0:order}address' }) }, after); }

  /** Returns the first page of listed rooms of each peer cluster that answers. */
  async findOnPeers(words) {
    const pages = await Promise.all(this.session.services.otherRooms.map((service) => this.#search(words ? { q: words } : { all: 1 }, undefined, service).catch(() => ({ rooms: [] }))));
    return pages.flatMap((page) => page.rooms);
  }

  async #search(fields, after, service = this.session.services.rooms) {
    const answer = await this.session.stream.get(xml`<search xmlns='${search}'>${after && xml`<set xmlns='${ns.rsm}'><after>${after}</after></set>`}${form('urn:xmpp:channel-search:0:search-params', fields)}</search>`, service);
    const result = child(answer, 'result');
    const rooms = children(result, 'item').map((i) => ({
      jid: i.getAttribute('address'), name: textOf(i, 'name') || local(i.getAttribute('address')), description: textOf(i, 'description'), people: Number(textOf(i, 'nusers')) || 0, open: textOf(i, 'is-open') !== 'false',
    }));
    return { rooms, count: Number(textOf(child(result, 'set', ns.rsm), 'count')) || rooms.length };
  }

  /** The MUC services of this cluster and its peers. */
  clusterServices() { return [this.session.services.rooms, ...this.session.services.peerRooms]; }
  inCluster(jid) { return this.clusterServices().includes(jid.split('@')[1]); }

  /** Reads the rooms that the user is affiliated with, including unlisted ones. On failure the last list stays. */
  loadMemberships() { for (const service of this.clusterServices()) this.#loadMemberships(service); }

  async #loadMemberships(service) {
    const started = {};
    this.membershipsRead.set(service, started);
    const all = new Map();
    try {
      for (let after, more = true; more;) {
        const before = all.size;
        const { rooms, count } = await this.#search({ '{urn:muster:rooms}affiliated': 1 }, after, service);
        for (const r of rooms) all.set(after = r.jid, { ...r, service });
        more = all.size > before && all.size < count;
      }
    } catch { return; }
    if (started !== this.membershipsRead.get(service)) return;
    this.memberships = new Map([...[...this.memberships].filter(([, r]) => r.service !== service), ...all].sort(([a], [b]) => (a < b ? -1 : 1)));
    this.session.changed();
  }

  /** Makes a room that stays, and returns its address. */
  async make(name, { closed, password }) {
    const base = roomLocalpart(name);
    for (let n = 1; ; n++) {
      const jid = `${base}${n > 1 ? `-${n}` : ''}@${this.session.services.rooms}`;
      const taken = await this.session.stream.get(xml`<query xmlns='${ns.info}'/>`, jid).then(() => true, (error) => { if (error.condition !== 'item-not-found') throw error; return false; });
      if (taken) continue;
      await this.enter(jid, { name, password, make: { closed, password, listed: closed ? false : undefined } });
      await this.save(jid);
      return jid;
    }
  }
}
