// The user's own status, absence and choices about alerts. They are items of a private PEP node, so that all browsers and the server share them.

import { absenceItem, readAbsence } from './absence.ts';
import { emailItem, emailOffered, readEmailChoice } from './missed-email.ts';
import { alertsItem, readAlertChoices } from './pauses.ts';
import { updateRoomStatus } from './room-status.ts';
import { tongue } from './texts.ts';
import { child, ns, xml } from './xml.js';

/** @typedef {{show: string, line: string, until?: number}} Choice show is auto, free, away or dnd; until is in ms since 1970 */

export const statusNode = 'urn:muster:chat:status';
export const idleNamespace = 'urn:xmpp:idle:1'; // XEP-0319

/** @type {Choice} */
const automatic = { show: 'auto', line: '', until: undefined };

/** @type {(time: number) => string} */
const stamp = (time) => new Date(time).toISOString();

/**
 * @param {string} period minutes, 'today', 'week' (through Sunday), or '' for no expiry
 * @returns {number | undefined}
 */
export function endOf(period, now = new Date()) {
  if (period !== 'today' && period !== 'week') return period ? now.getTime() + Number(period) * 60_000 : undefined;
  return new Date(now.getFullYear(), now.getMonth(), now.getDate() + 1 + (period === 'week' ? (7 - now.getDay()) % 7 : 0)).getTime();
}

export class Status {
  alertChoices = readAlertChoices();
  /** @type {import('./missed-email.ts').EmailChoice | undefined} until it is loaded */
  email;
  #announced = '';
  #choice = automatic;
  /** @type {import('./absence.ts').Absence | undefined} */
  #absence;

  /** @param {any} session */
  constructor(session) { this.session = session; }

  /** @returns {Choice} */
  get choice() {
    const { until } = this.#choice;
    return until && until <= Date.now() ? automatic : this.#choice;
  }

  /** @returns {import('./absence.ts').Absence | undefined} */
  get absence() { return (this.#absence?.until ?? Infinity) > Date.now() ? this.#absence : undefined; }

  /** @param {import('./absence.ts').Absence | undefined} absence */
  async setAbsence(absence) {
    await this.session.publish(statusNode, 'absence', absenceItem(absence));
    this.#absence = absence;
    this.session.changed();
  }

  /** @param {import('./pauses.ts').AlertChoices} choices */
  async setAlertChoices(choices) {
    await this.session.publish(statusNode, 'alerts', alertsItem(choices));
    this.alertChoices = choices;
    this.session.changed();
  }

  /** @param {string} after */
  async setEmail(after) {
    const email = { after, language: tongue() };
    await this.session.publish(statusNode, 'email', emailItem(email));
    this.email = email;
    this.session.changed();
  }

  /** Lets the emails about missed messages have this page's language. */
  shareLanguage() {
    if (emailOffered() && this.email && this.email.language !== tongue()) this.setEmail(this.email.after).catch(() => {}); // the next login repeats it
  }

  get #idle() { return this.session.attention.value === 'absent'; }

  /** Whether another device is in use. Idle clients say so even while they are available, so two cannot keep each other available. */
  get #activeElsewhere() {
    const { people, me, stream } = this.session;
    const browser = stream.jid?.split('/').pop(); // its tabs share the end of their resources, and their attention
    return [...people.devices.get(me) ?? []].some(([resource, { show, idle }]) => resource.split('/').pop() !== browser
      && !/^(Status|phone-[0-9a-f]+)$/.test(resource) && !idle && show !== 'away' && show !== 'xa');
  }

  /** @returns {string} free, away or dnd */
  get mood() {
    const { show } = this.choice;
    return show !== 'auto' ? show : this.#idle && !this.#activeElsewhere ? 'away' : 'free';
  }

  #presence() {
    const { mood, choice: { show, line, until } } = this;
    return String(xml`<presence>${[
      mood !== 'free' && xml`<show>${mood}</show>`,
      line && xml`<status>${line}</status>`,
      until && xml`<expires xmlns='${ns.chat}' at='${stamp(until)}'/>`,
      show !== 'away' && (this.#idle || this.session.attention.closed) && xml`<idle xmlns='${idleNamespace}' since='${stamp(this.session.attention.lastInput)}'/>`,
    ]}<c xmlns='${ns.caps}' hash='sha-1' node='urn:muster:chat' ver='${this.session.caps}'/></presence>`);
  }

  announce() { this.session.stream.send(this.#announced = this.#presence()); }

  /** Sends the presence if it has changed. */
  update() {
    if (!this.#announced || !this.session.stream.online) return;
    updateRoomStatus(this.session);
    if (this.#presence() === this.#announced) return;
    this.announce();
    this.session.changed();
  }

  /**
   * A choice does not wait for the connection, because it would then replace a later one from another device.
   * @param {Choice} wanted
   */
  async choose(wanted) {
    const choice = wanted.show === 'auto' && !wanted.line ? automatic : wanted, { show, line, until } = choice;
    await this.session.publish(statusNode, 'current', xml`<status xmlns='${ns.chat}' show='${show}'${until && xml` until='${stamp(until)}'`}>${line}</status>`);
    this.#apply(choice);
  }

  /** @param {Choice} choice */
  #apply(choice) {
    this.#choice = choice;
    this.update();
    this.session.changed();
  }

  /** Updates the presence after a change of attention, or of the time. */
  sync() {
    const { stream, domain } = this.session;
    this.update();
    // The server holds back presence for a hidden tab (XEP-0352) until it sends something else.
    if (this.#idle && this.choice.show === 'auto' && this.mood === 'free') stream.get(xml`<ping xmlns='${ns.ping}'/>`, domain).catch(() => {});
  }

  /**
   * @param {Element[]} items of the node
   * @param {boolean} [all] whether they are all that it has
   */
  takeItems(items, all = false) {
    const named = (/** @type {string} */ id) => items.find((item) => item.getAttribute('id') === id);
    const [current, absence, alerts, email] = ['current', 'absence', 'alerts', 'email'].map(named);
    if (absence || all) this.#absence = absence && readAbsence(absence);
    if (alerts || all) this.alertChoices = readAlertChoices(alerts);
    if (email || all) this.email = readEmailChoice(email);
    if (current || all) this.take(current);
    if (all) this.shareLanguage();
  }

  /** @param {Element | null | undefined} item the stored status, if there is any */
  take(item) {
    const el = child(item, 'status', ns.chat), show = el?.getAttribute('show');
    const valid = ['auto', 'free', 'away', 'dnd'].includes(show);
    this.#apply(valid ? { show, line: el.textContent.trim(), until: Date.parse(el.getAttribute('until')) || undefined } : automatic);
    if (this.session.settings.show) this.#inherit(!!item).catch(() => {}); // the next login repeats it
  }

  /**
   * Moves a status that an earlier release has stored in this browser to the account.
   * @param {boolean} outdated whether the account has one
   */
  async #inherit(outdated) {
    const { show, line = '', until } = this.session.settings;
    if (!outdated && (show !== 'auto' || line)) await this.choose({ show, line, until });
    this.session.set({ show: undefined, line: undefined, until: undefined, unsaved: undefined });
  }
}
