// Opens the WebSocket of a stream. A browser cannot tell an unreachable node from a busy one, which queues connections
// before the TLS handshake. So an unanswered connection keeps its place while the next node is tried, and the first to open wins.
// Once nodes are known to be busy, the client waits at one of them at a time, in turn.

/** Milliseconds after which the next node is tried as well. */
export const headStart = 4000;
/** Milliseconds for a node to answer. It queues a connection for at most 15 seconds. */
export const connectTime = 20_000;
/** A connection that is closed after this many milliseconds was probably queued. Most network errors come sooner. */
export const queuedTime = 12_000;
/** Milliseconds, at most, for which the busy nodes are spared each time that one has queued a connection and then closed it. */
export const busyPauses = [15_000, 30_000, 60_000];

export interface Connection { url: string, socket: WebSocket }

/** Returns URLs in random order, so that the clients of a failed node spread over the others. */
export function shuffled(urls: string[]): string[] {
  return urls.map((url) => ({ url, key: Math.random() })).sort((a, b) => a.key - b.key).map(({ url }) => url);
}

export class Dialer {
  #pending = new Map<string, { socket: WebSocket, timer: ReturnType<typeof setTimeout> }>();
  /** The nodes that have queued a connection and then closed it, in the order of their turns. */
  #busy: string[] = [];
  #refusals = 0;
  #sparedUntil = 0;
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
    else if (!this.#opened && !this.#pending.has(url) && !this.#isSpared(url)) {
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
    this.#busy = [];
    this.#refusals = 0;
    for (const url of this.#pending.keys()) this.#remove(url)?.close();
    this.#changed?.();
  }

  #connect(url: string) {
    const socket = new WebSocket(url, 'xmpp');
    const fail = (queued: boolean) => {
      this.#noteFailure(url, queued);
      this.#remove(url)?.close();
      this.#changed?.();
    };
    this.#pending.set(url, { socket, timer: setTimeout(() => fail(false), connectTime) });

    const began = Date.now();
    socket.onclose = () => fail(Date.now() - began > queuedTime);
    socket.onopen = () => {
      const awaited = !!this.#changed;
      this.#opened = { url, socket };
      this.#remove(url);
      this.close();
      if (!awaited) this.#ready();
    };
  }

  #isSpared(url: string): boolean {
    return this.#busy.includes(url) && (url !== this.#busy[0] || Date.now() < this.#sparedUntil);
  }

  #noteFailure(url: string, queued: boolean): void {
    const hadTurn = this.#busy.length === 0 || this.#busy[0] === url;
    this.#busy = this.#busy.filter((other) => other !== url);
    if (!queued) return;

    this.#busy.push(url);
    if (!hadTurn) return;

    this.#sparedUntil = Date.now() + Math.random() * busyPauses[Math.min(this.#refusals, busyPauses.length - 1)];
    this.#refusals++;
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
