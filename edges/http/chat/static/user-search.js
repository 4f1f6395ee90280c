// One search of the user directory (XEP-0055), page by page (XEP-0059).

import { groupsNamespace, readGroup } from './user-groups.ts';
import { child, children, form, ns, textOf, xml } from './xml.js';

/** @typedef {{jid: string, name: string, title: string}} User title includes the department */

const pageSize = 100;
const serverLimit = 1000; // results of one search

/** @type {(item: Element) => User} */
function readUser(item) {
  const f = Object.fromEntries(children(item, 'field').map((field) => [field.getAttribute('var'), textOf(field, 'value')]));
  return { jid: f.jid, name: f.nick || [f.first, f.last].join(' ').trim(), title: [f.title, f.department].filter(Boolean).join(', ') };
}

export class UserSearch {
  /** @type {User[]} */
  users = [];
  /** @type {import('./user-groups.ts').UserGroup[]} */
  groups = [];
  /** The number of results that are not loaded yet. */
  remaining = 0;
  /** Whether the server may have more matches than it returns. */
  truncated = false;
  /** @type {Record<string, string>} */
  #fields;
  /** The server's cursor after the loaded users. */
  #last = '';

  /**
   * @param {any} session
   * @param {string} words
   */
  constructor(session, words) {
    this.session = session;
    this.#fields = words.includes('@') ? { email: words } : { nick: words };
  }

  /** Loads the next page. @returns {Promise<void>} */
  async more() {
    const after = this.#last;
    const page = xml`<set xmlns='${ns.rsm}'><max>${pageSize}</max>${after && xml`<after>${after}</after>`}</set>`;
    const request = xml`<query xmlns='${ns.search}'>${form(ns.search, this.#fields)}${page}<groups xmlns='${groupsNamespace}'/></query>`;
    const query = child(await this.session.stream.set(request, `search.${this.session.domain}`), 'query');
    if (after !== this.#last) return; // a concurrent call has loaded this page
    const found = children(child(query, 'x', ns.data), 'item').map(readUser), count = Number(textOf(child(query, 'set'), 'count'));
    this.users.push(...found);
    this.#last = textOf(child(query, 'set'), 'last') || (found.at(-1)?.jid ?? after);
    if (!after) this.groups = children(child(query, 'groups', groupsNamespace), 'group').map(readGroup);
    this.remaining = found.length && Math.max(0, count - this.users.length);
    this.truncated = count >= serverLimit;
  }
}
