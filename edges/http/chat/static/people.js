// People: who is in the contact list, how they can be reached, what their card says.

import { readReport } from './absence.ts';
import { Awaited } from './awaited.ts';
import { dutyPresence } from './duty-texts.ts';
import { endTime } from './format.ts';
import { bare, local, resource } from './message.js';
import { NameLookup } from './name-lookup.js';
import { compareNames, isAlias, isExternal, isExternalRoom, markExternal } from './names.js';
import { isPhone } from './phone-numbers.ts';
import { setReadingsSource } from './pinyin.ts';
import { idleNamespace } from './status.js';
import { loadTable } from './tables.ts';
import { TemporaryPresence } from './temporary-presence.js';
import { tr } from './texts.js';
import { child, children, ns, textOf, xml } from './xml.js';

const strength = { chat: 4, '': 3, away: 2, xa: 1, chosenAway: 5, dnd: 6 }; // who does not want to be disturbed says so for all devices
const accountResource = 'Status'; // the server's own: made of phones, and of what was set by hand

/** The shape and the word for each state. */
export const states = {
  free: { icon: 'online', look: 'free', get word() { return tr`Available`; } }, away: { icon: 'away', look: '', get word() { return tr`Away`; } }, dnd: { icon: 'dnd', look: '', get word() { return tr`Do not disturb`; } },
  phone: { icon: 'phone', look: '', get word() { return tr`On the phone`; } }, off: { icon: 'offline', look: 'off', get word() { return tr`Offline`; } },
};

export const stateOf = (show) => ({ dnd: states.dnd, away: states.away, xa: states.away })[show] ?? states.free;

export class People {
  constructor(session) {
    this.session = session;
    this.roster = new Map(); // address → {name, subscription, ask, groups}
    this.devices = new Map(); // address → resource → {show, status, until, absence, idle, priority}
    this.notices = new Map(); // JID → what the server says of a contact who is offline
    this.cards = new Map(); // address → card, or its promise
    this.faces = new Map(); // address → URL of a picture
    this.photos = new Map(); // address → hash of the picture that somebody has now; '' for none
    this.names = new Map(); // address → name of one who is no contact; '' while it is looked up, or if nobody says
    this.asking = new Map(); // who wants to see me → what they say
    this.awaited = new Awaited(session);
    this.lookup = new NameLookup(session);
    this.temporary = new TemporaryPresence(session);
    this.outsiders = new Map(); // room and occupant ID or nickname → real JID of an external occupant; '' if the room hides it
    setReadingsSource(() => loadTable(session.stream, 'pinyin.json'));
  }

  changed() {
    this.grouped = undefined;
    this.awaited.check();
    this.session.changed();
  }

  /** The roster's entries without the users who only watch this one. */
  contacts() { return [...this.roster].filter(([jid]) => !this.onlyWatches(jid)); }

  /** RFC 6121 puts a subscriber into the roster even if the user never added them. A name proves nothing: the server fills it in. */
  onlyWatches(jid) {
    const entry = this.roster.get(jid);
    return entry?.subscription === 'from' && !entry.ask && !entry.groups.length;
  }

  /** The contacts by group, available ones first: [{group, jids, online}]. The group '' has the ungrouped ones. */
  groups() {
    if (this.grouped) return this.grouped;
    const ranks = { free: 0, '': 1, off: 2 }, groups = new Map();
    const all = this.contacts().map(([jid, entry]) => ({ jid, entry, name: this.#plainName(jid), rank: ranks[this.state(jid)?.look ?? 'off'] }));
    for (const { jid, entry, rank } of all.sort((a, b) => a.rank - b.rank || compareNames(a.name, b.name))) {
      for (const group of entry.groups.length ? entry.groups : ['']) {
        if (!groups.has(group)) groups.set(group, { group, jids: [], online: 0 });
        groups.get(group).jids.push(jid);
        if (rank < ranks.off) groups.get(group).online++;
      }
    }
    return this.grouped = [...groups.values()].sort((a, b) => !a.group - !b.group || compareNames(a.group, b.group));
  }

  subscribed(jid) { return ['to', 'both'].includes(this.roster.get(jid)?.subscription); }

  async load() {
    const answer = await this.session.stream.get(xml`<query xmlns='${ns.roster}'/>`);
    this.roster.clear();
    for (const item of children(child(answer, 'query'), 'item')) this.#entry(item);
    this.changed();
  }

  /** The address of the contact who is called so; '' if there is none. */
  called(name) {
    this.calls ??= new Map([...this.roster.keys()].map((jid) => [this.name(jid), jid]));
    return this.calls.get(name) ?? '';
  }

  #entry(item) {
    this.calls = undefined;
    const jid = item.getAttribute('jid');
    const subscription = item.getAttribute('subscription') ?? 'none';
    if (subscription === 'remove') { this.roster.delete(jid); this.devices.delete(jid); this.notices.delete(jid); return; }
    this.roster.set(jid, { name: item.getAttribute('name') ?? '', subscription, ask: item.hasAttribute('ask'), groups: children(item, 'group').map((g) => g.textContent) });
    if (!['to', 'both'].includes(subscription)) this.notices.delete(jid);
    if (['from', 'both'].includes(subscription)) this.asking.delete(jid);
  }

  /** A change of the contact list that the server tells. */
  pushed(query) {
    for (const item of children(query, 'item')) this.#entry(item);
    this.changed();
  }

  presence(el) {
    const from = el.getAttribute('from') ?? this.session.stream.jid;
    const jid = bare(from);
    const type = el.getAttribute('type');
    if (type === 'subscribe') {
      this.asking.set(jid, textOf(el, 'status'));
      this.lookup.request(jid);
    } else if (type === 'unsubscribe' || type === 'unsubscribed' || type === 'subscribed') this.asking.delete(jid);
    if (type === 'unavailable' && !resource(from)) this.notices.set(jid, readReport(el));
    if (type === 'unavailable') this.devices.get(jid)?.delete(resource(from));
    else if (!type) {
      if (!this.devices.has(jid)) this.devices.set(jid, new Map());
      const webChat = child(el, 'c', ns.caps)?.getAttribute('node') === ns.chat;
      this.devices.get(jid).set(resource(from), { ...readReport(el), webChat, idle: !!child(el, 'idle', idleNamespace), priority: Number(textOf(el, 'priority')) || 0 });
      this.notices.delete(jid);
    }
    if (jid === this.session.me) this.session.status.update();
    const photo = !type && child(child(el, 'x', 'vcard-temp:x:update'), 'photo')?.textContent; // XEP-0153
    if (photo !== undefined && photo !== false && photo !== this.photos.get(jid)) {
      this.photos.set(jid, photo);
      this.cards.delete(jid); // it has the picture of before
      if (!photo) this.portrayed(jid);
    }
    this.changed();
  }

  /** Forgets who is there: the server says it again after a new log-in. */
  reset() {
    this.devices.clear();
    this.notices.clear();
    this.temporary.reset();
    this.changed();
  }

  /** How somebody can be reached: {icon, look, word, line}; undefined if the server does not tell. */
  state(jid) {
    const state = this.#reportedState(jid);
    return state && this.session.duties?.at(jid) ? dutyPresence(state) : state;
  }

  #reportedState(jid) {
    const devices = this.devices.get(jid);
    const temporary = this.subscribed(jid) ? undefined : this.temporary.known.get(jid);
    if (temporary?.available) return { ...describe(temporary, true), told: false };
    if (!devices?.size) return this.subscribed(jid) || temporary ? describeOffline(temporary ?? this.notices.get(jid)) : undefined;
    return describe(devices.get(accountResource) ?? deciding([...devices.values()]), devices.has(accountResource));
  }

  /** What others see of me beside what this page says. */
  composed() {
    const at = this.devices.get(this.session.me)?.get(accountResource);
    return at && describe(at, true);
  }

  /** A user's name, marked if the user is external. A JID with a resource is a room's occupant. */
  name(jid) {
    if (resource(jid)) return this.occupantName(jid, {}); // a private chat or a topic may stem from an earlier holder of the nickname
    if (isPhone(jid)) return this.session.calls.softphone.label(jid);
    if (isAlias(jid)) return tr`${local(jid).slice(0, local(jid).lastIndexOf('#'))} (deleted)`;
    const external = isExternal(jid) && (!this.session.rooms.has(jid) || isExternalRoom(jid));
    return external && jid !== this.session.me ? markExternal(this.#plainName(jid), jid) : this.#plainName(jid);
  }

  /** The account's name or else the nickname in room@service/nick, marked likewise. m is a message of that occupant. Another server's room cannot vouch for anybody. */
  occupantName(from, m) {
    const room = bare(from), nick = resource(from), id = m?.occupant ?? this.session.rooms.at(room)?.people.get(nick)?.occupant ?? this.session.rooms.at(room)?.list?.known.get(nick)?.occupant;
    if (isExternalRoom(room)) return nick === this.session.rooms.nick(room) ? nick : markExternal(nick);
    const jid = outsider(m?.el) ?? this.outsiders.get(id ? `${room} ${id}` : from);
    if (jid !== undefined) return markExternal(nick, jid);

    const { accounts, opened } = this.session.rooms.at(room) ?? {}, account = accounts?.jidOf(m ? m.occupant : id, m?.time);
    if (account && opened) this.lookup.request(account);
    const name = this.knownName(account);
    return name && name !== nick.replace(/ \(?\d+\)?$/, '') ? name : nick; // the number tells namesakes apart
  }

  /** The name of a user of this cluster or a peer, if the page has it. */
  knownName(jid) { return jid && !isExternal(jid) ? this.roster.get(jid)?.name || this.names.get(jid) : undefined; }

  /** Remembers the sender of a room's presence or message if it is external, for after it has left. */
  noteOccupant(stanza) {
    const el = child(child(child(stanza, 'result', ns.mam), 'forwarded'), 'message') ?? stanza;
    const from = el.getAttribute('from'), jid = outsider(el);
    if (jid === undefined || bare(from) !== bare(stanza.getAttribute('from')) || !this.session.rooms.has(bare(from))) return;
    this.outsiders.set(from, jid).set(`${bare(from)} ${child(el, 'occupant-id', ns.occupant)?.getAttribute('id')}`, jid);
  }

  /** The name of an invitation's sender. Another server's room can name anybody as the sender, so that invitation is marked too. */
  inviterName({ by, room }) { return isExternalRoom(room) && !isExternal(by) ? markExternal(this.name(by), room) : this.name(by); }

  #plainName(jid) { return this.roster.get(jid)?.name || this.cards.get(jid)?.name || this.names.get(jid) || local(jid) || jid; }

  /** Looks up the name again, because the JID may now be another user's. */
  relearn(jid) {
    this.names.delete(jid);
    this.cards.delete(jid);
    this.portrayed(jid);
    this.lookup.request(jid);
  }

  /** The address of somebody's picture, which is loaded when it is first wanted; undefined while there is none. */
  picture(jid) {
    if (this.photos.get(jid)) this.card(jid);
    return this.faces.get(jid);
  }

  /** What somebody's card says; it is asked for once. */
  card(jid) {
    if (!this.cards.has(jid) && this.session.stream.online) {
      this.cards.set(jid, undefined);
      this.session.stream.get(xml`<vCard xmlns='${ns.vcard}'/>`, jid).then((answer) => {
        const v = child(answer, 'vCard');
        const org = child(v, 'ORG');
        this.cards.set(jid, {
          name: textOf(v, 'FN') || textOf(v, 'NICKNAME'), title: [textOf(v, 'TITLE') || textOf(v, 'ROLE'), textOf(org, 'ORGUNIT') || textOf(org, 'ORGNAME')].filter(Boolean).join(', '),
          department: textOf(org, 'ORGUNIT'),
          phones: children(v, 'TEL').map((t) => ({ number: textOf(t, 'NUMBER') || t.textContent.trim(), cell: !!child(t, 'CELL') })).filter((t) => t.number),
          mails: children(v, 'EMAIL').map((t) => textOf(t, 'USERID') || t.textContent.trim()).filter(Boolean),
        });
        const photo = child(v, 'PHOTO');
        const kind = textOf(photo, 'TYPE');
        const data = textOf(photo, 'BINVAL').replace(/\s/g, '');
        if (data && /^image\/(png|jpeg|gif|webp)$/.test(kind)) this.#face(jid, data, kind);
        this.changed();
      }, () => this.cards.set(jid, {}));
    }
    return this.cards.get(jid);
  }

  #face(jid, data, kind) {
    try {
      this.portrayed(jid, new Blob([Uint8Array.from(atob(data), (c) => c.charCodeAt(0))], { type: kind }));
    } catch { /* no picture then */ }
  }

  /** Has somebody look like this, undefined for no picture. */
  portrayed(jid, blob) {
    if (this.faces.has(jid)) URL.revokeObjectURL(this.faces.get(jid));
    if (blob) this.faces.set(jid, URL.createObjectURL(blob)); else this.faces.delete(jid);
    this.changed();
  }

  /** Asks somebody, and allows them the same: they need not ask back (RFC 6121 section 3.4). */
  add(jid) { return this.#changeSubscription(jid, ['subscribe', 'subscribed']); }
  accept(jid) { return this.subscribed(jid) ? this.#changeSubscription(jid, ['subscribed']) : this.add(jid); }
  /** Denies a request, or ends the user's subscription. */
  decline(jid) { return this.#changeSubscription(jid, ['unsubscribed']); }

  async #changeSubscription(jid, types) {
    const { stream, domain } = this.session;
    await stream.deliver((id) => types.map((type) => xml`<presence type='${type}' id='${id}' to='${jid}'/>`), domain);

    this.asking.delete(jid);
    this.changed();
  }

  remove(jid) { return this.session.stream.set(xml`<query xmlns='${ns.roster}'><item jid='${jid}' subscription='remove'/></query>`); }
}

/** The real JID in a room's stanza if it is external; '' if the room only marks it as external. */
function outsider(el) {
  const jid = child(child(el, 'x', ns.mucUser), 'item')?.getAttribute('jid');
  if (jid) return isExternal(jid) ? bare(jid) : undefined;
  return child(el, 'external', 'urn:muster:external:0') ? '' : undefined;
}

/** The device that decides. As on the server, only those with the highest priority decide between away and available. */
function deciding(devices) {
  const competes = ({ show, idle }) => show !== 'dnd' && !(idle && show), top = Math.max(...devices.filter(competes).map(({ priority }) => priority));
  return devices.filter((device) => !competes(device) || device.priority === top).reduce((a, b) => (strengthOf(b) > strengthOf(a) ? b : a));
}

/** A web chat that is away without being idle shows the user's choice, which holds for all devices. */
function strengthOf({ show, idle, webChat }) {
  const chosenAway = webChat && show === 'away' && !idle;
  return chosenAway ? strength.chosenAway : strength[show];
}

/** The server's labels are English. */
function translated(status) {
  return new Map([['Out of office', tr`Out of office`], ['In a meeting', tr`In a meeting`], ['Busy', tr`Busy`]]).get(status) ?? status;
}

/** Adds the end and the absence of a presence to its description. */
function withEnd(description, { until, absence }) {
  const line = until ? tr`${description.line} until ${endTime(until)}` : description.line;
  return { ...description, line, until, absent: !!absence, deputy: absence?.deputy };
}

function describeOffline(notice) {
  if (!notice?.status) return { ...states.off, line: states.off.word };
  return { ...withEnd({ ...states.off, line: translated(notice.status) }, notice), absent: true };
}

function describe(report, composed) {
  const { show, status } = report;
  const phone = composed && status === 'On the phone'; // so the server says it
  const state = phone ? states.phone : stateOf(show);
  const word = phone || ['Available', 'Away', 'Do not disturb'].includes(status) ? state.word : translated(status);
  if (composed && status) return withEnd({ ...state, word, line: word, told: true, engaged: phone || status === 'In a meeting' }, report);
  return withEnd({ ...state, line: status && state !== states.free ? status : [state.word, status].filter(Boolean).join(', '), status }, report); // the shape says the rest
}
