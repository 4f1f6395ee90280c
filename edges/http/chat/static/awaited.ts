// "Notify me when available". The wish and its fulfillment are stored with the conversation's preferences, so each of the
// user's browsers shows the notice until one dismisses it.

interface Wish { jid: string, since: number, freed: boolean }

interface Session {
  on: { free(jid: string, id: string): void };
  people: { state(jid: string): { look: string } | undefined };
  preferences: { awaited(): Wish[], setAwaited(jid: string, since: number | undefined, freed?: boolean): Promise<void> };
}

export class Awaited {
  readonly #session: Session;
  #wishes: Wish[] = [];
  /** By JID: the wish that this page has seen fulfilled. */
  readonly #announced = new Map<string, number>();

  constructor(session: unknown) { this.#session = session as Session; }

  get waiting(): string[] { return this.#wishes.filter((wish) => !this.#isFreed(wish)).map(({ jid }) => jid); }
  get freed(): string[] { return this.#wishes.filter((wish) => this.#isFreed(wish)).map(({ jid }) => jid); }

  has(jid: string): boolean { return this.waiting.includes(jid); }
  toggle(jid: string): Promise<void> { return this.#session.preferences.setAwaited(jid, this.has(jid) ? undefined : Date.now()); }
  dismiss(jid: string): Promise<void> { return this.#session.preferences.setAwaited(jid, undefined); }

  #isFreed({ jid, since, freed }: Wish) { return freed || this.#announced.get(jid) === since; }

  /** Call this when the preferences have changed. */
  update(): void {
    this.#wishes = this.#session.preferences.awaited();
    this.check();
  }

  /** Call this when presence has changed. */
  check(): void {
    const { on, people, preferences } = this.#session;
    for (const wish of this.#wishes) {
      if (this.#isFreed(wish) || people.state(wish.jid)?.look !== 'free') continue;

      this.#announced.set(wish.jid, wish.since);
      on.free(wish.jid, `free ${wish.since}`);
      preferences.setAwaited(wish.jid, wish.since, true).catch(() => {}); // the next page announces it again
    }
  }
}
