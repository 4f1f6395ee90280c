// The server's ad-hoc commands for users (XEP-0050): calls from the desk phone, meeting links and webhooks.

import { child, children, form, ns, textOf, xml } from './xml.js';

const commands = 'http://jabber.org/protocol/commands';
const prefix = 'urn:muster:operations#';
const listAge = 300_000; // ms after which the list is requested again

/**
 * @typedef {(payload: unknown, to: string) => Promise<Element>} Request
 * @typedef {{me: string, changed(): void, stream: {online: boolean, get: Request, set: Request}}} CommandSession
 */

export class Commands {
  /** @type {(string | null)[]} */
  #nodes = [];
  #requested = 0;

  /** @param {CommandSession} session */
  constructor(session) { this.session = session; }

  get #server() { return this.session.me.slice(this.session.me.indexOf('@') + 1); }

  /**
   * Whether the server lists a command. The page is rendered again when the list arrives.
   * @param {string} name
   */
  offers(name) {
    if (Date.now() - this.#requested > listAge && this.session.stream.online) {
      this.#requested = Date.now();
      this.session.stream.get(xml`<query xmlns='${ns.items}' node='${commands}'/>`, this.#server).then((answer) => {
        this.#nodes = children(child(answer, 'query'), 'item').map((item) => item.getAttribute('node'));
        this.session.changed();
      }, () => {});
    }
    return this.#nodes.includes(prefix + name);
  }

  /**
   * @param {string} name
   * @param {unknown} attributes
   * @param {unknown} [content]
   */
  async #run(name, attributes, content) {
    const request = xml`<command xmlns='${commands}' node='${prefix + name}' ${attributes}>${content}</command>`;
    const result = child(await this.session.stream.set(request, this.#server), 'command');
    const failure = children(result, 'note').find((note) => note.getAttribute('type') === 'error');
    if (failure) throw new Error(failure.textContent ?? '');
    return result;
  }

  /**
   * Runs a command that has a form.
   * @param {string} name
   * @param {Record<string, string>} fields
   * @returns {Promise<Record<string, string[]>>} the values of the result's fields
   */
  async submit(name, fields) {
    const started = await this.#run(name, xml`action='execute'`);
    const result = await this.#run(name, xml`action='complete' sessionid='${started?.getAttribute('sessionid')}'`, form(prefix.slice(0, -1), fields));
    return Object.fromEntries(children(child(result, 'x'), 'field').map((f) => [f.getAttribute('var'), children(f, 'value').map((v) => v.textContent)]));
  }

  /** @param {string} number */
  async callFromDeskPhone(number) { await this.submit('callcontrol.call', { number }); }

  /**
   * @param {string} conversation JID of the room or user for whom the meeting is
   * @returns {Promise<string>} the URL of a new meeting
   */
  async createMeeting(conversation) {
    if (this.offers('meeting.start-in')) return (await this.submit('meeting.start-in', { conversation })).url[0];
    const result = await this.#run('meeting.start', xml`action='execute'`);
    return textOf(children(child(result, 'x'), 'field').find((field) => field.getAttribute('var') === 'url'), 'value');
  }
}
