// What the user has set for single conversations: marked as unread, closed, muted, or awaited. Each has an item in a
// private PEP node (XEP-0223), so all browsers agree, and the server reads the muting for push notifications.

import type { Conversation } from './conversation.js';
import { readLevel } from './notification-level.js';
import type { Stream } from './stream.js';
import { child, children, ns, xml } from './xml.js';

export const preferencesNode = 'urn:muster:chat:conversations';
const notifyNamespace = 'urn:xmpp:notification-settings:1'; // XEP-0492
const retryDelay = 5000;

interface Session {
  open: Conversation | null;
  stream: Stream;
  people: { awaited: { update(): void } };
  changed(): void;
  publish(node: string, id: string, content: unknown): Promise<unknown>;
}

/** awaited: when the user asked to be notified once the other is available. freed: that has happened. */
interface Preference { unread?: boolean, closedAt?: number, muted?: boolean, awaited?: number, freed?: boolean }

function parse(item: Element): Preference {
  const el = child(item, 'conversation', ns.chat);
  return {
    unread: el?.getAttribute('unread') === 'true',
    closedAt: Date.parse(el?.getAttribute('closed-at') ?? '') || undefined,
    muted: readLevel(el) === 'never',
    awaited: Date.parse(el?.getAttribute('awaited') ?? '') || undefined,
    freed: el?.getAttribute('freed') === 'true',
  };
}

function serialize({ unread, closedAt, muted, awaited, freed }: Preference) {
  const attributes = [
    unread && xml` unread='true'`,
    closedAt && xml` closed-at='${new Date(closedAt).toISOString()}'`,
    awaited && xml` awaited='${new Date(awaited).toISOString()}'`,
    freed && xml` freed='true'`,
  ];
  return xml`<conversation xmlns='${ns.chat}'${attributes}>${muted && xml`<notify xmlns='${notifyNamespace}'><never/></notify>`}</conversation>`;
}

export class Preferences {
  readonly #session: Session;
  #all = new Map<string, Preference>();
  #loaded = false;
  #writes: Promise<unknown> = Promise.resolve();

  constructor(session: unknown) { this.#session = session as Session; }

  muted(jid: string): boolean { return !!this.#all.get(jid)?.muted; }
  markedUnread(jid: string): boolean { return !!this.#all.get(jid)?.unread; }

  /** The JIDs that are marked as unread, which the server's conversation list may omit. */
  marked(): string[] { return [...this.#all.keys()].filter((jid) => this.markedUnread(jid)); }

  /** Whether a conversation was closed after its latest message. */
  closed(talk: Conversation): boolean {
    const closedAt = this.#all.get(talk.jid)?.closedAt;
    return closedAt !== undefined && (talk.latest?.time ?? 0) <= closedAt;
  }

  /** The users of whose availability the user wants to be notified, or has been. */
  awaited(): { jid: string, since: number, freed: boolean }[] {
    return [...this.#all].flatMap(([jid, { awaited, freed }]) => (awaited ? { jid, since: awaited, freed: !!freed } : []));
  }

  setAwaited(jid: string, awaited: number | undefined, freed = false): Promise<void> { return this.#change(jid, { awaited, freed }); }
  mute(jid: string, muted: boolean): Promise<void> { return this.#change(jid, { muted }); }
  markUnread(jid: string, unread: boolean): Promise<void> { return this.#change(jid, { unread }); }
  close(talk: Conversation): Promise<void> { return this.#change(talk.jid, { unread: false, closedAt: Math.max(Date.now(), talk.latest?.time ?? 0) }); }

  /** Clears the unread mark and reopens a conversation. After a failure both stay as they are displayed. */
  opened(jid: string): void {
    const { unread, closedAt } = this.#all.get(jid) ?? {};
    if (unread || closedAt) this.#change(jid, { unread: false, closedAt: undefined }).catch(() => {});
  }

  /** Reads all items after a login, and retries after a temporary failure. */
  async load(): Promise<void> {
    const { stream } = this.#session, first = !this.#loaded;
    try {
      await this.#read();
      if (first && this.#session.open) this.opened(this.#session.open.jid);
    } catch (error) {
      if (stream.state !== 'ended' && ((error as { type?: string }).type ?? 'wait') === 'wait') setTimeout(() => this.load(), retryDelay);
    }
  }

  /** Takes the items and retractions of a PEP event. */
  take(items: Element[]): void {
    for (const item of items) {
      const jid = item.getAttribute('id') ?? '';
      if (item.localName === 'retract') this.#all.delete(jid); else this.#all.set(jid, parse(item));
    }
    this.#session.people.awaited.update();
    this.#session.changed();
  }

  async #read() {
    const answer = await this.#session.stream.get(xml`<pubsub xmlns='${ns.pubsub}'><items node='${preferencesNode}'/></pubsub>`).catch((error) => {
      if (error.condition !== 'item-not-found') throw error;
    });
    this.#all.clear();
    this.#loaded = true;
    this.take(children(child(child(answer, 'pubsub'), 'items'), 'item'));
  }

  /** An item is replaced as a whole, so each change waits for the previous one. */
  #change(jid: string, change: Preference): Promise<void> {
    const done = this.#writes.then(async () => {
      if (!this.#loaded) await this.#read();
      await this.#store(jid, { ...this.#all.get(jid), ...change });
    });
    this.#writes = done.catch(() => {});
    return done;
  }

  async #store(jid: string, preference: Preference) {
    if (Object.values(preference).some(Boolean)) {
      await this.#session.publish(preferencesNode, jid, serialize(preference));
      this.#all.set(jid, preference);
    } else {
      await this.#session.stream.set(xml`<pubsub xmlns='${ns.pubsub}'><retract node='${preferencesNode}' notify='true'><item id='${jid}'/></retract></pubsub>`).catch((error) => {
        if (error.condition !== 'item-not-found') throw error;
      });
      this.#all.delete(jid);
    }
    this.#session.people.awaited.update();
    this.#session.changed();
  }
}
