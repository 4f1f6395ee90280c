// The one place that displays notifications, for the page and the service worker.
//
// Tabs and Web Push learn of the same message independently. Under a Web Lock, the first of them enters it in a ledger and
// alerts the user. The ledger is in the Cache API, which all of them share, and holds only digests.

export type Kind = 'chat' | 'room' | 'invitation' | 'call' | 'summary' | 'other';

export interface Alert {
  kind: Kind;
  /** The conversation that a click opens. It has one notification at a time. */
  jid?: string;
  /** The same in every tab and in Web Push, such as an archive ID. Without it, the alert is always new. */
  id?: string;
  title: string;
  body: string;
  requireInteraction?: boolean;
}

/** What a displayed notification is about. One from an earlier release has no data, and counts as a chat. */
export interface Subject { kind: Kind, jid?: string, id?: string, brief?: boolean }

export interface Display {
  registration?: ServiceWorkerRegistration;
  icon: string;
  /** Plays the page's sound, and returns false if it cannot. */
  chime?: () => boolean;
  /** Handles a click on a notification that no service worker displays. */
  clicked?: (tag: string) => void;
}

interface Ledger { alerted: string[], quiet?: boolean, displayedAt?: number }

const ledgerName = 'muster-alerts', ledgerURL = '/chat/alerts';
const maxLedger = 500; // alerts
const lockTimeout = 5000; // ms, after which an alert is displayed at the risk of a duplicate
const settleTime = 1000; // ms; Chromium forgets a notification if the list is read before the system displays it
const briefly = 5000; // ms; browsers look for the notification of a push within three seconds

let ledger: Ledger = { alerted: [] }; // the only copy where storage is unavailable
let queue: Promise<unknown> = Promise.resolve();
const ownNotifications = new Map<string, Notification>();

const tagOf = ({ jid, kind }: Subject) => (jid ? `#${encodeURIComponent(jid)}` : kind);

function subjectOf({ data, tag }: Notification): Subject {
  return data ?? { kind: 'chat', jid: decodeURIComponent(tag.slice(1)) };
}

/** Runs a task after this context's earlier ones, and while no other tab or worker runs one. */
function exclusively<T>(task: () => Promise<T>): Promise<T> {
  const result = queue.then(async () => {
    let started = false;
    const run = () => { started = true; return task(); };
    if (!navigator.locks) return task();
    return await navigator.locks.request(ledgerName, { signal: AbortSignal.timeout(lockTimeout) }, run).catch((error) => {
      if (started) throw error;
      return task();
    });
  });
  queue = result.catch(() => {});
  return result;
}

async function loadLedger() {
  try { ledger = await (await caches.match(ledgerURL, { cacheName: ledgerName }))?.json() ?? ledger; } catch { /* the copy in memory applies */ }
}

async function saveLedger() {
  try { await (await caches.open(ledgerName)).put(ledgerURL, Response.json(ledger)); } catch { /* likewise */ }
}

/** Enters an alert in the ledger, and returns whether it is new. */
async function claim(alert: Alert) {
  await loadLedger();
  if (!alert.id) return true;
  const digest = await crypto.subtle.digest('SHA-256', new TextEncoder().encode(`${tagOf(alert)} ${alert.id}`));
  const key = new DataView(digest).getBigUint64(0).toString(36);
  if (ledger.alerted.includes(key)) return false;
  ledger.alerted = [...ledger.alerted.slice(1 - maxLedger), key];
  await saveLedger();
  return true;
}

/** Turns the sound of all alerts in this browser off or on. */
export const setQuiet = (quiet: boolean): Promise<void> => exclusively(async () => {
  await loadLedger();
  if (quiet === !!ledger.quiet) return;
  ledger.quiet = quiet;
  await saveLedger();
});

export const forgetAlerts = (): Promise<void> => exclusively(async () => {
  ledger = { alerted: [] };
  await globalThis.caches?.delete(ledgerName).catch(() => {});
});

async function displayed({ registration }: Display) {
  await loadLedger();
  const age = Date.now() - (ledger.displayedAt ?? 0);
  if (registration && Math.abs(age) < settleTime) await new Promise((resolve) => { setTimeout(resolve, settleTime - Math.max(age, 0)); });
  return [...await registration?.getNotifications().catch(() => []) ?? [], ...ownNotifications.values()];
}

async function display(where: Display, alert: Omit<Alert, keyof Subject>, data: Subject, sound: { renotify: boolean, silent: boolean }) {
  const tag = tagOf(data);
  const options = { body: alert.body, requireInteraction: alert.requireInteraction, tag, data, icon: where.icon, ...sound };
  try {
    if (where.registration) {
      await where.registration.showNotification(alert.title, options);
      ledger.displayedAt = Date.now();
      return await saveLedger();
    }
  } catch (error) {
    if (!where.clicked) throw error; // a page can still display it, for example while its worker is being replaced
  }
  const notification = new Notification(alert.title, options);
  notification.onclick = () => { where.clicked?.(tag); notification.close(); };
  ownNotifications.set(tag, Object.defineProperty(notification, 'data', { value: data }));
}

/** Alerts the user, unless another tab or Web Push has done so. Without permission, there is only the sound. */
export const showAlert = (where: Display, alert: Alert): Promise<void> => exclusively(async () => {
  if (!await claim(alert)) return;
  if (globalThis.Notification?.permission === 'granted') await raise(where, alert, true);
  else if (!ledger.quiet) where.chime?.();
});

async function raise(where: Display, alert: Alert, renotify: boolean) {
  const { kind, jid, id } = alert;
  const silent = !!ledger.quiet || !renotify || !!where.chime?.();
  await display(where, alert, { kind, jid, id }, { renotify, silent });
}

/**
 * Displays a pushed alert. A push implies the permission, which the workers of some phones cannot read.
 * pageOpen: a tab may already have announced a call, which has no ID.
 */
export const showPushed = (where: Display, alert: Alert, pageOpen: boolean): Promise<void> => exclusively(async () => {
  if (await claim(alert)) await raise(where, alert, !!alert.id || !pageOpen);
  else await acknowledge(where, alert, () => true);
});

/** Replaces the notification of a message that was read on another device by a short notice. */
export const withdrawPushed = (where: Display, notice: Alert): Promise<void> => exclusively(async () => {
  await claim(notice); // a tab that catches up has nothing to announce
  await acknowledge(where, notice, ({ id }) => id !== notice.id);
});

/**
 * Browsers end the subscription of a site whose pushes display nothing. This repeats the conversation's notification silently
 * if it stays, and otherwise displays the alert silently for a few seconds.
 */
async function acknowledge(where: Display, alert: Alert, stays: (subject: Subject) => boolean) {
  const current = (await displayed(where)).find((n) => n.tag === tagOf(alert) && !subjectOf(n).brief && stays(subjectOf(n)));
  const silently = { renotify: false, silent: true };
  if (current) return display(where, current, subjectOf(current), silently);
  await display(where, alert, { kind: alert.kind, jid: alert.jid, brief: true }, silently);
  setTimeout(() => void closeAlerts(where, ({ brief, jid }) => !!brief && jid === alert.jid), briefly);
}

/** Closes the notifications that match, including pushed ones. Returns how many conversations still have one. */
export const closeAlerts = (where: Display, matches: (subject: Subject) => boolean): Promise<number> => exclusively(async () => {
  let left = 0;
  for (const notification of await displayed(where)) {
    const subject = subjectOf(notification);
    if (matches(subject)) {
      notification.close();
      ownNotifications.delete(tagOf(subject));
    } else if (subject.jid && !subject.brief) left++;
  }
  return left;
});

/** Shows a number on the installed application's icon; 0 removes it. */
export function setBadge(count: number): void {
  navigator.setAppBadge?.(count).catch(() => {});
}
