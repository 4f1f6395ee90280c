// Follows a chat partner's rename. The server moves the archived messages to the new JID without notifying clients,
// but they keep their archive IDs, so the page asks which JID its loaded messages have now.

import { unsupported } from './conversation-sync.js';
import { unsent } from './timeline.js';

/** @import { Conversation } from './conversation.js' */
/** @import { Conversations } from './conversations.js' */
/** @import { Message } from './timeline.js' */

const delays = [1000, 15_000]; // ms before each check; the server may still be moving the archive at the first
const maxIDs = 50; // per query
const composingInterval = 120_000; // minimum ms between the checks that typing causes

export class RenamedChats {
  /** @type {Map<number, Map<Conversation, string>>} for each scheduled check, the archive IDs of new senders' first messages */
  #scheduled = new Map();
  /** @type {WeakMap<Conversation, string>} the account tag of each chat's latest live message */
  #senders = new WeakMap();
  /** @type {Set<string | undefined>} archive IDs that have expired */
  #missing = new Set();
  #composed = 0;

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
   * Checks while the user types, because a message to a reused JID does not bounce.
   * @param {Conversation} talk
   */
  composing(talk) {
    if (!isChat(talk) || Math.abs(Date.now() - this.#composed) < composingInterval) return;
    this.#composed = Date.now();
    this.schedule([], [0]);
  }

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
    const moves = chats.filter((chat) => chat.timeline === chat.talk.timeline).flatMap(({ talk, ends }) => {
      const jids = ends.map((m) => found.get(m.sid ?? m.id) ?? talk.jid);
      return [...new Set(jids)].filter((jid) => jid !== talk.jid).map((jid) => ({ from: talk, to: this.talks.get(jid), whole: jid === jids.at(-1) }));
    });
    if (moves.length) this.#apply(moves);
  }

  /**
   * Returns a chat's oldest and newest loaded messages. The newest may be from the JID's next holder.
   * @param {Conversation} talk
   */
  #ends(talk) {
    const archived = talk.messages.filter((m) => m.sid && !this.#missing.has(m.sid));
    return archived.length ? [archived[0], ...archived.slice(-1)] : talk.messages.filter((m) => m.mine && !m.sid && !unsent(m)).slice(-1);
  }

  /**
   * @param {string[]} ids
   * @param {Map<string | undefined, string>} found
   */
  async #locate(ids, found) {
    if (await this.#read({ ids, max: maxIDs }, found)) return;
    if (ids.length === 1) this.#missing.add(ids[0]);
    else for (const id of ids) await this.#locate([id], found);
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
   * Reloads the chats, all at once, because two users may have swapped JIDs. Unsent messages keep their address, and stay in view.
   * @param {{from: Conversation, to: Conversation, whole: boolean}[]} moves whole: the newest message has moved too
   */
  #apply(moves) {
    const { talks, session } = this;
    const followed = moves.filter(({ from, whole }) => whole && !from.messages.some(unsent)).map((move) => ({ ...move, draft: move.from.draft }));
    for (const { from } of followed) talks.draft(from, '');
    for (const { to, draft } of followed) talks.draft(to, [to.draft, draft].filter(Boolean).join('\n'));
    for (const talk of new Set(moves.flatMap(({ from, to }) => [from, to]))) {
      this.#senders.delete(talk);
      session.people.relearn(talk.jid);
      talk.unload();
      talk.history.catchUp();
    }
    session.on.renamed(new Map(followed.map(({ from, to }) => [from, to])));
    talks.sync.refresh();
  }
}

/** @type {(talk: Conversation) => boolean} */
const isChat = (talk) => !talk.room && !talk.jid.includes('/');
