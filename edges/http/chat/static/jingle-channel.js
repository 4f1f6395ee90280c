// Sends the Jingle actions of one session (XEP-0166), and repeats them while either party fails over to another node.

import { ns, xml } from './xml.js';

const retryDelay = 2000;
const infoTimeout = 10_000; // ms; every client tolerates a repeated informational action
const maxAttempts = 45;
const temporary = ['offline', 'timeout', 'service-unavailable', 'recipient-unavailable', 'remote-server-timeout'];

/** @type {Record<string, string>} Jingle's error conditions, and the stanza errors that carry them. */
const stanzaErrors = { 'unknown-session': 'item-not-found', 'tie-break': 'conflict', 'out-of-order': 'unexpected-request' };

/** @type {(stream: any, iq: Element, error?: string) => void} */
export const acknowledge = (stream, iq, error) => {
  const detail = error && stanzaErrors[error] && xml`<${error} xmlns='urn:xmpp:jingle:errors:1'/>`;
  const body = error && xml`<error type='cancel'><${stanzaErrors[error] ?? error} xmlns='${ns.stanzas}'/>${detail}</error>`;
  stream.send(xml`<iq type='${error ? 'error' : 'result'}' id='${iq.getAttribute('id')}' to='${iq.getAttribute('from')}'>${body}</iq>`);
};

export class JingleChannel {
  closed = false;

  /**
   * @param {any} stream
   * @param {string} sid
   * @param {string} peer full JID
   * @param {{room: string, own: string}} [group] the room of a group call (XEP-0272), and the JID by which the peer knows this device
   */
  constructor(stream, sid, peer, group) {
    this.group = group;
    this.stream = stream;
    this.sid = sid;
    this.peer = peer;
  }

  /**
   * @param {string} action
   * @param {() => unknown} body called for each attempt; false if the action has become obsolete
   * @returns {Promise<{condition: string, text?: string, element?: Element} | undefined>} the error, if there is one
   */
  async send(action, body, attempts = maxAttempts) {
    const role = action === 'session-initiate' ? 'initiator' : action === 'session-accept' && 'responder';
    const timeout = action.endsWith('-info') ? infoTimeout : undefined;
    for (;;) {
      const content = (!this.closed || action === 'session-terminate') && body();
      if (content === false) return undefined;
      const party = role && xml` ${role}='${this.group?.own ?? this.stream.jid}'`;
      const muji = role && this.group && xml`<muji xmlns='${ns.muji}' room='${this.group.room}'/>`;
      const jingle = xml`<jingle xmlns='${ns.jingle}' action='${action}' sid='${this.sid}'${party}>${content}${muji}</jingle>`;
      const id = crypto.randomUUID(); // a third party cannot guess it to forge the response
      const error = await this.stream.request('set', jingle, this.peer, timeout, id).then(() => undefined, (/** @type {unknown} */ e) => e);
      if (!error || !(error.type === 'wait' || temporary.includes(error.condition)) || !--attempts || this.stream.state === 'ended') return error;
      await new Promise((resolve) => { setTimeout(resolve, retryDelay); });
    }
  }

  /** @param {string} reason */
  terminate(reason) {
    this.closed = true;
    this.send('session-terminate', () => xml`<reason><${reason}/></reason>`);
  }
}
