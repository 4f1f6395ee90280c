// Derives alerts from the conversations: a wanted message raises one while it is unread, and the read marker withdraws it.
// It does not matter whether a message arrived live or was found after a reconnection. Web Push has the same rule.

import { signal } from '@preact/signals';
import type { Attention } from './attention.ts';
import { chime } from './chime.ts';
import type { Conversation } from './conversation.js';
import type { Conversations } from './conversations.js';
import { HeldAlerts } from './held-alerts.ts';
import { resource } from './message.js';
import { readInvite } from './muji.ts';
import { notificationLevel } from './notification-level.js';
import { closeAlerts, forgetAlerts, setBadge, setQuiet, showAlert, type Alert, type Display, type Kind, type Subject } from './notifications.ts';
import type { Pauses } from './pauses.ts';
import type { People } from './people.js';
import type { Preferences } from './preferences.ts';
import type { Rooms } from './rooms.js';
import type { Stream } from './stream.js';
import { summary } from './summary.ts';
import { tr, trn } from './texts.ts';
import type { Message } from './timeline.js';

interface Session {
  announcements: { all: unknown[] };
  attention: Attention;
  me: string;
  mood: string;
  pauses: Pauses;
  people: People;
  preferences: Preferences;
  push: { sync(): unknown };
  rooms: Rooms;
  settings: { sound: boolean, notify: string, alertBannerDismissed?: boolean };
  status: { alertChoices: unknown };
  stream: Stream;
  talks: Conversations;
  name(jid: string): string;
  watching(): boolean;
}

/** A conversation with unread messages, as of the last update. */
interface Known {
  /** The messages that have raised an alert, or never will. */
  handled: Set<string>;
  wanted: number;
  marker: string;
  /** The inputs of the last update. */
  unread?: Message[];
  level?: string;
  /** Whether the newest messages were requested, to find a mention that the server has counted. */
  requested?: boolean;
  /** The message that the notification shows. */
  shown?: string;
}

const updateDelay = 50; // ms in which changes are combined, such as a message and the marker that follows it
const maxCatchUp = 5000; // ms for which alerts wait for the read markers after a reconnection
const clockSkew = 5 * 60_000; // ms by which the browser's clock may be ahead of the server's

const currentPermission = () => globalThis.Notification?.permission ?? 'unsupported';
const idOf = (m: Message) => m.sid ?? (m.id || m.key);

/** Whether notifications may include the text of a message (chat.notify_text). */
export const withText = (): boolean => document.documentElement.hasAttribute('data-preview');

function open(tag: string) {
  window.focus();
  if (tag.startsWith('#') && tag !== '#') location.hash = tag;
}

export class Alerts {
  /** The browser's permission to display notifications. */
  readonly permission = signal<NotificationPermission | 'unsupported'>(currentPermission());

  readonly #session: Session;
  readonly #stopped = new AbortController();
  readonly #known = new Map<string, Known>();
  readonly #held: HeldAlerts;
  #started?: number;
  #first = true;
  #scheduled = false;
  #catchingUp = 0;
  #sweep = true; // notifications may be left over, such as pushed ones
  #invitations = 0;
  #badge?: number;
  #asked = false;

  constructor(session: unknown) {
    this.#session = session as Session;
    this.#held = new HeldAlerts(() => this.#pause(), (jids) => this.#sumUp(jids));
  }

  start(): void {
    const options = { signal: this.#stopped.signal }, follow = () => this.#permissionChanged();
    this.#started = Date.now();
    navigator.serviceWorker?.addEventListener('message', ({ data }) => open(data.open), options);
    window.addEventListener('focus', () => { this.#sweep = true; follow(); this.changed(); }, options);
    navigator.permissions?.query({ name: 'notifications' }).then((status) => status.addEventListener('change', follow, options), () => {});
  }

  stop(): void {
    this.#stopped.abort();
    this.#held.stop();
  }

  /** Removes this browser's notifications, badge and ledger at logout. */
  async clear(): Promise<void> {
    setBadge(0);
    await closeAlerts(await this.#display(), () => true);
    await forgetAlerts();
  }

  /** The number of conversations and announcements that need attention, for the title and the application badge. */
  get count(): number {
    const { talks, announcements, preferences } = this.#session;
    return [...talks.all.values()].filter((talk) => this.#wanted(talk) > 0 || preferences.markedUnread(talk.jid)).length + announcements.all.length;
  }

  /** Asks for the permission to display notifications. */
  async requestPermission(): Promise<void> {
    this.#asked = true;
    await Notification.requestPermission();
    this.#permissionChanged();
  }

  /** Asks once, when the user does something that makes notifications useful. */
  suggest(): void {
    const { notify, alertBannerDismissed } = this.#session.settings;
    if (currentPermission() === 'default' && !this.#asked && notify !== 'never' && !alertBannerDismissed) this.requestPermission().catch(() => {});
  }

  #permissionChanged() {
    if (this.permission.peek() === currentPermission()) return;
    this.permission.value = currentPermission();
    void this.#session.push.sync();
  }

  /** Displays an alert, unless the user has turned them off. A call has its own ringtone. */
  show(alert: Alert): void {
    if (this.#session.settings.notify === 'never') return;
    this.#raise(alert).catch(() => {}); // a browser that cannot display it has still played the sound
  }

  /** Displays a conversation's alert, unless the user's alerts are paused. due says whether it still has its reason; duty is the one that was called. */
  interrupt(alert: Alert & { jid: string }, due: () => boolean = () => true, duty?: string): void {
    void this.#session.pauses.own(duty ?? alert.jid).then((pause) => {
      if (this.#stopped.signal.aborted || !due()) return;
      if (pause) this.#held.add(alert.jid, pause);
      else this.show(alert);
    });
  }

  /** Displays a request to notify anyway, which the server has granted. */
  attention(jid: string): void {
    const s = this.#session;
    if (notificationLevel(s, jid) !== 'never' && !s.attention.reads(jid)) this.show({ kind: 'chat', jid, title: s.name(jid), body: tr`Needs your attention` });
  }

  /** A pause does not end while the server cannot be asked. */
  async #pause() { return this.#session.stream.online ? this.#session.pauses.own() : { granted: [] }; }

  /** A page that is opened during a pause sums up what is unread, like one that was open all the time. */
  async #holdUnread() {
    const { talks, rooms, pauses } = this.#session;
    const jids = [...[...talks.all.values()].filter((talk) => talk.unread).map((talk) => talk.jid), ...rooms.invitations.keys()];
    const pause = jids.length > 0 && await pauses.own();
    if (pause && !this.#stopped.signal.aborted) for (const jid of jids) this.#held.add(jid, pause);
  }

  #sumUp(jids: string[]) {
    const { talks, rooms } = this.#session;
    const messages = jids.flatMap((jid) => talks.all.get(jid) ?? []).reduce((sum, talk) => sum + this.#wanted(talk), 0);
    const count = messages + jids.filter((jid) => rooms.invitations.has(jid)).length;
    if (count) this.show({ kind: 'summary', title: tr`Muster chat`, body: trn(count, '{} unread message', '{} unread messages') });
  }

  /** Displays a test notification. Fails if the browser refuses. */
  test(): Promise<void> {
    return this.#raise({ kind: 'other', title: tr`Test notification`, body: tr`Notifications work on this device.` });
  }

  /** Closes a conversation's notification of one kind. */
  close(jid: string, kind: Kind): void { this.#close((subject) => subject.jid === jid && subject.kind === kind); }

  #close(matches: (subject: Subject) => boolean) { void this.#display().then((display) => closeAlerts(display, matches)); }

  async #raise(alert: Alert) {
    const display = await this.#display();
    await showAlert(alert.requireInteraction ? { ...display, chime: undefined } : display, alert);
  }

  async #display(): Promise<Display> {
    const registration = await navigator.serviceWorker?.getRegistration('/chat/').catch(() => undefined);
    const systemSound = currentPermission() === 'granted' && matchMedia('(pointer: coarse)').matches; // a phone hides a silent notification
    return {
      registration: registration?.active ? registration : undefined,
      icon: document.querySelector<HTMLLinkElement>('link[rel=icon]')?.href ?? '',
      chime: systemSound ? undefined : chime,
      clicked: open,
    };
  }

  /** Holds alerts back until the page has caught up, since another device may have read the messages meanwhile. */
  catchUp(done: Promise<unknown>): void {
    this.#catchingUp++;
    void Promise.race([done.catch(() => {}), new Promise((resolve) => { setTimeout(resolve, maxCatchUp); })]).then(() => {
      this.#catchingUp--;
      this.#sweep = true;
      this.changed();
    });
  }

  /** Schedules an update. The session calls it at every change. */
  changed(): void {
    if (this.#scheduled || this.#started === undefined) return;
    this.#scheduled = true;
    setTimeout(() => {
      this.#scheduled = false;
      if (!this.#stopped.signal.aborted) this.#update();
    }, updateDelay);
  }

  /** Applies the setting for the sound, which Web Push shares. */
  soundChanged(): void { void setQuiet(!this.#session.settings.sound); }

  #update() {
    const { talks, rooms, attention } = this.#session;
    attention.refresh();
    this.#held.follow(this.#pauseBasis());
    if (!talks.ready || this.#catchingUp) return;
    for (const talk of talks.all.values()) if (talk.unread || this.#known.has(talk.jid)) this.#review(talk);
    if (this.#first) void this.#holdUnread();
    this.#first = false;
    if (this.#sweep && talks.sync.loaded || rooms.invitations.size < this.#invitations) {
      this.#sweep = false;
      this.#close((subject) => this.#settled(subject));
    }
    this.#invitations = rooms.invitations.size;
    const { count } = this;
    if (!count && this.#badge) this.#close(({ kind }) => kind === 'summary');
    if (count !== this.#badge) setBadge(this.#badge = count);
  }

  /** Describes what the page knows of the facts from which the server decides on a pause. */
  #pauseBasis() {
    const { me, mood, people, status, stream } = this.#session;
    return JSON.stringify([mood, stream.online, status.alertChoices, [...people.devices.get(me)?.values() ?? []].map(({ show, status: text }) => [show, text])]);
  }

  /** Whether the page knows that a notification has no reason any more. */
  #settled({ kind, jid = '' }: Subject) {
    const { talks, rooms, stream } = this.#session;
    if (!stream.online || kind === 'other') return false;
    if (kind === 'summary') return !this.count;
    return kind === 'invitation' ? !rooms.invitations.has(jid) : !talks.all.get(jid)?.unread;
  }

  #wanted(talk: Conversation) {
    const level = talk.unread ? notificationLevel(this.#session, talk.jid) : 'never';
    return level === 'all' ? talk.unread : level === 'mention' ? talk.mentions : 0;
  }

  #review(talk: Conversation) {
    const { jid, unreadMessages: unread, seen: marker } = talk, level = notificationLevel(this.#session, jid);
    const known: Known = this.#known.get(jid) ?? { handled: new Set(), wanted: 0, marker };
    if (known.unread === unread && known.level === level) return;
    const wanted = this.#wanted(talk), grown = wanted > 0 && (wanted > known.wanted || marker !== known.marker);
    const newest = unread.find((m) => !m.call && !known.handled.has(idOf(m)) && (m.live || grown) && (level === 'all' || (level === 'mention' && m.mentions)));
    const unloaded = !newest && level === 'mention' && wanted > known.wanted && talk.estimated && !this.#first;
    if (unloaded && !talk.history.current && (!known.requested || talk.history.loading)) {
      if (!talk.history.loading) void talk.history.catchUp();
      this.#known.set(jid, Object.assign(known, { requested: true }));
      return;
    }
    if (newest || unloaded) this.#announce(talk, known, newest);
    else if ((known.wanted > 0 && !wanted) || talk.find(known.shown ?? '')?.gone) {
      known.shown = undefined;
      this.#close((subject) => subject.jid === jid && subject.kind !== 'other' && subject.kind !== 'invitation');
    }
    this.#announceMissedCall(talk, known);
    const levelKnown = !talk.room || this.#session.rooms.at(jid)?.features;
    for (const m of unread) if (levelKnown || this.#first || level === 'all' || m.mentions) known.handled.add(idOf(m));
    if (talk.unread) this.#known.set(jid, Object.assign(known, { wanted, marker, unread, level, requested: false }));
    else this.#known.delete(jid);
  }

  #suppressed(talk: Conversation, m?: Message) {
    const beforeLogin = !!m && m.time < (this.#started ?? 0) - (this.#first ? 0 : clockSkew);
    return beforeLogin || this.#session.attention.reads(talk.jid);
  }

  /** Covers a call that never rang here, because the page was disconnected. The ID is the one that notifyCall uses. */
  #announceMissedCall(talk: Conversation, known: Known) {
    const m = talk.unreadMessages.find(({ outcome }) => outcome === 'missed'), id = `missed ${m?.call?.id}`;
    if (!m || known.handled.has(id)) return;
    known.handled.add(id);
    if (!this.#suppressed(talk, m) && !this.#session.watching()) this.interrupt({ kind: 'call', jid: talk.jid, id, title: this.#session.name(talk.jid), body: m.text ?? '' });
  }

  /** Adds a nickname that is not part of the name, because push notifications and other clients show only that. */
  #author(m: Message): string {
    const name: string = this.#session.people.occupantName(m.from, m), nick: string = resource(m.from);
    return name.toLowerCase().includes(nick.toLowerCase()) ? name : `${name} (${nick})`;
  }

  #announce(talk: Conversation, known: Known, m?: Message) {
    const s = this.#session, name = s.name(talk.jid);
    if (this.#suppressed(talk, m)) return;
    known.shown = m?.key;
    this.interrupt({
      kind: talk.room ? 'room' : 'chat', jid: talk.jid, id: m ? idOf(m) : talk.summary?.id,
      title: m && talk.room ? tr`${this.#author(m)} in ${name}` : name,
      body: !m ? tr`You were mentioned.` : readInvite(m.el) ? tr`Voice or video call` : withText() ? summary(m) : tr`New message`,
    }, () => talk.unread > 0 && !m?.gone);
  }
}
