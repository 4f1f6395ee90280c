// Work that cannot outlive its page: the upload of a file, and an edit that is being typed. Its text is stored, so that
// the next page returns it to the draft and says what was not sent.

/** file is the name of an upload; without one, the text is an edit. */
export interface UnfinishedText { id: string, to: string, room: boolean, text?: string, file?: string }

interface Talks {
  session: { place: number, store: { set(key: string, value: unknown): unknown }, changed(): void };
  get(jid: string, room: boolean): unknown;
  restoreDraft(jid: string, text: string): void;
}

export class Unfinished {
  /** What earlier pages have left, until the user dismisses it. */
  lost: UnfinishedText[] = [];

  readonly #talks: Talks;
  readonly #current = new Map<string, UnfinishedText>();

  constructor(talks: unknown) { this.#talks = talks as Talks; }

  hold(item: UnfinishedText): void {
    this.#current.set(item.id, item);
    this.#save();
  }

  release(id: string): void {
    if (this.#current.delete(id)) this.#save();
  }

  recover(items: UnfinishedText[]): void {
    for (const { text, ...item } of items) {
      this.#talks.get(item.to, item.room);
      if (text) this.#talks.restoreDraft(item.to, text);
      this.lost.push(item);
    }
    this.#save();
  }

  dismiss(jid: string): void {
    if (!this.lost.some(({ to }) => to === jid)) return;

    this.lost = this.lost.filter(({ to }) => to !== jid);
    this.#save();
    this.#talks.session.changed();
  }

  #save() {
    const { store, place } = this.#talks.session, all = [...this.lost, ...this.#current.values()];
    store.set(`unfinished.${place}`, all.length ? all : undefined);
  }
}
