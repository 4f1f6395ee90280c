// Opens the WebSocket of a stream. A browser cannot tell an unreachable node from a busy one, which queues connections
// before the TLS handshake. So an unanswered connection keeps its place while the next node is tried, and the first to open wins.

/** Milliseconds after which the next node is tried as well. */
export const headStart = 4000;
/** Milliseconds for a node to answer. It queues a connection for at most 15 seconds. */
export const connectTime = 20_000;
/** A connection that is closed after this many milliseconds was probably queued. Most network errors come sooner. */
export const queuedTime = 12_000;
/** Milliseconds, at most, for which a node is spared each time that it has queued a connection and then closed it. */
export const busyPauses = [15_000, 30_000, 60_000];

export interface Connection { url: string, socket: WebSocket }

/** Returns URLs in random order, so that the clients of a failed node spread over the others. */
export function shuffled(urls: string[]): string[] {
  return urls.map((url) => ({ url, key: Math.random() })).sort((a, b) => a.key - b.key).map(({ url }) => url);
}

export class Dialer {
  #pending = new Map<string, { socket: WebSocket, timer: ReturnType<typeof setTimeout> }>();
  #busy = new Map<string, { refusals: number, until: number }>();
  #opened?: Connection;
  /** Set while dial waits. */
  #changed?: () => void;
  #ready: () => void;

  /** ready is called when a connection opens between two calls of dial. The next call returns it. */
  constructor(ready: () => void) { this.#ready = ready; }

  /** Whether a connection may still open. */
  get waiting(): boolean { return this.#pending.size > 0; }

  /**
   * Connects to a URL, and returns the first connection that opens, which may be an earlier one. It fails when that URL
   * has failed or had its head start. Without a URL, it waits for all earlier connections.
   */
  async dial(url?: string): Promise<Connection> {
    if (!url) await this.#until(() => !this.waiting, connectTime);
    else if (!this.#opened && !this.#pending.has(url) && !this.#isBusy(url)) {
      this.#connect(url);
      await this.#until(() => !this.#pending.has(url), headStart);
    }

    const opened = this.#opened;
    this.#opened = undefined;
    if (!opened) throw new Error('no answer');
    return opened;
  }

  /** Abandons the connections that have not opened, and forgets which nodes were busy. */
  close(): void {
    this.#busy.clear();
    for (const url of this.#pending.keys()) this.#remove(url)?.close();
    this.#changed?.();
  }

  #connect(url: string) {
    const socket = new WebSocket(url, 'xmpp');
    const fail = () => {
      this.#remove(url)?.close();
      this.#changed?.();
    };
    this.#pending.set(url, { socket, timer: setTimeout(fail, connectTime) });

    const began = Date.now();
    socket.onclose = () => {
      if (Date.now() - began > queuedTime) this.#spare(url);
      fail();
    };
    socket.onopen = () => {
      const awaited = !!this.#changed;
      this.#opened = { url, socket };
      this.#remove(url);
      this.close();
      if (!awaited) this.#ready();
    };
  }

  #isBusy(url: string): boolean { return Date.now() < (this.#busy.get(url)?.until ?? 0); }

  #spare(url: string): void {
    const refusals = this.#busy.get(url)?.refusals ?? 0;
    const longest = busyPauses[Math.min(refusals, busyPauses.length - 1)];
    this.#busy.set(url, { refusals: refusals + 1, until: Date.now() + Math.random() * longest });
  }

  #remove(url: string) {
    const { socket, timer } = this.#pending.get(url) ?? {};
    this.#pending.delete(url);
    clearTimeout(timer);
    if (socket) socket.onopen = socket.onclose = null;
    return socket;
  }

  #until(done: () => boolean, limit: number) {
    return new Promise<void>((resolve) => {
      const finish = () => {
        clearTimeout(timer);
        this.#changed = undefined;
        resolve();
      };
      const timer = setTimeout(finish, limit);
      this.#changed = () => { if (done()) finish(); };
      this.#changed();
    });
  }
}
