// Each tab keeps its outbox and drafts under its place. When a tab closes, another tab of the login takes them over.

import type { Refused, Stored } from './outbox.js';
import { placeLock } from './store.js';
import type { Store } from './store.js';
import type { UnfinishedText } from './unfinished.ts';

interface Session {
  agent: string;
  place: number;
  stay: boolean;
  store: Store;
  talks: {
    restore(waiting: Stored[], refused: Refused[]): void,
    restoreDraft(jid: string, text: string): void,
    renames: { check(): unknown },
    unfinished: { recover(items: UnfinishedText[]): void },
  };
  changed(): void;
}

const reloadTime = 3000; // ms for which a tab that is being reloaded keeps its place
const placeInKey = /^(?:waiting|refused|unfinished|draft|draft-after)\.(\d+)(?:\.|$)/;

const placeOf = (key: string) => Number(placeInKey.exec(key)?.[1] ?? NaN);

export class Takeover {
  readonly #session: Session;
  readonly #stopped = new AbortController();
  readonly #watched = new Set<number>();

  constructor(session: unknown) { this.#session = session as Session; }

  start(): void {
    this.#takeMessages(this.#session.place);
    this.#watchOthers();
    if (this.#session.stay) window.addEventListener('storage', () => this.#watchOthers(), { signal: this.#stopped.signal });
  }

  stop(): void { this.#stopped.abort(); }

  /** The number of messages and files that the login's other tabs have not sent. */
  get unsentElsewhere(): number {
    const { store } = this.#session;
    return this.#otherPlaces().flatMap((n) => ['waiting', 'refused', 'unfinished'].flatMap((list) => store.get(`${list}.${n}`) ?? [])).length;
  }

  #otherPlaces() {
    const { store, place } = this.#session;
    return [...new Set(store.keys().map(placeOf))].filter((n) => !Number.isNaN(n) && n !== place);
  }

  #watchOthers() {
    if (!navigator.locks) return;
    for (const n of this.#otherPlaces()) if (!this.#watched.has(n)) void this.#watch(n);
  }

  /** Without a shared storage, another place is a copy that a duplicated tab has brought along, so it is tried only once. */
  async #watch(n: number) {
    const { agent, stay } = this.#session, { signal } = this.#stopped, name = placeLock(agent, n);
    this.#watched.add(n);

    if (stay) await navigator.locks.request(name, { signal }, () => {}).catch(() => {}); // until its tab is gone, or this one ends
    await new Promise((resolve) => { setTimeout(resolve, reloadTime); });
    if (signal.aborted) return;

    await navigator.locks.request(name, { ifAvailable: true }, (lock) => { if (lock) this.#take(n); });
    this.#watched.delete(n);
    if (stay) this.#watchOthers();
  }

  #takeMessages(n: number) {
    const { store, talks } = this.#session;
    const [waiting, refused, unfinished] = ['waiting', 'refused', 'unfinished'].map((list) => store.get(`${list}.${n}`) ?? []);
    talks.restore(waiting, refused);
    talks.unfinished.recover(unfinished);
  }

  /** Everything is stored under this tab's place before it is deleted under the other. */
  #take(n: number) {
    const { store, talks, place } = this.#session, keys = store.keys().filter((key) => placeOf(key) === n);
    const under = (list: string) => keys.filter((key) => key.startsWith(`${list}.`)).map((key) => [key.slice(`${list}.${n}.`.length), store.get(key)]);

    for (const [jid, sid] of under('draft-after')) store.set(`draft-after.${place}.${jid}`, store.get(`draft-after.${place}.${jid}`) ?? sid);
    for (const [jid, text] of under('draft')) talks.restoreDraft(jid, text);
    this.#takeMessages(n);
    for (const key of keys) store.set(key, undefined);

    if (keys.some((key) => key.startsWith('draft-after.'))) talks.renames.check();
    this.#session.changed();
  }
}
