// This browser's Web Push subscription, for notifications while the chat is closed. worker.js displays them.

import { unsupported } from './conversation-sync.js';
import { keepPage } from './offline.js';
import { toBase64 } from './scram.js';
import { pushLogin } from './store.js';
import { tongue, tr } from './texts.js';
import { child, ns, xml } from './xml.js';

/** @type {(bytes: ArrayBuffer | null) => string} */
const base64url = (bytes) => toBase64(new Uint8Array(bytes ?? [])).replaceAll('+', '-').replaceAll('/', '_').replaceAll('=', '');

/** @type {(endpoint?: string) => boolean} Safari can neither replace nor close a notification, so a withdrawal would be a second one. */
const isApple = (endpoint = '') => new URL(endpoint).hostname.endsWith('.apple.com');

/** Ends the subscription at the push service, which works even while the server is unreachable. */
export async function unsubscribe() {
  const registration = await navigator.serviceWorker?.getRegistration('/chat/');
  await (await registration?.pushManager?.getSubscription())?.unsubscribe();
}

/** In an iPhone's Home Screen app, only the push manager knows of the permission. */
async function permitted() {
  if (globalThis.Notification?.permission === 'granted') return true;
  const registration = await navigator.serviceWorker?.getRegistration('/chat/');
  return await registration?.pushManager?.permissionState({ userVisibleOnly: true }) === 'granted';
}

/** @type {(key: string) => Promise<PushSubscription>} */
async function subscribe(key) {
  if (!(await keepPage())?.pushManager) throw new Error(tr`This browser does not support Web Push.`);
  const { pushManager } = await navigator.serviceWorker.ready;
  const old = await pushManager.getSubscription();
  if (old && base64url(old.options.applicationServerKey) === key) return old;
  await old?.unsubscribe();
  return pushManager.subscribe({ userVisibleOnly: true, applicationServerKey: key });
}

export class WebPush {
  /** The state for the settings dialog; '' if there is nothing to say. */
  note = '';
  #queue = Promise.resolve();
  #started = false;
  /** @type {{token?: string} | undefined} the login token at the last sync, if that succeeded */
  #synced;

  /** @param {any} session */
  constructor(session) { this.session = session; }

  /** Whether a resumed session can do without a sync. */
  get current() { return !!this.#synced && this.#synced.token === this.session.token; }

  /** Makes the subscription match the settings and the login token. */
  sync() {
    const register = async () => {
      const { token } = this.session;
      this.#synced = undefined;
      const note = await this.#register();
      if (note !== undefined) this.#synced = { token };
      return note ?? '';
    };
    return this.#queue = this.#queue.then(register)
      .catch((error) => tr`You are not notified while the chat is closed: ${error.text || error.message}`)
      .then((note) => { this.note = note; this.session.changed(); });
  }

  get #login() { return this.session.sso ?? this.session.agent; }

  /** Ends the subscription, unless a later login in another tab has taken it over. */
  async end() { if (pushLogin.get() === this.#login) await unsubscribe(); }

  /** Ends an earlier login's subscription, which may be another user's. */
  async #takeOver() {
    if (!this.#started && pushLogin.get() !== this.#login) {
      await unsubscribe();
      pushLogin.set(this.#login);
    }
    this.#started = true;
  }

  /** @returns {Promise<string | undefined>} the note; undefined if the server did not answer */
  async #register() {
    const { stream, store, settings, stay, sso, token, userAgent: agent } = this.session;
    if (!await permitted()) return '';
    if (stay || sso) {
      await this.#takeOver();
      if (pushLogin.get() !== this.#login) return '';
    }
    const wanted = settings.notify !== 'never';
    if (!wanted) await this.end();
    const answer = await stream.get(xml`<push xmlns='${ns.chat}'/>`).catch((/** @type {unknown} */ error) => (unsupported(error) ? null : undefined));
    if (answer === undefined) return undefined;
    const key = child(answer, 'push')?.getAttribute('key');
    if (!key) return ''; // the browser contacts its vendor only if the administrator allows it
    if (!wanted) return stream.set(xml`<push xmlns='${ns.chat}' agent='${agent}'/>`).then(() => '');
    if (!sso && !(stay && token)) return tr`To be notified while the chat is closed, choose “Stay logged in on this device” when you log in.`;
    const { endpoint, keys } = (await subscribe(key)).toJSON();
    const issued = store.get('token-issued'), age = issued && Math.max(0, Math.round((Date.now() - issued) / 1000));
    await stream.set(xml`<push xmlns='${ns.chat}' agent='${agent}' sso-session='${sso}' token-age='${age}' language='${tongue()}'
      withdrawals='${String(!isApple(endpoint))}' endpoint='${endpoint}' p256dh='${keys?.p256dh}' auth='${keys?.auth}'/>`);
    return tr`You are also notified while the chat is closed.`;
  }
}
