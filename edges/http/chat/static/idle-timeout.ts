// The time until an unused page logs out (chat.idle_timeout). Only input in the chat counts, in any tab of the browser:
// on a shared computer, input in other programs may be another person's.

import { Store } from './store.js';

const storeEvery = 1000; // ms
const inputEvents = ['keydown', 'pointerdown', 'click', 'wheel', 'touchmove'];

/** In ms; 0: never. */
export const idleTimeout = (): number => Number(document.documentElement.dataset.idleTimeout ?? 0) * 1000;

/** Starts the time anew. It is stored, so that a browser which is opened again does not extend it. */
function noteActivity(jid: string) { new Store(jid, true).set('active', Date.now()); }

/** Starts the time at a login. A single sign-on session logs in again at each page load, which needs no input. */
export function noteLogin(jid: string, sso?: string): void {
  const store = new Store(jid, true);
  if (!idleTimeout() || (sso && store.get('active-sso') === sso)) return;

  store.set('active-sso', sso);
  noteActivity(jid);
}

export class IdleTimer {
  readonly #store: Store;
  #active: number;

  constructor(readonly jid: string) {
    this.#store = new Store(jid, true);
    this.#active = this.#store.get('active') ?? Date.now();
  }

  /** In ms. */
  get left(): number { return Math.max(this.#active, this.#store.get('active') ?? 0) + idleTimeout() - Date.now(); }

  /** Input after the end does not count: a sleeping computer runs no timers. */
  touch(): void {
    if (this.left <= 0 || Date.now() - this.#active < storeEvery) return;

    this.#active = Date.now();
    noteActivity(this.jid);
  }

  /** Follows input until the signal is aborted. */
  follow(signal: AbortSignal, touched: () => void): void {
    const listener = () => {
      this.touch();
      touched();
    };
    for (const type of inputEvents) window.addEventListener(type, listener, { capture: true, passive: true, signal });
  }
}
