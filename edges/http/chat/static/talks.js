// Conversations: what was said with whom, how far it got, what is unread, what waits to be sent.

import { bare, read, resource, stamp, write } from './message.js';
import { tr } from './texts.js';
import { child, ns, parse, xml } from './xml.js';

const typingTime = 30_000; // after which somebody is not writing any more
const tellTime = 700; // for which marks of what was read are gathered: each is kept by the server
export const firstShown = 100; // messages that are shown at first; scrolling back shows more
const othersAtMost = 40; // conversations whose last word is looked for by itself
const retryTime = 5000; // until a message is sent again that the server could not take

/** What an acknowledgement is for: the server also has those that it sends back, and they go out anew. */
const mark = (entry) => `${entry.id} ${entry.tries ?? 0}`;

const erase = (m) => Object.assign(m, { gone: true, text: '', file: undefined, reactions: undefined });

/** A conversation with a person, or in a room. */
export class Talk {
  constructor(jid, room) {
    Object.assign(this, { jid, room, messages: [], ids: new Map(), late: new Map(), first: '', last: '', complete: false, loading: null, seen: '', draft: '', typing: new Map(), shown: firstShown, unread: 0, mentioned: false, more: false });
  }

  /** The latest message that people read. */
  get latest() { return this.messages.findLast((m) => !m.gone); }
  get time() { return this.latest?.time ?? this.since ?? 0; }

  /** Whom a message is from, as far as it can be told from others who use the same name. */
  author(m) { return this.room ? m.occupant || resource(m.from) : bare(m.from); }

  find(id) { return this.ids.get(id); }

  /** Senders choose id and origin-id, so these never displace an archive ID or another author's message. */
  index(m) {
    for (const id of [m.id, m.origin]) {
      const other = id && this.ids.get(id);
      if (id && (!other || (other.sid !== id && this.sameAuthor(other, m)))) this.ids.set(id, m);
      if (id) this.ids.set(this.key(m, id), m);
    }
    if (m.sid) this.ids.set(m.sid, m);
  }

  /** The index key of an ID as the author of m uses it. */
  key(m, id) { return `${m.mine ? '' : this.author(m)}\0${id}`; }

  sameAuthor(a, b) { return a.mine || b.mine ? !!a.mine === !!b.mine : this.author(a) === this.author(b); }

  /** Whether the retraction m applies to target: it must come from the author, or from the room itself (XEP-0425). */
  mayRetract(m, target) { return m.moderated ? this.room : this.sameAuthor(m, target); }
}

export class Talks {
  constructor(session) {
    this.session = session;
    this.all = new Map();
    this.waiting = []; // what the server does not have yet, in order: {id, to, text, sent}
    this.archived = ''; // the latest message of the account's archive that is known
    this.marks = new Map(); // how far one has read on some device: address → archive id
  }

  get(jid, room = false) {
    let talk = this.all.get(jid);
    if (!talk) {
      this.all.set(jid, talk = new Talk(jid, room));
      talk.draft = this.session.store.get(`draft.${this.session.place}.${jid}`) ?? '';
      talk.seen = this.marks.get(jid) ?? '';
      talk.complete = !room && this.whole; // all that was said with anybody is here
      if (!room) this.session.people.learn(jid);
    }
    return talk;
  }

  /** Those that belong into the list, latest first. */
  recent() { return [...this.all.values()].filter((t) => t.messages.length || t.room || t.since).sort((a, b) => b.time - a.time); }

  // ---- what comes in

  /** Takes a message: now, or from an archive (sid, time), into its conversation or into a page of older ones. */
  take(el, { sid, time, into, carbon, room } = {}) {
    const { me } = this.session;
    const m = read(el);
    const group = m.type === 'groupchat';
    const mine = !group && bare(m.from ?? me) === me;
    const other = group ? bare(m.from ?? m.to) : mine ? m.to : m.from;
    const jid = !group && this.all.get(bare(other))?.room && resource(other) ? other : bare(other); // a word aside in a room
    if (!jid || (m.type === 'headline' && !m.text) || (room && room !== jid)) return null;
    if (m.type === 'error') return this.#bounced(el, m, jid);
    if (m.subject !== undefined && m.text === undefined && group) { this.session.rooms.subject(jid, m); return null; }
    const talk = this.get(jid, group);
    if (group && !talk.room) return null; // a contact cannot pose as a room
    m.sid = sid ?? [...el.children].find((c) => c.localName === 'stanza-id' && c.namespaceURI === ns.sid && c.getAttribute('by') === (group ? jid : me))?.getAttribute('id');
    m.mine = mine || (group && this.session.rooms.isMe(jid, m));
    m.live = !sid;
    m.time = time ?? stamp(el) ?? Date.now();
    if (m.sid && !into) { if (group) talk.last = m.sid; else this.archived = m.sid; }
    if (m.state && !m.mine && !sid) this.#typing(talk, m);
    if (m.received || m.displayed) { this.#reached(talk, m); if (m.text === undefined) return null; }
    const known = (m.sid && talk.find(m.sid)) || (m.mine && talk.find(talk.key(m, m.origin || m.id)));
    if (known) {
      if (m.gone && sid) erase(known);
      if (m.sid) { known.sid = m.sid; talk.index(known); }
      if (known.state === 'waiting' || known.state === 'failed') known.state = 'sent';
      return null;
    }
    if (m.retracts) return this.#alter(talk, m.retracts, (target) => talk.mayRetract(m, target) && erase(target), m);
    if (m.reacts) return this.#alter(talk, m.reacts.id, (target) => { (target.reactions ??= new Map()).set(m.mine ? 'me' : talk.author(m), m.reacts.with); });
    if (m.replaces && m.text !== undefined) return this.#alter(talk, m.replaces, (target) => {
      if (talk.sameAuthor(m, target) && !target.gone) { Object.assign(target, { text: m.text, edited: true }); if (m.sid) talk.ids.set(m.sid, target); }
    }, m);
    if (m.invites && !m.mine && !sid) this.session.rooms.invited({ ...m.invites, by: bare(m.from) });
    if (m.text === undefined && !m.file && !m.gone) return null;
    if (!m.text && !m.file && !m.gone) return null;
    this.#place(talk, m, into);
    if (!m.mine && !sid) {
      talk.typing.delete(talk.author(m));
      if (m.wantsReceipt && !group && !carbon && m.id && this.session.settings.receipts) this.session.stream.send(xml`<message type='chat' to='${m.from}'><received xmlns='${ns.receipts}' id='${m.id}'/><store xmlns='${ns.hints}'/></message>`);
      this.count(talk);
      if (!stamp(el) || Date.now() - m.time < 60_000) this.session.on.message(talk, m);
    } else if (!into) this.count(talk);
    return m;
  }

  #place(talk, m, into) {
    m.mentions = talk.room && !m.mine && this.session.rooms.mentions(talk.jid, m.text);
    talk.index(m);
    if (into) into.push(m);
    else {
      let at = talk.messages.length;
      while (at && talk.messages[at - 1].state === 'waiting' && m.state !== 'waiting') at--; // what waits is said after it
      talk.messages.splice(at, 0, m);
      talk.shown++; // what one reads stays where it is
    }
    for (const id of [m.id, m.origin, m.sid]) {
      const refused = (talk.late.get(id) ?? []).filter((change) => change(m) === false); // meant for another author's message
      if (refused.length) talk.late.set(id, refused); else talk.late.delete(id);
    }
  }

  /** Changes a message, now or when it is loaded. If several have that ID, the one by the author of `by` is meant. */
  #alter(talk, id, change, by) {
    const target = (by && talk.find(talk.key(by, id))) ?? talk.find(id);
    if (target) change(target); else talk.late.set(id, [...(talk.late.get(id) ?? []), change]);
    return null;
  }

  #typing(talk, m) {
    const who = talk.author(m);
    if (m.state !== 'composing') { talk.typing.delete(who); return; }
    talk.typing.set(who, { name: talk.room ? resource(m.from) : this.session.people.name(talk.jid), until: Date.now() + typingTime });
    setTimeout(() => { if (talk.typing.get(who)?.until <= Date.now()) { talk.typing.delete(who); this.session.changed(); } }, typingTime + 100);
  }

  /** The other side has a message, or has read it, and with it all before. */
  #reached(talk, m) {
    const state = m.displayed ? 'read' : 'delivered';
    const target = talk.find(m.displayed ?? m.received);
    if (talk.room || m.mine) return;
    if (!target) { talk.late.set(m.displayed ?? m.received, [(late) => { if (late.mine) Object.assign(late, { state, when: m.time }); }]); return; }
    if (target.state !== 'read') Object.assign(target, { state, when: m.time });
  }

  /** A message came back. */
  #bounced(el, m, jid) {
    const talk = this.all.get(jid);
    const target = talk?.find(m.id);
    if (!target?.mine) return null;
    const error = child(el, 'error');
    const text = child(error, 'text', ns.stanzas)?.textContent;
    if (error?.getAttribute('type') === 'wait' && target.sent) { // the server cannot take it now
      target.state = 'waiting';
      const entry = this.waiting.find((e) => e.id === target.id) ?? { id: target.id, to: talk.jid, text: target.sent };
      Object.assign(entry, { sent: true, tries: (entry.tries ?? 0) + 1 });
      this.#queue(entry);
      setTimeout(() => { entry.sent = false; this.flush(); }, retryTime);
      return null;
    }
    this.waiting = this.waiting.filter((e) => e.id !== m.id);
    this.#keep();
    Object.assign(target, { state: 'failed', problem: text || tr`the message could not be delivered to ${this.session.name(jid)}.` });
    return null;
  }

  // ---- archives

  /** Loads what was said last, and so the list of conversations. */
  async begin() {
    if (this.archived) return this.#catchUp();
    const { results, complete } = await this.session.archive.page({ before: '', max: 200 });
    for (const r of results) this.take(r.el, r);
    this.whole = complete;
    for (const talk of this.all.values()) if (!talk.room) { talk.complete = complete; talk.first = talk.messages.find((m) => m.sid)?.sid ?? ''; }
    for (const talk of this.all.values()) this.count(talk);
    if (!complete) this.#others();
  }

  /** Looks for the last word with those who are not on the first page: one long conversation must not hide the others. */
  async #others() {
    const { people, rooms, stream, archive } = this.session;
    const missing = [...new Set([...this.marks.keys(), ...people.roster.keys()])].filter((jid) => !this.all.has(jid) && !rooms.has(jid)).slice(0, othersAtMost);
    for (const jid of missing) {
      if (!stream.online) return;
      const { results } = await archive.page({ person: jid, before: '', max: 5 }).catch(() => ({ results: [] })); // the last ones may be receipts
      const into = [];
      for (const r of results) this.take(r.el, { ...r, into });
      const talk = this.all.get(jid);
      if (!talk || !into.length) continue;
      talk.messages.unshift(...into);
      this.count(talk);
      this.session.changed();
    }
  }

  async #catchUp() {
    for (let complete = false; !complete;) {
      let page;
      try {
        page = await this.session.archive.page({ after: this.archived, max: 200 });
      } catch (error) {
        if (error.condition !== 'item-not-found') throw error;
        this.archived = ''; // so long ago that it is gone
        for (const talk of this.all.values()) if (!talk.room) Object.assign(talk, { messages: talk.messages.filter((m) => m.state === 'waiting'), first: '', complete: false });
        return this.begin();
      }
      for (const r of page.results) this.take(r.el, { ...r, missed: true });
      complete = page.complete || !page.results.length;
    }
    for (const talk of this.all.values()) this.count(talk);
  }

  /** Loads the page before what is there. */
  older(talk, max = 50) {
    if (talk.complete || !this.session.stream.online) return Promise.resolve();
    return talk.loading ??= (async () => {
      try {
        const { results, complete } = await this.session.archive.page({ ...(talk.room ? { room: talk.jid } : { person: talk.jid }), before: talk.first || (talk.messages.find((m) => m.sid)?.sid ?? ''), max });
        const into = [];
        for (const r of results) this.take(r.el, { ...r, into, room: talk.room && talk.jid });
        talk.messages.unshift(...into);
        talk.first = results[0]?.sid ?? talk.first;
        talk.complete = complete || !results.length;
        this.count(talk);
      } finally {
        talk.loading = null;
        this.session.changed();
      }
    })();
  }

  // ---- what is unread

  /** Takes how far something was read on some device; false if that is known, as what was read here is. */
  marked(jid, sid) {
    const news = this.marks.get(jid) !== sid;
    this.marks.set(jid, sid);
    const talk = this.all.get(jid);
    if (!talk || talk.seen === sid) return news;
    talk.seen = sid;
    this.count(talk);
    return news;
  }

  count(talk) {
    let unread = 0, mentioned = false, found = false;
    for (let i = talk.messages.length - 1; i >= 0 && !found; i--) {
      const m = talk.messages[i];
      if (m.sid && m.sid === talk.seen) found = true;
      else if (talk.room && !talk.seen && !talk.tracked && !m.live) found = true; // history from before the user joined
      else if (m.mine && !['waiting', 'sending', 'failed'].includes(m.state)) found = true;
      else if (!m.mine && !m.gone) { unread++; mentioned ||= m.mentions; }
    }
    Object.assign(talk, { unread, mentioned, more: !found && !talk.complete && unread > 0 });
    if (talk === this.session.open && this.session.watching() && !this.session.up) this.look(talk);
    else if (talk.more && talk.messages.length < 50) this.older(talk).catch(() => {}); // to know how many there are
  }

  /** Marks the history of a newly joined room as read, so that every device counts unread messages from here on. */
  track(talk) {
    talk.tracked = true;
    talk.seen ||= talk.messages.findLast((m) => m.sid && !m.live)?.sid ?? '';
    if (!talk.seen) return;
    this.marks.set(talk.jid, talk.seen);
    this.tell(talk);
  }

  /** Somebody looks at a conversation: its messages are read, here and on all devices. */
  look(talk) {
    const last = talk.messages.findLast((m) => !m.mine && m.sid);
    if (!last || !this.session.stream.online || (talk.seen === last.sid && !talk.unread)) return;
    const before = talk.unread;
    talk.seen = last.sid;
    this.marks.set(talk.jid, last.sid);
    Object.assign(talk, { unread: 0, mentioned: false, more: false });
    if (before) talk.telling ??= setTimeout(() => this.tell(talk), tellTime);
    this.session.changed();
  }

  /** Tells the other side and one's other devices how far a conversation was read. */
  tell(talk) {
    clearTimeout(talk.telling);
    talk.telling = undefined;
    const last = talk.find(talk.seen);
    if (!last) return;
    const mark = xml`<displayed xmlns='${ns.displayed}'><stanza-id xmlns='${ns.sid}' by='${talk.room ? talk.jid : this.session.me}' id='${last.sid}'/></displayed>`;
    if (!talk.room && last.markable && last.id && this.session.settings.receipts) {
      this.session.stream.send(xml`<message type='chat' to='${talk.jid}'><displayed xmlns='${ns.markers}' id='${last.id}'/>${mark}<store xmlns='${ns.hints}'/></message>`);
    } else this.session.publish(ns.displayed, talk.jid, mark).catch(() => {}); // the next mark says more than this one
  }
  tellAll() { for (const talk of this.all.values()) if (talk.telling) this.tell(talk); }

  // ---- what goes out

  /** Says something. It waits as long as it must, and is sent once. */
  say(talk, what) {
    const id = crypto.randomUUID();
    const stanza = String(write(id, talk.jid, talk.room, what));
    this.#own(talk, id, stanza);
    if (new Blob([stanza]).size > this.session.stream.limit) Object.assign(talk.find(id), { state: 'failed', problem: tr`the message is too long. Send it in parts.` });
    else this.#queue({ id, to: talk.jid, text: stanza });
    this.flush();
    this.session.changed();
    return talk.find(id);
  }

  #own(talk, id, stanza) {
    const el = parse(stanza.replace('<message ', `<message xmlns='${ns.client}' `));
    const m = { ...read(el), id, origin: id, from: talk.room ? `${talk.jid}/${this.session.rooms.nick(talk.jid)}` : this.session.me, mine: true, time: Date.now(), state: 'waiting', sent: stanza };
    if (m.retracts) this.#alter(talk, m.retracts, erase, m);
    else if (m.reacts) this.#alter(talk, m.reacts.id, (t) => (t.reactions ??= new Map()).set('me', m.reacts.with));
    else if (m.replaces) this.#alter(talk, m.replaces, (t) => Object.assign(t, { text: m.text, edited: true }), m);
    else { this.#place(talk, m); this.count(talk); return; }
    talk.index(m); // what comes back of it is known
  }

  #queue(entry) {
    if (!this.waiting.some((e) => e.id === entry.id)) this.waiting.push({ since: this.all.get(entry.to)?.find(entry.id)?.time ?? Date.now(), ...entry });
    this.#keep();
  }
  #keep() { this.session.store.set(`waiting.${this.session.place}`, this.waiting.length ? this.waiting.map(({ id, to, text }) => ({ id, to, text })) : undefined); }

  /** Takes up what waited when the page was closed. */
  restore(entries) {
    for (const e of entries) {
      this.waiting.push(e);
      const talk = this.get(e.to, e.text.startsWith("<message type='groupchat'"));
      if (!talk.find(e.id)) this.#own(talk, e.id, e.text);
    }
    this.#keep();
  }

  /** Sends what waits, as far as it can go. */
  flush() {
    if (!this.ready) return;
    for (const e of this.waiting) {
      if (e.sent || (this.all.get(e.to)?.room && !this.session.rooms.joined(e.to))) continue;
      e.sent = this.session.stream.send(e.text, mark(e));
    }
  }

  /** A new session has nothing of what the last one was not told to have: all that waits is sent again, and known again by its id. */
  again() { for (const e of this.waiting) e.sent = false; }

  acked(sent) {
    const entry = this.waiting.find((e) => mark(e) === sent);
    if (!entry) return;
    this.waiting = this.waiting.filter((e) => e !== entry);
    this.#keep();
    const m = this.all.get(entry.to)?.find(entry.id);
    if (m?.state === 'waiting') m.state = 'sent';
    this.session.changed();
  }

  /** Shows something that is not said yet. */
  show(talk, m) { this.#place(talk, m); this.session.changed(); }

  drop(talk, m) {
    talk.messages = talk.messages.filter((x) => x !== m);
    this.waiting = this.waiting.filter((e) => e.id !== m.id);
    this.#keep();
    this.session.changed();
  }

  draft(talk, text) {
    talk.draft = text;
    this.session.store.set(`draft.${this.session.place}.${talk.jid}`, text || undefined);
  }

  /** Tells the other side that one is writing, or is not any more. */
  writing(talk, on) {
    if (talk.wrote === on || !this.session.settings.typing) return;
    talk.wrote = on;
    this.session.stream.send(xml`<message type='${talk.room ? 'groupchat' : 'chat'}' to='${talk.jid}'>${on ? xml`<composing xmlns='${ns.states}'/>` : xml`<active xmlns='${ns.states}'/>`}<no-store xmlns='${ns.hints}'/></message>`);
  }
}
