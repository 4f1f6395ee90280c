// Finds out whether a resumed session has missed something that the conversation list would show, at a fraction of the
// list's cost. The server repeats stored messages, but a crash can lose read markers and carbon copies.

const maxEntries = 50; // of the archive; with more, the list is read
const maxMarkers = 5; // one would do, but a device may publish an unchanged marker again

interface Sources {
  stream: { jid: string };
  archive: {
    page(query: { after: string, max: number }): Promise<{ results: { sid: string, el: Element }[], last: string, complete: boolean, stable?: boolean }>,
  };
  loadMarkers(max: number): Promise<{ jid: string, sid: string }[]>;
}

export class MissedEvents {
  /** The ID up to which the page knows the user's archive; '' for its start. */
  #position = '';
  /** From an interruption until it is checked: the read markers before it, and the archive IDs received after it. */
  #gap?: { markers: Map<string, string>, received: Set<string> };
  #session: Sources;

  constructor(session: Sources) { this.#session = session; }

  /** Records that nothing is missing up to an archive ID. */
  complete(sid: string): void {
    this.#position = sid;
    this.#gap = undefined;
  }

  /** Takes a live message's ID in the user's archive. */
  received(sid: string): void {
    if (!this.#gap) this.#position = sid;
    else if (this.#gap.received.size < maxEntries) this.#gap.received.add(sid);
  }

  interrupt(markers: Map<string, string>): void { this.#gap ??= { markers: new Map(markers), received: new Set() }; }

  /** Returns the archive's newest ID if nothing was missed, and undefined if something was or may have been. */
  async check(): Promise<string | undefined> {
    const session = this.#session, gap = this.#gap, after = this.#position;
    const answers = await Promise.all([session.archive.page({ after, max: maxEntries }), session.loadMarkers(maxMarkers)]).catch(() => undefined);
    if (!gap || !answers) return undefined;

    const [page, markers] = answers;
    const whole = page.complete && page.stable !== false;
    const known = page.results.every(({ sid, el }) => gap.received.has(sid) || el.getAttribute('from') === session.stream.jid);
    const unchanged = markers.every(({ jid, sid }) => gap.markers.get(jid) === sid);
    return whole && known && unchanged ? page.last || after : undefined;
  }
}
