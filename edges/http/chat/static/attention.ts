// How much attention the user pays to this tab. Read markers, alerts and the Away status all follow this one value.

import { signal } from '@preact/signals';

/** reading: the tab has the focus and had input within a minute. present: there was input within ten minutes. */
export type Level = 'reading' | 'present' | 'absent';

interface IdleDetector extends EventTarget {
  userState: 'active' | 'idle' | null;
  screenState: 'locked' | 'unlocked' | null;
  start(options: { threshold: number, signal: AbortSignal }): Promise<void>;
}
declare const IdleDetector: { new(): IdleDetector, requestPermission(): Promise<PermissionState> } | undefined;

/** What a tab tells the browser's other tabs. reading is the JID of the conversation that it marks as read. */
interface Report { tab: string, input: number, reading?: string }

interface Host {
  /** The open conversation, while its messages can be marked as read. */
  conversation(): string | undefined;
  changed(): void;
}

const readingFor = 60_000; // ms; also the least threshold that IdleDetector accepts
const presentFor = 10 * 60_000;
const reportEvery = 10_000; // ms between reports of input to other tabs

// There is no scroll event here, because the page also scrolls by itself. Screen readers send only clicks.
const inputEvents = ['keydown', 'input', 'pointerdown', 'click', 'wheel', 'touchmove', 'hashchange'];

export class Attention {
  /** Whether the browser reports system-wide input and the screen lock. */
  readonly detection = signal<PermissionState | 'unsupported'>('unsupported');

  /** Whether the page is being closed or reloaded. Its session outlives it for a while, and must not pass for one in use. */
  closed = false;

  readonly #host: Host;
  readonly #tab = crypto.randomUUID();
  readonly #stopped = new AbortController();
  readonly #others = new Map<string, Report>();
  #input = Date.now(); // in this tab, or system-wide
  #pointer = '';
  #level?: Level;
  #reported?: Report;
  #channel?: BroadcastChannel;
  #detector?: IdleDetector;
  #detecting?: AbortController;
  #systemActive = false;

  constructor(host: Host) { this.#host = host; }

  /** The time of the last input that this browser knows of. */
  get lastInput(): number { return Math.max(this.#ownInput, ...[...this.#others.values()].map((report) => report.input)); }

  get #ownInput() { return this.#systemActive ? Date.now() : this.#input; }

  get value(): Level {
    if (this.#detector?.screenState === 'locked' || Date.now() - this.lastInput > presentFor) return 'absent';
    const inFront = !this.closed && document.visibilityState === 'visible' && document.hasFocus();
    return inFront && Date.now() - this.#ownInput <= readingFor ? 'reading' : 'present';
  }

  /** Whether the user is reading a conversation, in any tab. */
  reads(jid: string): boolean {
    return this.#reading === jid || [...this.#others.values()].some((report) => report.reading === jid && Date.now() - report.input <= readingFor);
  }

  get #reading() { return this.value === 'reading' ? this.#host.conversation() : undefined; }

  /** Starts to follow input, and shares it with the tabs of the same user. */
  start(user: string): void {
    const options = { capture: true, passive: true, signal: this.#stopped.signal };
    for (const type of inputEvents) window.addEventListener(type, () => this.touched(), options);
    window.addEventListener('pointermove', ({ screenX, screenY }) => {
      const at = `${screenX} ${screenY}`; // browsers repeat the position when the page moves under a resting pointer
      if (at !== this.#pointer) this.touched();
      this.#pointer = at;
    }, options);
    const ownEvents = { signal: options.signal };
    window.addEventListener('focus', () => this.touched(), ownEvents);
    window.addEventListener('blur', () => this.refresh(), ownEvents);
    for (const type of ['pagehide', 'pageshow']) {
      window.addEventListener(type, () => {
        this.closed = type === 'pagehide';
        this.#level = undefined;
        this.refresh();
      }, ownEvents);
    }
    document.addEventListener('visibilitychange', () => (document.visibilityState === 'visible' ? this.touched() : this.refresh()), ownEvents);
    this.#channel = new BroadcastChannel(`muster-chat attention ${user}`);
    this.#channel.onmessage = ({ data }: MessageEvent<Report>) => {
      for (const [tab, { input }] of this.#others) if (input < data.input - presentFor) this.#others.delete(tab);
      this.#others.set(data.tab, data);
      this.refresh();
    };
    void this.#followPermission();
    this.refresh();
  }

  stop(): void {
    this.#report(undefined);
    this.#stopped.abort();
    this.#detecting?.abort();
    this.#channel?.close();
    this.#channel = undefined;
  }

  /** Records input. */
  touched(): void {
    if (this.value !== this.#level) this.#level = undefined; // it has lapsed since the last refresh
    this.#input = Date.now();
    this.refresh();
  }

  /** Reports a change to the host and to other tabs. Call it periodically, and when another conversation is opened. */
  refresh(): void {
    const reading = this.#reading, level = this.value;
    if (reading !== this.#reported?.reading || this.#ownInput - (this.#reported?.input ?? 0) >= reportEvery) this.#report(reading);
    if (level === this.#level) return;
    this.#level = level;
    this.#host.changed();
  }

  #report(reading: string | undefined) {
    this.#channel?.postMessage(this.#reported = { tab: this.#tab, input: this.#ownInput, reading });
  }

  /** Asks for the permission to detect idleness. Browsers allow that only in response to a click. */
  async requestDetection(): Promise<void> {
    if (typeof IdleDetector !== 'undefined') await this.#detect(await IdleDetector.requestPermission());
  }

  async #followPermission() {
    if (typeof IdleDetector === 'undefined') return;
    const status = await navigator.permissions.query({ name: 'idle-detection' as PermissionName }).catch(() => undefined);
    status?.addEventListener('change', () => void this.#detect(status.state), { signal: this.#stopped.signal });
    if (status) await this.#detect(status.state);
  }

  async #detect(permission: PermissionState) {
    this.#detecting?.abort();
    this.#input = this.#ownInput;
    [this.#detector, this.#systemActive] = [undefined, false];
    this.detection.value = permission;
    if (permission !== 'granted' || typeof IdleDetector === 'undefined' || this.#stopped.signal.aborted) return;
    const detector = this.#detector = new IdleDetector(), { signal: aborted } = this.#detecting = new AbortController();
    detector.addEventListener('change', () => {
      const active = detector.userState === 'active' && detector.screenState !== 'locked';
      if (this.#systemActive && !active) this.#input = Math.max(this.#input, Date.now() - (detector.userState === 'idle' ? readingFor + 1 : 0));
      this.#systemActive = active;
      this.refresh();
    }, { signal: aborted });
    await detector.start({ threshold: readingFor, signal: aborted }).catch(() => { if (!aborted.aborted) this.detection.value = 'denied'; });
  }
}
