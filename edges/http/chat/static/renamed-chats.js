// Moves a chat and its draft when the server has rewritten the partner's JID in the archive: after a rename,
// or to an alias when a deleted user's JID is reused.

import { unsupported } from './conversation-sync.js';
import { unsent } from './timeline.js';
import { child, ns } from './xml.js';

/** @import { Conversation } from './conversation.js' */
/** @import { Conversations } from './conversations.js' */

const retryDelay = 15_000; // ms after a failed check
const maxIDs = 50; // per query

export class RenamedChats {
  /** @param {Conversations} talks */
  constructor(talks) {
    this.talks = talks;
    this.session = talks.session;
  }

  /**
   * @param {Element} el
   * @returns {boolean} whether the stanza is the server's rename event
   */
  took(el) {
    const event = child(el, 'renamed', ns.inboxDetails), from = event?.getAttribute('from'), to = event?.getAttribute('to');
    if (!from || !to || el.getAttribute('from') !== this.session.domain || el.getAttribute('type') !== 'headline') return false;
    this.#apply([{ from: this.talks.get(from), to: this.talks.get(to), follow: true }]);
    return true;
  }

  /**
   * Stores the archive ID of the newest message when a draft begins, which identifies the draft's recipient.
   * @param {Conversation} talk one whose draft has changed or whose history has loaded
   */
  drafted(talk) {
    const { store } = this.session, key = this.#storePrefix + talk.jid;
    store.set(key, talk.draft && isChat(talk) ? store.get(key) ?? talk.messages.findLast((m) => m.sid)?.sid : undefined);
  }

  /** Whether the latest check has failed. */
  failed = false;

  get #storePrefix() { return `draft-after.${this.session.place}.`; }

  /** Finds the renames whose events the page has missed. Archive IDs do not change, so it asks which JID they have now. */
  async check() {
    const { talks, session: { store, stream } } = this, prefix = this.#storePrefix;
    for (const key of store.keys()) if (key.startsWith(prefix) && store.get(key)) talks.get(key.slice(prefix.length));
    const chats = [...talks.all.values()].filter(isChat).map((talk) => {
      const archived = talk.messages.filter((m) => m.sid); // the newest may be from the JID's next holder
      const ids = [this.#previewID(talk), archived[0]?.sid, archived.at(-1)?.sid, store.get(prefix + talk.jid)];
      return { talk, timeline: talk.timeline, ids: ids.filter(Boolean) };
    });
    /** @type {Map<string, string | undefined>} */
    const found = new Map(), pending = [...new Set(chats.flatMap((chat) => chat.ids))];
    this.failed = false;
    try {
      while (pending.length) await this.#locate(pending.splice(0, maxIDs), found);
    } catch (error) {
      this.failed = true;
      if (error instanceof TypeError) reportError(error);
      else if (stream.online && !unsupported(error)) setTimeout(() => this.check(), retryDelay);
      return;
    }
    const moves = chats.filter(({ talk, timeline }) => talk.timeline === timeline).flatMap(({ talk, ids }) => { // else it has moved meanwhile
      const jids = ids.flatMap((id) => found.get(id) ?? []);
      return [...new Set(jids)].filter((jid) => jid !== talk.jid).map((jid) => ({ from: talk, to: talks.get(jid), follow: jid === jids.at(-1) }));
    });
    if (moves.length) this.#apply(moves);
  }

  /**
   * Identifies the partner of a chat that is listed but not loaded.
   * @param {Conversation} talk
   */
  #previewID(talk) {
    const { people, open } = this.session, sid = talk.summary?.preview?.sid;
    if (people.roster.has(talk.jid) && talk !== open && !talk.draft) return undefined; // a roster push makes the page read the list
    return sid && talk.timeline.position(sid) === undefined ? sid : undefined;
  }

  /**
   * One expired ID fails the whole query, which is then split.
   * @param {string[]} ids
   * @param {Map<string, string | undefined>} found receives the present JID of each
   */
  async #locate(ids, found) {
    try {
      const { results } = await this.session.archive.page({ ids, max: maxIDs });
      for (const result of results) found.set(result.sid, this.talks.parse(result.el, result)?.jid);
    } catch (error) {
      if (/** @type {{condition?: string}} */ (error).condition !== 'item-not-found') throw error;
      if (ids.length > 1) for (const half of [ids.slice(0, ids.length / 2), ids.slice(ids.length / 2)]) await this.#locate(half, found);
    }
  }

  /**
   * Reloads the chats, all at once, because two users may have swapped JIDs.
   * @param {{from: Conversation, to: Conversation, follow: boolean}[]} moves follow: the user is writing to the renamed account
   */
  #apply(moves) {
    const { talks, session } = this;
    const followed = moves.filter(({ from, follow }) => follow && (from.draft || !from.messages.some(unsent))) // else a bounce stays in view
      .map((move) => ({ ...move, draft: move.from.draft }));
    for (const talk of new Set(moves.flatMap(({ from, to }) => [from, to]))) {
      session.people.relearn(talk.jid);
      talk.unload();
      talk.history.catchUp();
    }
    for (const { from } of followed) talks.draft(from, '');
    for (const { to, draft } of followed) talks.draft(to, [to.draft, draft].filter(Boolean).join('\n'));
    session.on.renamed(new Map(followed.map(({ from, to }) => [from, to])));
    talks.sync.schedule();
  }
}

/** @type {(talk: Conversation) => boolean} */
const isChat = (talk) => !talk.room && !talk.jid.includes('/');
