// Calls from the user's desk phone: an ad-hoc command (XEP-0050) that the server lists while remote call control is on.

import { child, children, ns, xml } from './xml.js';

const commands = 'http://jabber.org/protocol/commands';
const node = 'urn:muster:operations#callcontrol.call';

export class DeskPhone {
  constructor(session) { this.session = session; }

  get #server() { return this.session.me.split('@').pop(); }

  /** Whether calls can be placed. The server is asked when the first phone number is shown. */
  get available() {
    if (this.listed === undefined && this.session.stream.online) {
      this.listed = false;
      this.session.stream.get(xml`<query xmlns='${ns.items}' node='${commands}'/>`, this.#server).then((answer) => {
        this.listed = children(child(answer, 'query'), 'item').some((item) => item.getAttribute('node') === node);
        this.session.changed();
      }, () => {});
    }
    return this.listed;
  }

  async call(number) {
    const run = async (attributes, content) => child(await this.session.stream.set(xml`<command xmlns='${commands}' node='${node}' ${attributes}>${content}</command>`, this.#server), 'command');
    const started = await run(xml`action='execute'`);
    const done = await run(xml`action='complete' sessionid='${started.getAttribute('sessionid')}'`,
      xml`<x xmlns='${ns.data}' type='submit'><field var='number'><value>${number}</value></field></x>`);
    const failure = children(done, 'note').find((note) => note.getAttribute('type') === 'error');
    if (failure) throw new Error(failure.textContent);
  }
}
