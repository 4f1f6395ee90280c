// The accounts behind a room's occupants. They are known by occupant ID (XEP-0421), because nicknames and JIDs are reused.

export class RoomAccounts {
  #jids = new Map<string, string>();
  #ids = new Map<string, string>();
  /** When the room became non-anonymous, in ms since 1970. Infinity: it is not; undefined: unknown. */
  #since: number | undefined;

  /** Takes a present occupant or a current member. */
  learn({ occupant, jid }: { occupant?: string, jid?: string }): void {
    if (!occupant || !jid) return;
    this.#jids.set(occupant, jid);
    this.#ids.set(jid, occupant);
  }

  /** `disclosed` is the server's time. Live messages have the browser's, so a change that the page sees counts by that too. */
  describe(nonAnonymous: boolean, disclosed?: string): void {
    const seen = this.#since === Infinity ? Date.now() : this.#since ?? 0;
    this.#since = nonAnonymous ? Math.max(seen, Date.parse(disclosed ?? '') || 0) : Infinity;
  }

  /** Whether the room is known to have shown JIDs to everybody at a time. */
  showedJIDs(time: number): boolean { return time > (this.#since ?? Infinity); }

  /** The JID of an occupant, if the room showed it to everybody at that time. */
  jidOf(occupant = '', time = Number.MAX_SAFE_INTEGER): string | undefined {
    const jid = this.#jids.get(occupant);
    return jid && this.#ids.get(jid) === occupant && this.showedJIDs(time) ? jid : undefined;
  }
}
