// The user's block list (XEP-0191). The server enforces it and pushes changes to every client that has read it.

import { bare } from './message.js';
import { child, children, ns, xml } from './xml.js';

const jids = (el) => children(el, 'item').map((item) => item.getAttribute('jid'));

export class Blocking {
  constructor(session) {
    this.session = session;
    this.all = new Set(); // JIDs and domains
    this.supported = false;
  }

  async load() {
    this.all = new Set(jids(child(await this.session.stream.get(xml`<blocklist xmlns='${ns.blocking}'/>`), 'blocklist')));
    this.supported = true;
    this.session.changed();
  }

  /** The entry that blocks a JID, which may be its whole domain; undefined if there is none. */
  entry(jid) { return [jid, bare(jid), bare(jid).split('@').pop()].find((j) => this.all.has(j)); }

  pushed(el) {
    const changed = jids(el);
    if (el.localName === 'unblock' && !changed.length) this.all.clear();
    for (const jid of changed) this.#apply(jid, el.localName === 'block');
    this.session.changed();
  }

  async set(jid, blocked) {
    const item = xml`<item jid='${jid}'/>`;
    await this.session.stream.set(blocked ? xml`<block xmlns='${ns.blocking}'>${item}</block>` : xml`<unblock xmlns='${ns.blocking}'>${item}</unblock>`);
    this.#apply(jid, blocked);
    this.session.changed();
  }

  #apply(jid, blocked) { if (blocked) this.all.add(jid); else this.all.delete(jid); }
}
