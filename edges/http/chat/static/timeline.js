// The messages of one conversation. Corrections, retractions, reactions, receipts and the steps of a call ("updates") are entries of their own.
// A message is always recomputed from all its updates in archive order, so the order of arrival has no effect.

import { summarizeCall } from './call-log.js';
import { Ranges } from './ranges.js';

/** @import { Bounds, Cursor } from './ranges.js' */

/**
 * @typedef {object} Message The result of read() in message.js, plus what the store derives. It is updated in place.
 * @property {string} key unique in the page
 * @property {string} id
 * @property {string} [origin] origin-id
 * @property {string} [sid] archive ID
 * @property {string} from
 * @property {string} [to]
 * @property {string} [type]
 * @property {string} [occupant] occupant ID (XEP-0421); in a chat, it distinguishes the accounts that have had the sender's JID
 * @property {number} time
 * @property {boolean} [mine]
 * @property {boolean} [bot] the server marked it as a bot's or a webhook's
 * @property {boolean} [live] it did not come from an archive
 * @property {Element} [el] the stanza of the current text
 * @property {string} [text]
 * @property {any} [file]
 * @property {{id: string, to: string}} [reply]
 * @property {{from?: string, name: string, stamp: string}} [forwarded] the first author and time, as the sender states them
 * @property {'encrypted' | 'call' | 'joined' | 'added' | 'escalated' | 'duty'} [notice] text describes content that cannot be displayed
 * @property {import('./call-log.js').CallSignal} [call]
 * @property {import('./call-log.js').Outcome} [outcome] of a call
 * @property {string} [calleeName] of a call to a telephone number
 * @property {import('./call-log.js').Party} [party] who was on such a call at its end, if that is another number
 * @property {string} [detail] a call's outcome or duration, as text
 * @property {boolean} [handled] a call that the user answered or declined
 * @property {boolean} [mentions] it mentions the user
 * @property {import('./mentions.js').Mentioned} [mentioned] whom its elements mention
 * @property {string} [subject]
 * @property {string} [chatState]
 * @property {boolean} [invites]
 * @property {boolean} [wantsReceipt]
 * @property {boolean} [markable]
 * @property {boolean} [unstyled]
 * @property {boolean} [edited]
 * @property {Message} [update] the user's latest correction, retraction or reaction that the server has not acknowledged
 * @property {boolean} [gone] it was retracted
 * @property {{by: string, reason: string}} [moderation]
 * @property {Map<string, string[]>} [reactions] by author; the user is 'me'
 * @property {Map<string, string>} [reactors] the JIDs of those authors
 * @property {string} [state] of an own message: sending, waiting, failed, sent, delivered or read
 * @property {number} [when] time of the receipt
 * @property {string} [problem] why it failed
 * @property {string} [sent] the stanza, if this page sent it
 * @property {string} [replaces]
 * @property {string} [request] the ID of its request for acknowledgement
 * @property {string} [retracts]
 * @property {boolean} [moderated] the retraction comes from the room itself
 * @property {{id: string, with: string[]}} [reacts]
 * @property {string} [received]
 * @property {string} [displayed]
 */
/** @typedef {{messages: Message[], older?: Cursor, newer?: Cursor}} Section Messages without a gap, and the queries for the gaps around them. */

/** The fields that a correction does not replace. */
const fixed = new Set(['key', 'id', 'origin', 'sid', 'from', 'to', 'type', 'occupant', 'time', 'mine', 'live', 'file', 'reply', 'markable', 'replaces', 'bot',
  'state', 'when', 'problem', 'sent']);

/** @type {(m: Message) => Partial<Message>} */
const contentOf = (m) => Object.fromEntries(Object.entries(m).filter(([name]) => !fixed.has(name)));

/** @type {(m: Message) => boolean} */
export const unsent = (m) => m.state === 'waiting' || m.state === 'sending' || m.state === 'failed';

/** @type {(m: Message) => boolean} Whether a stanza has anything to display. */
export const hasContent = (m) => !m.retracts && !m.reacts && !!(m.text || m.file || m.gone);

/** @type {(m: Message) => string} Identifies a sender within a conversation. No nickname can equal an occupant ID or 'me'. */
export const authorOf = (m) => (m.mine ? 'me' : m.type !== 'groupchat' ? 'peer' : m.occupant ? `id ${m.occupant}` : `jid ${m.from}`);

/** @type {(m: Message) => string} Like authorOf, but also distinguishes the accounts that have had a chat partner's JID or nickname. */
const accountOf = (m) => (authorOf(m) === 'peer' && m.occupant ? `peer ${m.occupant}` : authorOf(m));

/** @type {(m: Message) => string | undefined} The name by which a call's updates refer to it. No ID in XML can equal it. */
const callKey = (m) => m.call && `\0${m.call.id}`;

const keyPrefix = crypto.randomUUID().slice(0, 8); // a sender cannot guess a key
let keys = 0;

class Entry {
  /** @type {Entry | undefined} the message that this entry updates */
  target;
  /** @type {Entry[]} */
  updates = [];
  position = 0;
  displayed = false;
  revealed = false;

  /**
   * @param {Message} m
   * @param {Entry} [lower] an entry that is known to precede it
   */
  constructor(m, lower) {
    m.key = `${keyPrefix}-${++keys}`;
    this.m = m;
    this.lower = lower;
    this.content = contentOf(m);
    this.file = m.file;
    this.author = authorOf(m);
    this.account = accountOf(m);
    this.correction = !!m.replaces && !m.retracts && !m.reacts && (m.text !== undefined || !!m.gone);
    this.original = !this.correction && hasContent(m);
    /** The ID of the message to update. */
    this.reference = this.original ? undefined : callKey(m) ?? m.retracts ?? m.reacts?.id ?? m.replaces ?? m.displayed ?? m.received;
  }

  get time() { return this.m.time; }
  get archived() { return !!(this.m.sid || (this.m.sent && this.m.state !== 'failed')); }
}

/** @type {(a: Entry, b: Entry) => number} */
const byPosition = (a, b) => a.position - b.position;

/** @type {(map: Map<string, Entry[]>, id: string | undefined, entry: Entry) => void} */
const addTo = (map, id, entry) => {
  if (id && !map.get(id)?.push(entry)) map.set(id, [entry]);
};

const pendingPosition = 2 ** 40; // unsent entries follow all others

export class Timeline {
  /** @type {Ranges<Entry>} */
  ranges = new Ranges();
  /** @type {Section[]} */
  sections = [{ messages: [] }];
  /** @type {Message[]} those of all sections */
  messages = [];
  /** @type {Set<Entry>} own entries that the server has not acknowledged */
  #pending = new Set();
  /** @type {Map<string | undefined, Entry>} */
  #byKey = new Map();
  /** @type {Map<string | undefined, Entry>} */
  #bySid = new Map();
  /** @type {Map<string, Entry[]>} by id and origin-id, which senders choose and may reuse */
  #byId = new Map();
  /** @type {Map<string, Entry[]>} updates by their reference */
  #byReference = new Map();
  #positions = 0;

  /** @returns {Section} */
  get newest() { return this.sections[this.sections.length - 1]; }

  /**
   * Returns the displayed message that has this key, archive ID or sender's ID, or whose correction has it.
   * @param {string} id
   * @returns {Message | undefined}
   */
  find(id) {
    const named = this.#byId.get(id)?.toSorted(byPosition);
    const entry = this.#byKey.get(id) ?? this.#bySid.get(id) ?? named?.findLast((e) => e.author === named[0].author);
    const root = entry?.target ?? entry;
    return root?.displayed ? root.m : undefined;
  }

  /**
   * Returns a message or update of the user.
   * @param {string} id
   */
  own(id) { return this.#byId.get(id)?.findLast((e) => e.m.mine)?.m; }

  /**
   * Whether one of the user's clients has sent a displayed marker for a message.
   * @param {Message} m
   */
  reported(m) { return !!this.#byReference.get(m.id)?.some((e) => e.m.mine && e.m.displayed); }

  /**
   * Returns a number that orders loaded entries, valid until the next change.
   * @param {string} id a key or archive ID
   */
  position(id) { return (this.#byKey.get(id) ?? this.#bySid.get(id))?.position; }

  /**
   * Returns the loaded stanzas after a message, whether or not they are displayed.
   * @param {Message} m
   */
  since(m) {
    const position = this.position(m.sid ?? m.key) ?? Infinity;
    return [...this.#byKey.values()].filter((e) => e.position > position).map((e) => e.m);
  }

  /**
   * Adds a live or unsent stanza.
   * @param {Message} m
   * @returns {boolean} false for a duplicate
   */
  add(m) {
    const known = this.#duplicate(m);
    if (known) {
      if (unsent(m)) return false;
      const reflected = known.m.sent && !known.m.sid; // it takes its place in the room's order
      this.#absorb(known, m);
      if (reflected) this.setState(known.m, 'sent');
      if (this.#byReference.has(m.sid ?? '')) this.#rebuild();
      return false;
    }
    const entry = this.#index(m);
    this.#place(entry);
    if (entry.reference) this.#link(entry);
    if (entry.original) this.#display(entry);
    const awaited = [m.id, m.origin, m.sid, entry.original && callKey(m)].some((id) => id && this.#byReference.has(id));
    if (awaited || (entry.correction && !entry.target)) this.#rebuild();
    return true;
  }

  /**
   * Call this when requesting a page, and its result with the page.
   * @param {Cursor} cursor
   * @returns {(messages: Message[], page: Bounds & {stable?: boolean}) => void}
   */
  expect(cursor) {
    const beforeRequest = this.ranges.tail();
    return (messages, page) => {
      const tail = this.ranges.tail(), sids = new Set(messages.map((m) => m.sid));
      const earlier = [...beforeRequest, ...tail.slice(0, tail.findLastIndex((e) => sids.has(e.m.sid)) + 1)];
      const entries = messages.map((m) => {
        const entry = this.#duplicate(m) ?? this.#index(m);
        this.#absorb(entry, m);
        this.#pending.delete(entry);
        if (unsent(entry.m) && m.type === 'groupchat') entry.m.state = 'sent'; // the user's own archive also has messages that bounced
        entry.m.time = m.time;
        return entry;
      });
      this.ranges.merge(cursor, [...new Set(entries)], page, page.stable === false ? [] : earlier);
      this.#rebuild();
    };
  }

  /** @param {Cursor} cursor one that the archive does not know */
  invalidate(cursor) {
    this.ranges.invalidate(cursor);
    this.#rebuild();
  }

  /**
   * Displays a correction whose original is too far back to load.
   * @param {string} sid
   */
  reveal(sid) {
    const entry = this.#bySid.get(sid);
    if (entry) (entry.target ?? entry).revealed = true;
    this.#rebuild();
  }

  /**
   * Records the progress of an own message or update.
   * @param {Message} m
   * @param {'waiting' | 'sent' | 'failed'} state
   */
  setState(m, state) {
    const entry = this.#byKey.get(m.key);
    m.state = state;
    if (!entry) return;
    if (!this.ranges.confirmed(entry)) {
      this.#unplace(entry);
      this.#place(entry);
      if (entry.displayed) this.#display(entry);
    }
    this.#compute(entry.target ?? entry);
  }

  /**
   * Removes an own message, or undoes an update, that was not sent.
   * @param {Message} m
   */
  remove(m) {
    const entry = this.#byKey.get(m.key);
    if (!entry) return;
    this.#unplace(entry);
    this.#byKey.delete(m.key);
    for (const [map, id = ''] of /** @type {const} */ ([[this.#byId, m.id], [this.#byReference, entry.reference]])) {
      const rest = map.get(id)?.filter((e) => e !== entry);
      if (rest?.length) map.set(id, rest); else map.delete(id);
    }
    this.#retarget(entry, undefined);
    Object.assign(entry, { original: false, correction: false, reference: undefined }); // it may remain in a range
    this.#rebuild();
  }

  /** @param {Message} m */
  #duplicate(m) {
    const account = accountOf(m);
    return this.#bySid.get(m.sid) ?? this.#byId.get(m.origin || m.id)?.find((e) => {
      if (e.account !== account || (e.m.sid && m.sid)) return false;
      return e.m.sent || m.sent || ((m.origin || m.sid) && e.content.text === m.text);
    });
  }

  /**
   * Takes the archive ID from another copy of an entry, and the tombstone or corrected text that an archive returns in its place.
   * @param {Entry} entry
   * @param {Message} m
   */
  #absorb(entry, m) {
    if (m.sid) this.#bySid.set(entry.m.sid = m.sid, entry);
    const asked = m.request && !entry.content.request && !entry.content.gone; // the room has added the request's ID
    if (!m.gone && !asked && (m.live || entry.content.gone || m.text === entry.content.text)) return;
    entry.content = contentOf(m);
    this.#compute(entry.target ?? entry);
  }

  /** @param {Message} m */
  #index(m) {
    const entry = new Entry(m, this.ranges.newest);
    this.#byKey.set(m.key, entry);
    if (m.sid) this.#bySid.set(m.sid, entry);
    for (const id of new Set([m.id, m.origin])) addTo(this.#byId, id, entry);
    addTo(this.#byReference, entry.reference, entry);
    if (entry.original && m.call) {
      addTo(this.#byId, callKey(m), entry);
      this.#compute(entry);
    }
    return entry;
  }

  /** @param {Entry} entry */
  #place(entry) {
    const pending = unsent(entry.m) && entry.m.state !== 'failed';
    if (pending) this.#pending.add(entry); else this.ranges.append(entry, entry.lower);
    entry.position = ++this.#positions + (pending ? pendingPosition : 0);
  }

  /** @param {Entry} entry */
  #unplace(entry) {
    this.#pending.delete(entry);
    this.ranges.remove(entry);
    for (const { messages } of entry.displayed ? [this, ...this.sections] : []) {
      const at = messages.lastIndexOf(entry.m);
      if (at >= 0) messages.splice(at, 1);
    }
  }

  /**
   * Displays an entry that was just placed, at a cost that does not depend on how much is loaded.
   * @param {Entry} entry
   */
  #display(entry) {
    entry.displayed = true;
    for (const { messages } of [this, this.newest]) {
      messages.splice(messages.findLastIndex((m) => (this.position(m.key) ?? 0) < entry.position) + 1, 0, entry.m);
    }
  }

  #rebuild() {
    const sections = this.ranges.sections();
    sections[sections.length - 1].entries.push(...this.#pending);
    const entries = sections.flatMap((s) => s.entries);
    entries.forEach((e, n) => { e.position = n + (this.#pending.has(e) ? pendingPosition : 0); });
    this.#positions = entries.length;
    for (const e of entries) if (e.reference) this.#link(e);
    for (const e of entries) if (e.original && e.m.call) this.#compute(e); // its duration follows the archive's times
    // A correction without an original is a message of its own (XEP-0308), unless the original may be in a gap.
    for (const e of entries) e.displayed = e.original || (e.correction && !e.target && (e.revealed || this.ranges.loadedUpTo(e)));
    this.sections = sections.map(({ entries: all, older, newer }) => ({ messages: all.filter((e) => e.displayed).map((e) => e.m), older, newer }));
    this.messages = this.sections.flatMap((s) => s.messages);
  }

  /**
   * Attaches an update to its message. Some clients refer to the previous correction instead of the original.
   * @param {Entry} update
   */
  #link(update) {
    const path = new Set([update]);
    let root = update;
    for (let next = this.#referent(root); next; next = this.#referent(root)) {
      if (path.has(next)) { // corrections of each other
        root = update;
        break;
      }
      path.add(root = next);
    }
    const target = root === update ? undefined : root;
    if (target !== update.target) this.#retarget(update, target);
    else if (target?.updates.some((e, n, all) => n && e.position < all[n - 1].position)) this.#compute(target);
  }

  /**
   * @param {Entry} update
   * @param {Entry | undefined} target
   */
  #retarget(update, target) {
    const previous = update.target;
    update.target = target;
    if (previous) previous.updates = previous.updates.filter((e) => e !== update);
    target?.updates.push(update);
    for (const entry of [previous, target]) if (entry) this.#compute(entry);
  }

  /**
   * Returns the entry that an update names, if its sender may update it.
   * @param {Entry} update
   * @returns {Entry | undefined}
   */
  #referent(update) {
    const { m, reference, author } = update;
    if (!reference) return undefined;
    /** @type {(e: Entry) => boolean} */
    const allowed = (e) => {
      if (e === update || !(e.original || e.correction)) return false;
      if (update.correction && e.content.call) return false;
      if (m.retracts || update.correction) return !!m.moderated || e.account === update.account;
      return !!m.call || !!m.reacts || (author === 'peer' && e.author === 'me');
    };
    const archived = this.#bySid.get(reference);
    if (archived && allowed(archived)) return archived;
    // Only the archive ID identifies another occupant's message: anyone can copy it into an id attribute.
    if (m.moderated) return undefined;
    const ambiguous = (/** @type {Entry} */ e) => m.reacts && m.type === 'groupchat' && e.m.sid && e.author !== author;
    const named = (this.#byId.get(reference) ?? []).filter((e) => allowed(e) && !ambiguous(e)).sort(byPosition);
    return named.findLast((e) => e.position < update.position)
      ?? named.find((e) => m.call || e.m.origin === reference || !this.ranges.confirmed(update)) // else a later message reuses the ID
      ?? this.#byReference.get(reference)?.filter((e) => e.correction && e.position < update.position && allowed(e)).sort(byPosition)[0];
  }

  /** @param {Entry} entry */
  #compute(entry) {
    const { m } = entry;
    const updates = entry.updates.sort(byPosition);
    const correction = updates.findLast((e) => e.correction);
    for (const name of Object.keys(m)) if (!fixed.has(name)) Reflect.set(m, name, undefined);
    Object.assign(m, (correction ?? entry).content, correction && { edited: true });
    const receipt = updates.find((e) => e.author === 'peer' && e.m.displayed) ?? updates.find((e) => e.author === 'peer' && e.m.received);
    if (receipt && m.mine && !unsent(m)) Object.assign(m, { state: receipt.m.displayed ? 'read' : 'delivered', when: receipt.time });
    const waiting = updates.filter((e) => e.m.state === 'waiting' && !e.m.call);
    if (waiting.length) m.update = waiting.at(-1)?.m;
    const removals = [entry, ...updates].filter((e) => !waiting.includes(e)).map((e) => e.content).filter((c) => c.gone || c.retracts);
    m.file = removals.length ? undefined : entry.file;
    if (removals.length) {
      Object.assign(m, { gone: true, text: '', el: undefined, notice: undefined, mentions: false, moderation: removals.find((c) => c.moderation)?.moderation });
      return;
    }
    if (m.call && entry.original) Object.assign(m, summarizeCall(m, updates.map((e) => e.m)));
    for (const { account, m: { reacts, from } } of updates) {
      if (!reacts) continue;
      (m.reactions ??= new Map()).set(account, reacts.with);
      (m.reactors ??= new Map()).set(account, from);
    }
  }
}
