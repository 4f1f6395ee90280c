// One conversation on a simulated server, with a page's store connected to it. The test decides when anything is delivered.

import './browser.mjs';

import { Conversations } from '../static/conversations.js';
import { ns, parse } from '../static/xml.js';

export const me = 'me@example.test';

/** @typedef {{id: string, author: string, sid: string, time: number, text?: string, kind: string, target?: Row, el: Element}} Row */

export class Server {
  /** @type {Row[]} */
  archive = [];
  /** @type {Map<string, object>} what the page's stanzas mean, by ID */
  composed = new Map();
  /** @type {(() => void)[]} in transit to the server, in order */
  up = [];
  /** @type {(() => void)[]} in transit to the page, in order */
  down = [];
  /** @type {(() => void)[]} query results, which live messages can overtake */
  results = [];
  /** @type {Set<(error: Error) => void>} */
  requests = new Set();
  /** @type {string[]} */
  rejected = [];
  marker = '';
  /** How often the conversation list was requested. */
  lists = 0;
  /** @type {Set<Row>} sent to the session, but not received */
  #undelivered = new Set();
  /** @type {() => string | false} the type of the error with which to bounce the next stanza */
  bounce = () => false;

  /** @param {{room?: boolean, listed?: boolean, pageSize?: number, skew?: number}} options listed: false for a peer's room; skew: of the server's clock, in ms */
  constructor({ room = false, listed = true, pageSize = 5, skew = 0 } = {}) {
    Object.assign(this, { room, pageSize, epoch: Date.now() + skew, jid: room ? 'room@conference.example.test' : 'ben@example.test' });
    const nothing = () => {};
    this.session = {
      me, place: 0, store: new Map(), settings: {}, changed: nothing, watching: () => true, name: (jid) => jid,
      people: { roster: new Map(), lookup: { request: nothing } },
      uploads: { all: new Set(), refused: new Set() },
      on: { composed: nothing, rejected: (text) => this.rejected.push(text) },
      rooms: {
        inCluster: () => false,
        invitations: new Map(), listedInvitations: nothing, at: nothing, has: () => false, joined: () => true, readable: () => true, nick: () => 'me',
        replays: () => listed, isMe: (_, m) => m.from.endsWith('/me'), mentions: (_, text) => text.includes('@me'),
      },
      stream: { online: true, send: (text, attempt) => this.session.stream.online && this.up.push(() => this.#receive(text, attempt)) > 0 },
      archive: { page: (query) => this.#request(() => this.#page(query)), newest: () => this.#request(() => this.archive.at(-1)?.sid) },
      inbox: { list: () => this.#request(() => (listed ? this.#list() : [])) },
      loadMarkers: async () => {
        const sid = await this.#request(() => this.marker, true);
        if (sid && sid !== this.talks.markers.stored.get(this.jid)) this.talks.marked(this.jid, sid);
        return sid ? [{ jid: this.jid, sid }] : [];
      },
      publish: (_, __, marker) => this.#request(() => this.mark(/ id='(.*?)'/.exec(marker)[1])),
    };
    this.talks = Object.assign(new Conversations(this.session), { ready: true });
    this.talk = Object.assign(this.talks.get(this.jid, room), { tracked: true });
  }

  /** @type {(author: string, id: string, inner: string, type?: string) => Element} */
  stanza(author, id, inner, type = this.room ? 'groupchat' : 'chat') {
    const [from, to] = this.room ? [this.jid + (author && `/${author}`), me] : author === 'me' ? [me, this.jid] : [this.jid, me];
    return parse(`<message xmlns='${ns.client}' type='${type}' id='${id}' from='${from}' to='${to}'>${inner}</message>`);
  }

  /** @type {(what: {author: string, kind?: string, id?: string, text?: string, target?: Row}, echo?: boolean) => Row} */
  post({ author, kind = 'message', id = `id${this.archive.length}`, text, target }, echo = true) {
    const n = this.archive.length, sid = `s${n * 7919 % 10007}`, reference = this.room ? target?.sid : target?.id;
    const inner = {
      message: `<body>${text}</body>${this.composed.has(id) ? `<markable xmlns='${ns.markers}'/>` : ''}`,
      correction: `<body>${text}</body><replace xmlns='${ns.correct}' id='${target?.id}'/>`,
      retraction: `<body>fallback</body><retract xmlns='${ns.retract}' id='${reference}'/>`,
      moderation: `<retract xmlns='${ns.retract}' id='${reference}'><moderated xmlns='${ns.moderate}'/></retract>`,
      reaction: `<reactions xmlns='${ns.reactions}' id='${reference}'><reaction>${text}</reaction></reactions>`,
    }[kind];
    const el = this.stanza(author, id, `${inner}<stanza-id xmlns='${ns.sid}' by='${this.room ? this.jid : me}' id='${sid}'/>`);
    const row = { author, kind, id, text, target, sid, el, time: this.epoch + Math.floor(n / 3) }; // a batch shares its timestamp
    this.archive.push(row);
    if (echo) this.deliver(row);
    return row;
  }

  /** @param {Row} row */
  deliver(row) {
    this.#undelivered.add(row);
    if (!this.session.stream.online) return;
    this.down.push(() => {
      this.#undelivered.delete(row);
      this.talks.take(row.el);
    });
  }

  /** @param {string} sid */
  mark(sid) {
    this.marker = sid;
    if (this.session.stream.online) this.down.push(() => this.talks.marked(this.jid, sid));
  }

  /** @type {(what: {kind?: string, text?: string, target?: Row}) => object} Sends from the page. */
  say({ kind = 'message', text, target }) {
    const id = this.room ? target?.sid : target?.id;
    const what = { message: { text }, correction: { text, replaces: target?.id }, retraction: { retracts: id }, reaction: { reacts: { id, with: [text] } } };
    const m = this.talks.say(this.talk, what[kind]);
    this.composed.set(m.id, { kind, text, target });
    return m;
  }

  disconnect() {
    this.session.stream.online = false;
    this.up.length = this.down.length = this.results.length = 0;
    this.talks.interrupt();
    for (const reject of this.requests) reject(new Error('offline'));
    this.requests.clear();
  }

  /** Resumes after a crash, which has lost the read markers, the carbon copies and the messages of a remote room. */
  resume() {
    this.session.stream.online = true;
    const repeated = [...this.#undelivered].filter((row) => (this.room ? this.session.rooms.replays() : row.author !== 'me'));
    this.#undelivered.clear();
    for (const row of repeated) this.deliver(row);
    this.talks.outbox.restart();
    this.talks.resume(true);
    this.talks.outbox.flush();
  }

  connect() {
    this.#undelivered.clear();
    this.session.stream.online = true;
    if (this.marker) this.talks.marked(this.jid, this.marker);
    this.talks.outbox.restart();
    this.talks.resume();
    this.talks.outbox.flush();
  }

  /** @param {() => void} passTime runs the timers */
  async settle(passTime) {
    for (let idle = 0, rounds = 0; idle < 3; rounds++) {
      if (rounds > 5000) throw new Error('the page never stops sending');
      await new Promise(setImmediate);
      const next = this.up.shift() ?? this.results.shift() ?? this.down.shift();
      idle = next ? 0 : idle + 1;
      (next ?? passTime)();
    }
  }

  /** @returns {{row: Row, text: string, gone: boolean, reactions: Map<string, string>}[]} the archive, replayed in order */
  replay() {
    const messages = new Map();
    for (const row of this.archive) {
      const { kind, author, text, target } = row, m = messages.get(target?.target ?? target);
      if (kind === 'message') messages.set(row, { row, text, gone: false, reactions: new Map() });
      else if (m.gone) continue;
      else if (kind === 'reaction') m.reactions.set(author, text);
      else if (kind === 'correction') m.text = text;
      else if (author === target.author || !author) Object.assign(m, { text: '', gone: true, reactions: new Map() });
    }
    return [...messages.values()];
  }

  /** @returns {{unread: number, mentioned: boolean}} */
  counts() {
    const unread = this.#unread();
    return { unread: unread.length, mentioned: this.room && unread.some((m) => m.text.includes('@me')) };
  }

  #unread() {
    const read = this.#readIndex();
    return this.replay().filter((m) => !m.gone && m.row.author !== 'me' && this.archive.indexOf(m.row) > read);
  }

  #readIndex() {
    const reply = this.replay().findLast((m) => m.row.author === 'me' && !this.composed.has(m.row.id)); // from a client without read markers
    return Math.max(this.archive.findIndex((r) => r.sid === this.marker), this.archive.indexOf(reply?.row));
  }

  #list() {
    this.lists++;
    const last = this.archive.findLast((r) => r.kind === 'message');
    const read = this.archive.slice(0, this.#readIndex() + 1).findLast((r) => r.kind === 'message')?.sid;
    const mentions = this.#unread().filter((m) => this.room && m.text.includes('@me')).length;
    return last ? [{ jid: this.jid, room: this.room, counts: { ...this.counts(), id: this.archive.at(-1).sid, read, mentions }, last, invitations: [] }] : [];
  }

  /** @param {{room?: string, before?: string, after?: string, ids?: string[]}} query */
  #page({ room, before, after, ids }) {
    if (this.room && !room) return { results: [], first: '', last: '', complete: true };
    if (ids) return { results: this.archive.filter((r) => ids.includes(r.sid)), complete: true };
    const at = this.archive.findIndex((r) => r.sid === (before || after));
    if (at < 0 && (before || after)) refuse('item-not-found');
    const rest = before === undefined ? this.archive.slice(at + 1) : this.archive.slice(0, before ? at : undefined);
    const results = before === undefined ? rest.slice(0, this.pageSize) : rest.slice(-this.pageSize);
    return { results, first: results[0]?.sid ?? '', last: results.at(-1)?.sid ?? '', complete: results.length === rest.length };
  }

  /** @type {(text: string, attempt: string) => void} */
  #receive(text, attempt) {
    const id = / id='(.*?)'/.exec(text)[1], repeat = this.archive.some((r) => r.id === id), error = !repeat && this.bounce();
    if (!repeat && !error) this.post({ ...this.composed.get(id), id, author: 'me' }, this.room);
    this.down.push(() => {
      this.talks.acked(attempt);
      if (error) this.talks.take(this.stanza('', id, `<error type='${error}'/>`, 'error'));
    });
  }

  /** @type {(answer: () => unknown, ordered?: boolean) => Promise<unknown>} ordered: no event overtakes the result */
  #request(answer, ordered = false) {
    return new Promise((resolve, reject) => {
      if (!this.session.stream.online) throw new Error('offline');
      this.requests.add(reject);
      this.up.push(() => {
        try {
          const result = answer();
          const send = () => this.down.push(() => resolve(result));
          if (ordered) send(); else this.results.push(send);
        } catch (error) { reject(error); }
      });
    });
  }
}

/** @param {string} condition */
function refuse(condition) { throw Object.assign(new Error(condition), { condition }); }
