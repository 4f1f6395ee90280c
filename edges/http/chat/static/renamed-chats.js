// Follows a chat partner's rename. The server moves the archived messages to the new JID without notifying clients,
// but they keep their archive IDs, so the page asks which JID its loaded messages have now.

import { unsupported } from './conversation-sync.js';
import { unsent } from './timeline.js';

/** @import { Conversation } from './conversation.js' */
/** @import { Conversations } from './conversations.js' */
/** @import { Message } from './timeline.js' */

const delays = [1000, 15_000]; // ms before each check; the server may still be moving the archive at the first
const maxIDs = 50; // per query

export class RenamedChats {
  /** @type {Map<number, Map<Conversation, string>>} for each scheduled check, the archive IDs of new senders' first messages */
  #scheduled = new Map();
  /** @type {WeakMap<Conversation, string>} the account tag of each chat's latest live message */
  #senders = new WeakMap();
  /** @type {Set<string | undefined>} archive IDs that have expired */
  #missing = new Set();
  /** @type {WeakMap<Conversation, Message | undefined>} the newest message when a draft began, which identifies its recipient */
  #answered = new WeakMap();

  /** @param {Conversations} talks */
  constructor(talks) {
    this.talks = talks;
    this.session = talks.session;
  }

  /**
   * Takes a live message, correction or retraction. The first from an account may continue a chat under another JID.
   * @param {Conversation} talk
   * @param {Message} m
   */
  received(talk, m) {
    const tag = m.occupant ?? '';
    if (!isChat(talk) || m.mine || !m.sid || this.#senders.get(talk) === tag) return;
    this.#senders.set(talk, tag);
    this.schedule(tag || !talk.summary?.id ? [[talk, m.sid]] : []);
  }

  /**
   * Call this when a chat's draft has changed or its history has loaded.
   * @param {Conversation} talk
   */
  drafted(talk) {
    if (!talk.draft) this.#answered.delete(talk);
    else if (this.#answered.get(talk)) return;
    else this.#answered.set(talk, talk.messages.findLast((m) => this.#locatable(m)));
    this.session.store.set(this.#storePrefix + talk.jid, talk.draft ? this.reference(talk) : undefined);
  }

  /** Reads which accounts the stored drafts were written for. */
  restore() {
    const { store } = this.session;
    for (const key of [...store.keys()].filter((k) => k.startsWith(this.#storePrefix) && store.get(k))) {
      this.#answered.set(this.talks.get(key.slice(this.#storePrefix.length)), /** @type {Message} */ ({ sid: store.get(key) }));
    }
  }

  get #storePrefix() { return `draft-after.${this.session.place}.`; }

  /**
   * Returns the archive ID of a message with the account that the user is writing to.
   * @param {Conversation} talk
   */
  reference(talk) { return isChat(talk) ? this.#ends(talk).findLast((m) => m.sid)?.sid : undefined; }

  /** @param {Iterable<[Conversation, string]>} started chats that may have a history which the conversation list lacks */
  schedule(started = [], after = delays) {
    for (const delay of after) {
      if (!this.#scheduled.has(delay)) setTimeout(() => this.#run(delay), delay);
      this.#scheduled.set(delay, new Map([...started, ...this.#scheduled.get(delay) ?? []]));
    }
  }

  /** @param {number} delay */
  async #run(delay) {
    const started = this.#scheduled.get(delay) ?? new Map();
    this.#scheduled.delete(delay);
    try {
      await this.#check(started);
    } catch (error) {
      if (error instanceof TypeError) reportError(error);
      else if (this.session.stream.online && !unsupported(error)) this.schedule(started, delays.slice(-1));
    }
  }

  /** @param {Map<Conversation, string>} started */
  async #check(started) {
    /** @type {Map<string | undefined, string>} the present JID by archive ID, and for the user's own messages also by ID */
    const found = new Map();
    for (const [talk, before] of started) await this.#read({ person: talk.jid, before, max: 5 }, found);
    if (found.size) this.talks.sync.schedule();
    const chats = [...this.talks.all.values()].filter(isChat).map((talk) => ({ talk, timeline: talk.timeline, ends: this.#ends(talk) }));
    const ids = [...new Set(chats.flatMap(({ ends }) => ends.flatMap((m) => m.sid ?? [])))];
    while (ids.length) await this.#locate(ids.splice(0, maxIDs), found);
    const moved = () => chats.filter((chat) => chat.timeline === chat.talk.timeline).flatMap(({ talk, ends }) => {
      const jids = ends.flatMap((m) => found.get(m.sid ?? m.id) ?? []);
      return [...new Set(jids)].filter((jid) => jid !== talk.jid).map((jid) => ({ from: talk, to: this.talks.get(jid), follow: jid === jids.at(-1) }));
    });
    // The page has no archive IDs for the messages that it has sent.
    for (const talk of new Set(moved().flatMap(({ from, to }) => [from, to]))) await this.#read({ person: talk.jid, before: '', max: maxIDs }, found);
    if (moved().length) this.#apply(moved(), found);
  }

  /** @param {Message} m */
  #locatable(m) { return m.sid ? !this.#missing.has(m.sid) : !!m.mine && !unsent(m); }

  /**
   * Returns a chat's oldest and newest messages, or for a draft those of its time. Later ones may be the next holder's.
   * @param {Conversation} talk
   */
  #ends(talk) {
    const answered = this.#answered.get(talk), end = answered && talk.messages.indexOf(answered) + 1;
    if (!end && answered?.sid && this.#locatable(answered)) return [answered]; // the draft is older than the page
    const all = talk.messages.slice(0, end || undefined).filter((m) => this.#locatable(m)), archived = all.filter((m) => m.sid);
    return [...archived.slice(0, 1), ...archived.slice(-1), ...all.slice(-1)];
  }

  /**
   * @param {string[]} ids
   * @param {Map<string | undefined, string>} found
   */
  async #locate(ids, found) {
    if (await this.#read({ ids, max: maxIDs }, found)) return;
    if (ids.length === 1) this.#missing.add(ids[0]);
    else for (const half of [ids.slice(0, ids.length / 2), ids.slice(ids.length / 2)]) await this.#locate(half, found);
  }

  /**
   * @param {object} query
   * @param {Map<string | undefined, string>} found
   * @returns {Promise<boolean>} false if the archive lacks one of the query's IDs
   */
  async #read(query, found) {
    const page = await this.session.archive.page(query).catch((/** @type {{condition?: string}} */ error) => {
      if (error.condition !== 'item-not-found') throw error;
    });
    for (const result of page?.results ?? []) {
      const { jid, m } = this.talks.parse(result.el, result) ?? {};
      if (jid && m) for (const id of m.mine ? [m.sid, m.id] : [m.sid]) found.set(id, jid);
    }
    return !!page;
  }

  /**
   * Reloads the chats, all at once, because two users may have swapped JIDs.
   * @param {{from: Conversation, to: Conversation, follow: boolean}[]} moves follow: the user is writing to the renamed account
   * @param {Map<string | undefined, string>} found
   */
  #apply(moves, found) {
    const { talks, session } = this;
    const followed = moves.filter(({ from, follow }) => follow && (from.draft || !from.messages.some(unsent))) // else a bounce stays in view
      .map((move) => ({ ...move, draft: move.from.draft }));
    for (const talk of new Set(moves.flatMap(({ from, to }) => [from, to]))) {
      this.#senders.delete(talk);
      session.people.relearn(talk.jid);
      this.#answered.delete(talk);
      talk.unload(talk.messages.findLastIndex((m) => m.sid || (m.mine && found.has(m.id))));
      talk.history.catchUp();
    }
    for (const { from } of followed) talks.draft(from, '');
    for (const { to, draft } of followed) talks.draft(to, [to.draft, draft].filter(Boolean).join('\n'));
    session.on.renamed(new Map(followed.map(({ from, to }) => [from, to])));
    talks.sync.refresh();
  }
}

/** @type {(talk: Conversation) => boolean} */
const isChat = (talk) => !talk.room && !talk.jid.includes('/');
