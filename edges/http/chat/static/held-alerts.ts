// The conversations whose alerts a pause has held back. When it ends, one alert sums them up.

import type { Pause } from './pauses.ts';

const recheckEvery = 60_000; // ms, while the end of the pause is not known or far away
const afterEnd = 1000; // ms, and the least time between two questions

export class HeldAlerts {
  readonly #ask: () => Promise<Pause | undefined>;
  readonly #release: (jids: string[]) => void;
  readonly #jids = new Set<string>();
  #timer?: ReturnType<typeof setTimeout>;
  #basis = '';

  constructor(ask: () => Promise<Pause | undefined>, release: (jids: string[]) => void) {
    this.#ask = ask;
    this.#release = release;
  }

  add(jid: string, pause: Pause): void {
    this.#jids.add(jid);
    this.#await(pause);
  }

  /** Asks again soon if the user's presence or choices, which the text describes, have changed. */
  follow(basis: string): void {
    if (basis !== this.#basis && this.#jids.size) this.#checkIn(afterEnd);
    this.#basis = basis;
  }

  stop(): void {
    clearTimeout(this.#timer);
    this.#jids.clear();
  }

  #await({ until }: Pause) {
    const left = until === undefined ? recheckEvery : Math.min(until - Date.now(), 10 * recheckEvery);
    this.#checkIn(left > 0 ? left + afterEnd : 5 * afterEnd);
  }

  #checkIn(delay: number) {
    clearTimeout(this.#timer);
    this.#timer = setTimeout(() => void this.#check(), delay);
  }

  async #check() {
    const pause = await this.#ask();
    if (!this.#jids.size) return;
    if (pause) {
      this.#await(pause);
      return;
    }

    const jids = [...this.#jids];
    this.stop();
    this.#release(jids);
  }
}
