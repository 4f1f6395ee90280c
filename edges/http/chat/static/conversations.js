// All conversations of a session: routes stanzas to their timelines, sends messages, and decides what to load.

import { Conversation, countable } from './conversation.js';
import { ConversationSync, unsupported } from './conversation-sync.js';
import { archiveID, bare, read, stamp, write } from './message.js';
import { Outbox } from './outbox.js';
import { ReadMarkers } from './read-markers.js';
import { RenamedChats } from './renamed-chats.js';
import { tr } from './texts.js';
import { hasContent } from './timeline.js';
import { Unfinished } from './unfinished.ts';
import { child, ns, parse, textOf, xml } from './xml.js';

/** @import { Refused, Stored } from './outbox.js' */
/** @import { Cursor } from './ranges.js' */
/** @import { Message } from './timeline.js' */

export const pendingDelay = 1500; // ms after which an unacknowledged stanza is shown as pending
const typingTimeout = 30_000;
const retryDelay = 3000; // ms for each consecutive failure of an archive query
const maxCounted = 5000; // messages that are loaded to count a conversation that the server does not list
const longReplay = 250; // messages of a room after an interruption; the server repeats at most 1,000

export class Conversations {
  /** @type {Map<string, Conversation>} */
  all = new Map();
  /** Whether the session is set up, so that messages can be sent. */
  ready = false;
  /** @type {WeakSet<Conversation>} those that wait for retryDelay */
  #paused = new WeakSet();
  /** @type {WeakSet<Conversation>} those that must catch up although they are not open */
  #needed = new WeakSet();
  /** @type {WeakMap<Conversation, number>} how many messages each room has sent since the last interruption */
  #replayed = new WeakMap();
  #listing = Promise.resolve();
  /** @type {Message[]} received before the account's settings */
  #unreceipted = [];

  /** @param {any} session */
  constructor(session) {
    this.session = session;
    this.markers = new ReadMarkers(session);
    /** @type {ConversationSync} */
    this.sync = new ConversationSync(this);
    /** @type {RenamedChats} */
    this.renames = new RenamedChats(this);
    this.unfinished = new Unfinished(this);
    this.outbox = new Outbox(session, (item) => this.#sendable(item));
  }

  /**
   * A room's messages wait for the join. A retraction does not wait for a room that has removed the user: the user must see its
   * refusal, and behind an ethical wall it still ends the download of a file.
   * @param {Stored} item
   */
  #sendable({ to, text }) {
    const { rooms } = this.session;
    if (!this.ready) return false;
    if (!isGroupchat(text) || rooms.joined(to)) return true;

    return !!rooms.at(to)?.problem && text.includes(`<retract xmlns='${ns.retract}'`);
  }

  get waiting() { return this.outbox.items; }

  /** The number of messages that a logout would discard. */
  get unsent() { return this.waiting.length + this.outbox.refused.length + this.session.uploads.all.size + this.session.uploads.refused.size; }

  /** The number of drafts in all tabs of this login. */
  get drafts() { return this.session.store.keys().filter((/** @type {string} */ key) => key.startsWith('draft.')).length; }

  /**
   * Whether a conversation has a message or a file that was not sent.
   * @param {string} jid
   */
  refused(jid) {
    return [...this.outbox.refused, ...this.unfinished.lost].some(({ to }) => to === jid) || [...this.session.uploads.refused].some((m) => m.talk.jid === jid);
  }

  /**
   * Whether something that the user has done has waited for long enough to say so.
   * @param {number} since
   */
  overdue(since) { return !this.session.stream.online || Date.now() - since >= pendingDelay; }

  /**
   * Whether a conversation has a message, an update or a file that is overdue.
   * @param {string} jid
   */
  pending(jid) {
    return this.waiting.some(({ to, since }) => to === jid && this.overdue(since)) || [...this.session.uploads.all].some((m) => m.talk.jid === jid);
  }

  /**
   * @param {string} jid
   * @returns {Conversation}
   */
  get(jid, room = false) {
    const known = this.all.get(jid);
    if (known) return known;
    /** @type {Conversation} */
    const talk = new Conversation(jid, room, (query) => this.#query(talk, query), () => this.#loaded(talk));
    talk.draft = this.session.store.get(`draft.${this.session.place}.${jid}`) ?? '';
    talk.seen = this.markers.stored.get(jid) ?? '';
    talk.summary = this.sync.summary(jid, room);
    this.all.set(jid, talk);
    for (const item of this.outbox.refused) if (item.to === jid) this.#showRefused(talk, item); // of a room that is joined again
    if (!room) this.session.people.lookup.request(jid);
    return talk;
  }

  /** Returns the conversations to list, latest first. */
  recent() {
    const listed = [...this.all.values()].filter((t) => t.room || t.since || t.unread || t.messages.length || t.summary?.preview || this.pending(t.jid) || this.refused(t.jid));
    return listed.map((talk) => ({ talk, time: talk.time })).sort((a, b) => b.time - a.time).map(({ talk }) => talk);
  }

  // ---- receiving

  /**
   * Returns a stanza as a message, and the JID of its conversation.
   * @param {Element} el
   * @param {{sid: string, time?: number}} [archived]
   * @returns {{jid: string, m: Message} | undefined}
   */
  parse(el, archived) {
    const { me, rooms } = this.session;
    const m = /** @type {Message} */ (/** @type {unknown} */ (read(el)));
    const group = m.type === 'groupchat';
    m.mine = group ? rooms.isMe(bare(m.from), m) : bare(m.from ?? me) === me;
    const other = (m.mine && !group ? m.to : m.from) ?? '';
    const inRoom = !group && (this.all.get(bare(other))?.room || rooms.has(bare(other)) || child(el, 'x', ns.mucUser));
    const jid = inRoom ? other : bare(other); // a private message in a room belongs to the occupant
    if (!jid) return undefined;
    Object.assign(m, { el, live: !archived, sid: archived?.sid ?? archiveID(el, group ? jid : me), time: archived?.time ?? stamp(el) ?? Date.now() });
    m.mentions = group && !m.mine && !!m.text && !m.notice && rooms.mentions(jid, m.text, m);
    return { jid, m };
  }

  /**
   * Takes a live message.
   * @param {Element} el
   */
  take(el, { carbon = false } = {}) {
    const { session } = this;
    const { jid, m } = this.parse(el) ?? {};
    if (!jid || !m || (m.type === 'headline' && !m.text)) return;
    if (m.type === 'error') { this.#bounced(el, m.id, jid); return; }
    const group = m.type === 'groupchat';
    if (m.sid && !group) this.sync.missed.received(m.sid);
    if (group && m.subject !== undefined && m.text === undefined) session.rooms.subject(jid, m);
    const talk = group && !hasContent(m) ? this.all.get(jid) : this.get(jid, group);
    if (!talk || (group && !talk.room)) return; // a contact cannot pose as a room
    if (group && !m.bot) session.rooms.at(jid)?.list?.noteAuthor(el);
    if (m.chatState && !m.mine) this.#typing(talk, m);
    const changes = m.replaces || m.retracts;
    if (!(m.sid || hasContent(m) || changes || m.reacts || m.received || m.displayed || m.call)) return;
    if (talk.room && !group) m.sid = undefined; // it is in the user's archive, not the room's
    const following = talk === session.open && !session.up && !talk.unread && talk.history.current && session.watching();
    const isNew = talk.timeline.add(m) && hasContent(m) && (!changes || talk.find(m.key) === m); // a correction without an original is a message
    if (isNew) talk.arrived(m);
    if (group && !talk.history.current) this.#countReplayed(talk);
    if (m.mine && m.displayed) talk.displayed = m.displayed;
    this.#reflected(talk, m);
    if (following && isNew && !m.mine && countable(m)) this.markers.follow(talk, m);
    this.count(talk);
    if (changes) this.#load(talk, true); // it may concern the preview
    this.#callUpdated(talk, m);
    if (changes || (m.mine && (m.displayed || m.call))) this.sync.outdated(talk);
    if (!isNew || m.mine) return;
    talk.typing.delete(talk.author(m));
    if (m.wantsReceipt && !m.notice && !group && !carbon && m.id) {
      this.#unreceipted.push(m);
      this.sendReceipts();
    }
  }

  /** Sends the delivery receipts that are due, once it is known whether the user allows them. */
  sendReceipts() {
    const { settings: { receipts }, stream } = this.session;
    if (receipts === undefined) return;

    for (const { from, id } of this.#unreceipted.splice(0)) {
      if (receipts) stream.send(xml`<message type='chat' to='${from}'><received xmlns='${ns.receipts}' id='${id}'/><store xmlns='${ns.hints}'/></message>`);
    }
  }

  /**
   * Reads a finished call from the archive, whose times give the same duration on every device.
   * @param {Conversation} talk
   * @param {Message} m
   */
  #callUpdated(talk, m) {
    if (m.call?.action !== 'finish') return;
    talk.history.interrupt();
    this.#load(talk, true);
  }

  /**
   * @param {Conversation} talk
   * @param {Message} m
   */
  #typing(talk, m) {
    const who = talk.author(m);
    if (m.chatState !== 'composing') { talk.typing.delete(who); return; }
    const state = { name: talk.room ? this.session.people.occupantName(m.from, m) : this.session.people.name(talk.jid), until: Date.now() + typingTimeout };
    talk.typing.set(who, state);
    setTimeout(() => { if (talk.typing.get(who) === state && talk.typing.delete(who)) this.session.changed(); }, typingTimeout);
  }

  // ---- loading

  /** Records that the connection is lost. Even a resumed session may have missed carbon copies. */
  interrupt() {
    this.#paused = new WeakSet();
    this.#replayed = new WeakMap();
    this.sync.interrupt();
    for (const talk of this.all.values()) {
      if (talk.history.loading || talk.outgrewSummary()) this.#needed.add(talk);
      talk.history.interrupt();
    }
  }

  /**
   * Makes a room catch up if its replay may be cut short.
   * @param {Conversation} talk
   */
  #countReplayed(talk) {
    const count = (this.#replayed.get(talk) ?? 0) + 1;
    this.#replayed.set(talk, count);
    if (count === longReplay) this.#needed.add(talk);
  }

  /** Catches up after a login or, with sameSession, a resumption. A connection that was only slow has lost nothing. */
  async resume(sameSession = false, sameConnection = false) {
    this.markers.resend();
    if (!sameConnection || this.renames.failed) this.renames.check();

    if (sameConnection) this.#paused = new WeakSet();
    for (const talk of this.all.values()) {
      if (sameConnection && talk.history.error) talk.history.interrupt(); // repeats the query
      this.#load(talk);
    }

    if (sameConnection) this.sync.reschedule();
    else this.#listing = sameSession ? this.sync.resumed() : this.sync.refresh();
    await this.#listing;
  }

  /**
   * Catches up with a room that was just joined.
   * @param {Conversation} talk
   * @param {boolean} bookmarked whether the user had joined it before
   */
  async joined(talk, bookmarked) {
    talk.tracked ||= talk.mentioned; // joining does not read a mention
    talk.summary = this.sync.summary(talk.jid, true);
    talk.history.interrupt();
    if (!bookmarked || !(await this.#listedAsRead(talk))) await talk.history.catchUp();
    if (talk.history.current && !talk.seen && !talk.tracked && !(bookmarked && (talk.summary || !this.sync.loaded))) {
      talk.tracked = true; // the history so far is read, on every device
      talk.seen = talk.messages.findLast((m) => m.sid && !m.live)?.sid ?? '';
      if (talk.seen) this.markers.publish(talk);
      this.markers.flush();
    }
    this.count(talk);
  }

  /**
   * Whether a joined room can do without its history until it is opened: the list shows nothing unread, and no message
   * came between the list and the join.
   * @param {Conversation} talk
   */
  async #listedAsRead(talk) {
    const { archive, open, rooms } = this.session;
    if (talk === open || this.waiting.some(({ to }) => to === talk.jid)) return false; // the archive may have them already
    await this.#listing;

    const { id, unread, more, preview } = talk.summary ?? {};
    if (!id || unread || more || talk.messages.length) return false;
    if (preview) preview.mine = rooms.isMe(talk.jid, preview); // the join has revealed the own occupant ID
    return id === await archive.newest(talk.jid).catch(() => undefined);
  }

  /**
   * Loads one message, such as a pinned one.
   * @param {Conversation} talk
   * @param {string} sid
   */
  fetch(talk, sid) { return talk.history.locate(sid, 2); }

  /**
   * Starts the query that a conversation needs. A chat that the server counts is not loaded until it is opened.
   * @param {Conversation} talk
   */
  #load(talk, needed = false) {
    const { history, timeline: { newest } } = talk;
    const { stream, rooms, open } = this.session;
    if (needed) this.#needed.add(talk);
    if (history.current) this.#needed.delete(talk);
    if (!stream.online || history.loading || this.#paused.has(talk) || (talk.room && !rooms.readable(talk.jid))) return;
    const counting = this.sync.loaded && !talk.summary;
    if (!history.current) {
      const missedCall = talk.unread && talk.summary?.preview?.call; // the preview lacks its outcome
      const replayed = talk.room && !talk.more && rooms.replays(talk.jid);
      if (this.#needed.has(talk) || (counting && !replayed) || missedCall || talk === open) history.catchUp();
    } else if (counting && talk.more && newest.older && newest.messages.length < maxCounted) history.fill(newest.older);
  }

  /** @param {Conversation} talk */
  #loaded(talk) {
    this.renames.drafted(talk);
    if ((talk.history.error || talk.history.unstable) && !this.#paused.has(talk)) {
      this.#paused.add(talk);
      setTimeout(() => {
        this.#paused.delete(talk);
        this.#load(talk, true);
      }, retryDelay * Math.min(talk.history.failures || 1, 20));
    }
    this.count(talk);
    if (talk.history.skipped && talk.summary && !talk.exact) this.sync.schedule(); // the gap may hold messages that are newer than the list
    const previewed = !talk.room && talk.history.current && talk.summary?.preview?.sid;
    if (previewed && talk.timeline.position(previewed) === undefined) this.sync.suspectRename();
    this.session.changed();
  }

  /**
   * @param {Conversation} talk
   * @param {Cursor & {max: number}} query
   */
  async #query(talk, query) {
    const page = await this.session.archive.page({ [talk.room ? 'room' : 'person']: talk.jid, ...query }).catch((/** @type {unknown} */ error) => {
      if (!unsupported(error) || query.before || query.after) throw error;
      return { results: [], first: '', last: '', complete: true }; // there is no archive that the user may read
    });
    /** @type {Message[]} */
    const messages = [];
    for (const result of page.results) {
      const { jid, m } = this.parse(result.el, result) ?? {};
      if (!m || jid !== talk.jid || m.type === 'error' || (m.type === 'groupchat') !== talk.room) continue;
      messages.push(m);
      this.#reflected(talk, m);
    }
    return { ...page, messages };
  }

  // ---- unread messages

  /**
   * Takes a read marker from the server.
   * @param {string} jid
   * @param {string} sid
   */
  marked(jid, sid) {
    const talk = this.all.get(jid);
    this.markers.receive(jid, sid, talk);
    if (talk) this.count(talk);
    this.sync.outdated(talk?.discounted ? undefined : talk);
  }

  /** @param {Conversation} talk */
  count(talk) {
    talk.count();
    this.#load(talk);
  }

  /**
   * Advances the read marker over messages that were on the screen.
   * @param {Conversation} talk
   * @param {Message} [upTo] by default the newest message
   */
  look(talk, upTo) {
    const { unread } = talk;
    if (!unread || !(talk.history.current || this.#excluded(talk))) return;

    const moved = talk.markRead(upTo);
    if (moved) this.markers.publish(talk);
    if (moved || talk.unread !== unread) this.session.changed();
  }

  /**
   * Marks a conversation as read up to a message, whether or not the earlier ones were on the screen.
   * @param {Conversation} talk
   * @param {Message} m
   */
  readThrough(talk, m) {
    if (!m.sid || !talk.unreadMessages.includes(m)) return;

    talk.seen = m.sid;
    this.count(talk);
    this.markers.publish(talk);
    this.session.changed();
  }

  /**
   * Marks a whole conversation as read, at the user's request.
   * @param {Conversation} talk
   */
  async markRead(talk) {
    const { history } = talk;
    if (!history.current && !this.#excluded(talk)) {
      await history.catchUp();
      if (history.error) throw history.error;
    }

    talk.markRead();
    if (talk.unread) talk.seen = (history.current ? talk.timeline.ranges.last : talk.summary?.id) || talk.seen; // none of them is loaded
    this.count(talk);
    if (talk.seen) this.markers.publish(talk);
    this.session.changed();
  }

  /**
   * Whether the user is excluded from a room, which then cannot catch up.
   * @param {Conversation} talk
   */
  #excluded({ jid }) { return !!this.session.rooms.at(jid)?.problem && !this.session.rooms.readable(jid); }

  // ---- sending

  /**
   * Sends a message or an update, as soon as that is possible.
   * @param {Conversation} talk
   * @param {object} what see write() in message.js
   */
  say(talk, what) {
    const id = crypto.randomUUID();
    return this.send(talk, id, String(write(id, talk.jid, talk.room, what)));
  }

  /**
   * Removes a text that has not left this browser, with its updates, so that no recipient sees it.
   * @param {Conversation} talk
   * @param {Message} m
   * @returns {boolean} false if it needs a retraction
   */
  withdraw(talk, m) {
    if (m.file || !this.outbox.isUntried(m.id)) return false;

    for (const update of this.waiting.flatMap(({ id }) => talk.timeline.own(id) ?? [])) {
      if (update.replaces === m.id || update.reacts?.id === m.id) this.drop(talk, update);
    }
    this.drop(talk, m);
    return true;
  }

  /**
   * Sends a failed message again, with a new ID.
   * @param {Conversation} talk
   * @param {Message} m
   * @param {object} [current] the content of a text message, in case its stanza is outdated
   */
  retry(talk, m, current) {
    const id = crypto.randomUUID();
    this.drop(talk, m);
    return m.sent && !m.edited ? this.send(talk, id, m.sent.replaceAll(m.id, id)) : this.say(talk, m.file ? { file: m.file, forwarded: m.forwarded } : current ?? { text: m.text });
  }

  /**
   * @param {Conversation} talk
   * @param {string} id
   * @param {string} stanza
   */
  send(talk, id, stanza) {
    const m = this.#own(talk, stanza);
    this.show(talk, m);
    if (new Blob([stanza]).size > this.session.stream.limit) this.#fail(talk, m, tr`the message is too long. Send it in parts.`);
    else this.outbox.add({ id, to: talk.jid, text: stanza });
    this.outbox.flush();
    setTimeout(() => { if (m.state === 'waiting') this.session.changed(); }, pendingDelay + 50);
    return m;
  }

  /**
   * @param {Conversation} talk
   * @param {string} stanza
   * @returns {Message}
   */
  #own(talk, stanza) {
    const el = parse(stanza.replace('<message ', `<message xmlns='${ns.client}' `));
    const from = talk.room ? `${talk.jid}/${this.session.rooms.nick(talk.jid)}` : this.session.me;
    return { ...read(el), key: '', el, from, mine: true, live: true, time: Date.now(), state: 'waiting', sent: stanza };
  }

  /**
   * Queues the stanzas that a closed page left unsent, and displays its refused messages.
   * @param {Stored[]} items
   * @param {Refused[]} refused
   */
  restore(items, refused = []) {
    for (const item of refused) {
      const talk = this.get(item.to, isGroupchat(item.text));
      this.outbox.refuse(item);
      this.#showRefused(talk, item);
    }
    for (const item of items.filter(({ id }) => !this.outbox.isRefused(id))) { // a page can close between storing the two lists
      const talk = this.get(item.to, isGroupchat(item.text));
      talk.timeline.add(this.#own(talk, item.text));
      this.outbox.add(item).repeat = true;
    }
    this.outbox.flush();
  }

  /**
   * @param {Conversation} talk
   * @param {Refused} item
   */
  #showRefused(talk, { id, text, problem, time }) {
    talk.timeline.add({ ...this.#own(talk, text), state: 'failed', time });
    const m = talk.timeline.own(id); // the user's archive may have supplied it already
    if (m) talk.timeline.setState(Object.assign(m, { problem, sent: text }), 'failed');
    this.#needed.add(talk); // only the archive knows which messages follow it
  }

  /** @param {string} attempt */
  acked(attempt) {
    const item = this.outbox.acknowledge(attempt);
    const talk = item && this.all.get(item.to);
    if (!talk) return;
    const misplaced = item.repeat || (!talk.room && talk.unread > 0); // only the archive knows which messages precede it
    const reload = misplaced || (!talk.room && !talk.messages.some((m) => m.sid)); // RenamedChats.check needs an archive ID
    if (reload) talk.history.interrupt();
    this.#sent(talk, item.id);
    this.#load(talk, reload);
    this.session.changed();
  }

  /**
   * A message that a room has reflected or archived must not be sent again: other servers do not recognize repeats.
   * @param {Conversation} talk
   * @param {Message} m
   */
  #reflected(talk, m) {
    const id = m.origin || m.id;
    if (!talk.room || !m.mine || !(this.outbox.isRefused(id) || this.waiting.some((item) => item.id === id))) return;
    this.outbox.remove(id);
    this.#sent(talk, id);
  }

  /**
   * @param {Conversation} talk
   * @param {string} id
   */
  #sent(talk, id) {
    const m = talk.timeline.own(id);
    if (!m) return;
    if (m.state === 'waiting') talk.timeline.setState(m, 'sent');
    if (hasContent(m)) talk.arrived(m);
    this.#callUpdated(talk, m);
    this.count(talk);
  }

  /**
   * @param {Element} el
   * @param {string} id
   * @param {string} jid
   */
  #bounced(el, id, jid) {
    const talk = this.all.get(jid);
    const m = talk?.timeline.own(id);
    if (!talk || !m || (talk.room && m.sid)) return;
    const error = child(el, 'error');
    if (error?.getAttribute('type') === 'wait' && m.sent && m.state !== 'failed') {
      talk.timeline.setState(m, 'waiting');
      this.outbox.defer({ id, to: jid, text: m.sent }, m.time, textOf(error, 'text', ns.stanzas));
    } else this.#fail(talk, m, textOf(error, 'text', ns.stanzas) || tr`the message could not be delivered to ${this.session.name(jid)}.`);
    this.count(talk);
  }

  /**
   * A failed message stays visible and stored. A failed update is undone, so that the page shows what the others see,
   * and a correction's text returns to the draft.
   * @param {Conversation} talk
   * @param {Message} m
   * @param {string} problem
   */
  #fail(talk, m, problem) {
    const displayed = talk.find(m.key) === m;
    if (displayed && m.sent && !m.call && !m.gone) this.outbox.refuse({ id: m.id, to: talk.jid, text: m.sent, problem, time: m.time });
    else this.outbox.remove(m.id);
    m.problem = problem;
    if (displayed) talk.timeline.setState(m, 'failed');
    else if (m.sent) {
      talk.timeline.remove(m);
      if (m.replaces && m.text) this.restoreDraft(talk.jid, m.text);
      if (!m.call) this.session.on.rejected(tr`Not sent: ${problem}`);
    }
  }

  /**
   * Displays an own message that is not sent yet.
   * @param {Conversation} talk
   * @param {Message} m
   */
  show(talk, m) {
    talk.timeline.add(m);
    if (hasContent(m) && !m.replaces) this.session.on.composed(talk);
    this.session.changed();
  }

  /**
   * @param {Conversation} talk
   * @param {Message} m
   */
  drop(talk, m) {
    talk.timeline.remove(m);
    this.outbox.remove(m.id);
    this.session.changed();
  }

  /**
   * @param {Conversation} talk
   * @param {string} text
   */
  draft(talk, text) {
    talk.draft = text;
    this.renames.drafted(talk);
    this.session.store.set(`draft.${this.session.place}.${talk.jid}`, text || undefined);
  }

  /**
   * Appends a text that was not sent to a conversation's draft.
   * @param {string} jid
   * @param {string} text
   */
  restoreDraft(jid, text) {
    const { store, place } = this.session, key = `draft.${place}.${jid}`, talk = this.all.get(jid);
    const draft = [talk ? talk.draft : store.get(key), text].filter(Boolean).join('\n');
    if (talk) this.draft(talk, draft);
    else store.set(key, draft);
    this.session.changed();
  }

  /**
   * Loads the outcome of an incoming call that is a conversation's preview, which the list lacks.
   * @param {Conversation} talk
   */
  loadCallOutcome(talk) { if (!talk.history.current) this.#load(talk, true); }

  /**
   * Sends a chat state (XEP-0085).
   * @param {Conversation} talk
   * @param {boolean} composing
   */
  writing(talk, composing) {
    if (talk.wrote === composing || talk.jid === this.session.me || !this.session.settings.typing) return;
    talk.wrote = composing;
    const state = composing ? xml`<composing xmlns='${ns.states}'/>` : xml`<active xmlns='${ns.states}'/>`;
    this.session.stream.send(xml`<message type='${talk.room ? 'groupchat' : 'chat'}' to='${talk.jid}'>${state}<no-store xmlns='${ns.hints}'/></message>`);
  }
}

/** @type {(stanza: string) => boolean} */
const isGroupchat = (stanza) => stanza.startsWith("<message type='groupchat'");
