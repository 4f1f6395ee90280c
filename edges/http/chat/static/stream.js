// A person's XMPP stream (RFC 7395) that outlives its connections: it is resumed (XEP-0198), at another node if need be.

import { Dialer, connectTime } from './dialer.ts';
import { tr } from './texts.js';
import { child, children, ns, parse, textOf, xml } from './xml.js';
import { bearerToken, fromBase64, hashedToken, plain, scram, toBase64, tokenMechanism } from './scram.js';

const silence = 25_000; // after which a node is asked whether it is there
const patience = 6000; // for its answer
const delayFactor = 4; // times the delay of its recent answers, if that is longer
export const maxPatience = 60_000;
export const pauses = [0, 500, 1000, 2000, 4000, 8000]; // between rounds over all nodes
export const hiddenDelay = 10_000; // at most, before a hidden tab reconnects
const askDelay = 1500; // ms after an unanswered write at which the node is asked whether it is there
const stallDelay = 2500; // ms after that at which the user is told
const answerTime = 30_000; // for a request
const partingTime = 2000; // for a node to make a token void

/** Why a request or a log-in was refused: condition for programs, message for people. */
export class Refused extends Error {
  constructor(condition, text, extra = {}) {
    super(text || condition);
    Object.assign(this, { condition, text }, extra);
  }
}

const notConnected = () => new Refused('offline', tr`Not connected to the server.`);

/** Refuses an action that cannot wait for the connection. */
export function requireConnection(stream) {
  if (!stream.online || stream.stalled) throw notConnected();
}

/** What an error stanza says. */
export function refusal(el) {
  const error = child(el, 'error');
  const condition = children(error, null, ns.stanzas).find((c) => c.localName !== 'text')?.localName ?? 'undefined-condition';
  return new Refused(condition, textOf(error, 'text', ns.stanzas), { type: error?.getAttribute('type'), element: error });
}

/**
 * who: {local, domain, password?, bearer?, token?, agent, tag}. on: functions that are told
 * of online(fresh, moved, sameConnection), offline(), disconnected(), retry(at), ended(reason), token(text), stanza(el), acked(id), stalled(). on.canWait() says whether other clients may reconnect first.
 */
export class Stream {
  /** @type {number | undefined} since when the node has left a write unanswered, once that has lasted some seconds */
  stalled;
  #stallTimer;
  /** By the ID of a stanza that deliver() waits for: its refusal, if one has arrived. */
  #deliveries = new Map();

  constructor(who, nodes, on) {
    Object.assign(this, { who, nodes, on, at: 0, round: 0, state: 'idle', unacked: [], requests: new Map(), handled: 0, acked: 0, previous: '', jid: '' });
    this.serial = Math.random().toString(36).slice(2, 8);
    this.count = 0;
    this.sessions = 0;
    this.patience = patience;
    this.searches = 0;
    this.dialer = new Dialer(() => this.hurry());
  }

  get online() { return this.state === 'online'; }
  get node() { return this.nodes[this.at % this.nodes.length]; }
  id() { return `${this.serial}${++this.count}`; }

  /** Logs in with a password that somebody has just typed. What is wrong is thrown. */
  async start() {
    this.state = 'connecting';
    let last;
    for (let i = 0; i < this.nodes.length || this.dialer.waiting; i++) {
      try {
        await this.#attempt(this.nodes[i]);
        this.ticker = setInterval(() => this.#watch(), 5000);
        return;
      } catch (error) {
        last = error;
        if (error instanceof Refused && !error.elsewhere) break;
      }
    }
    this.#end();
    throw last instanceof Refused ? last : new Refused('unreachable', tr`The server cannot be reached. Is this device connected to the network?`);
  }

  /** Logs in with a token, however long it takes. */
  resume() {
    this.ticker = setInterval(() => this.#watch(), 5000);
    this.#again();
  }

  /** Ends the session, and makes the token void. */
  async stop() {
    if (this.online) {
      this.#write(xml`<presence type='unavailable'/>`);
      this.#write(xml`<close xmlns='${ns.framing}'/>`);
    }
    this.#end();
    if (!this.who.token()) return;
    this.parting = true;
    await Promise.race([this.#attempt(this.node).catch(() => {}), new Promise((r) => { setTimeout(r, partingTime); })]); // without an answer it ends by its age
    this.dialer.close();
    this.socket?.close();
  }

  /** Checks the user's password with a login on another connection. It rejects a wrong one. */
  async verify(password) {
    requireConnection(this);
    const check = new Stream({ ...this.who, password, bearer: undefined, token: () => undefined }, [this.node], {});
    check.parting = true;
    try {
      await check.#attempt(this.node);
    } catch (error) {
      throw error instanceof Refused ? error : notConnected();
    } finally {
      check.#end();
    }
  }

  /** Tries at once: the network is back, or somebody looks. */
  hurry() {
    if (this.online) this.#ask();
    if (this.state !== 'waiting') return;
    clearTimeout(this.timer);
    this.dialer.close(); // they may have begun on another network
    this.round = 0;
    this.#again();
  }

  /** Logs in anew with another password, since the token of before is void. The session goes on. */
  renew(password) {
    Object.assign(this.who, { password, bearer: undefined });
    this.#lost(this.socket);
  }

  /**
   * Sends a stanza. on.acked(id) is called when the server has it. Without an ID, it is only for what a new session
   * repeats or does not need, such as presence. The user's actions use the outbox, request() or deliver().
   */
  send(stanza, id) {
    if (!this.online) return false;
    this.unacked.push({ text: String(stanza), id });
    this.#write(stanza);
    if (id) {
      this.#ask();
      this.#expectAnswer();
    }
    return true;
  }

  /**
   * Sends messages or presence that cannot wait, and rejects unless they were accepted. Such stanzas have no result,
   * so a ping follows them on the same path, and a refusal precedes its answer.
   * @param {(id: string) => unknown[]} stanzas
   * @param {string} to who decides on them
   * @returns {Promise<string>} their ID, which a later refusal has
   */
  async deliver(stanzas, to) {
    requireConnection(this);
    const id = crypto.randomUUID();
    this.#deliveries.set(id, undefined);
    try {
      for (const stanza of stanzas(id)) this.send(stanza);
      await this.get(xml`<ping xmlns='${ns.ping}'/>`, to).catch((error) => { if (!error.element) throw error; }); // an error is an answer too

      const refused = this.#deliveries.get(id);
      if (refused) throw refused;
      return id;
    } finally {
      this.#deliveries.delete(id);
    }
  }

  /** Sends a request and returns the answer. */
  request(type, body, to, time = answerTime, id = this.id()) {
    return new Promise((resolve, reject) => {
      if (!this.send(xml`<iq type='${type}' id='${id}'${to ? xml` to='${to}'` : ''}>${body}</iq>`)) return reject(notConnected());
      this.#expectAnswer();
      const timer = setTimeout(() => { this.requests.delete(id); reject(new Refused('timeout', tr`The server did not respond.`)); }, time);
      this.requests.set(id, { resolve, reject, timer, to });
    });
  }
  get(body, to) { return this.request('get', body, to); }
  set(body, to) { return this.request('set', body, to); }

  look(active) { if (this.online) this.#write(active ? xml`<active xmlns='${ns.csi}'/>` : xml`<inactive xmlns='${ns.csi}'/>`); }

  #write(what) { if (this.socket?.readyState === WebSocket.OPEN) this.socket.send(String(what)); }

  #ask() {
    this.#write(xml`<r xmlns='${ns.sm}'/>`);
    this.asked ??= Date.now();
  }

  /** Tells the user of a silent connection long before it is given up. */
  #expectAnswer() {
    const written = Date.now();
    this.#stallTimer ??= setTimeout(() => {
      if (this.online && !this.asked) this.#ask();
      this.#stallTimer = setTimeout(() => {
        this.stalled = written;
        this.on.stalled?.();
      }, stallDelay);
    }, askDelay);
  }

  #endStall() {
    clearTimeout(this.#stallTimer);
    this.#stallTimer = undefined;
    if (!this.stalled) return;

    this.stalled = undefined;
    this.on.stalled?.();
  }

  #watch() {
    if (!this.online) return;
    const now = Date.now();
    if (this.asked && now - Math.max(this.asked, this.heard) > this.patience) this.#seekReplacement();
    else if (!this.asked && now - this.heard > silence) this.#ask();
  }

  /** Adapts the timeout to the time that the node took to answer. */
  #answered() {
    if (!this.asked) return;
    const needed = delayFactor * (Date.now() - this.asked);
    this.patience = Math.min(Math.max(patience, needed, this.patience / 2), maxPatience);
    this.asked = undefined;
  }

  /** Keeps a silent connection until another opens. Its node may only be overloaded, and reconnections would add to that. */
  #seekReplacement() {
    this.silent = this.socket;
    this.#goOffline();
    this.#again();
  }

  #closeSilent() {
    if (!this.silent) return;
    this.silent.close();
    this.silent = undefined;
    this.on.disconnected?.();
  }

  /** @param {Element} el has arrived on the silent connection */
  #silenceEnded(el) {
    if (el.localName === 'error' || el.localName === 'close') {
      this.#closeSilent();
      this.#broken(el);
      return;
    }

    this.socket = this.silent;
    this.silent = undefined;
    clearTimeout(this.timer);
    this.dialer.close();
    this.#answered();
    this.#stand(false, true);
  }

  #end() {
    this.state = 'ended';
    clearInterval(this.ticker);
    clearTimeout(this.#stallTimer);
    clearTimeout(this.timer);
    this.dialer.close();
    this.#closeSilent();
    this.socket?.close();
    for (const r of this.requests.values()) { clearTimeout(r.timer); r.reject(new Refused('offline', tr`You are logged out.`)); }
    this.requests.clear();
  }

  #lost(socket, canWait = false) {
    if (socket !== this.socket || !this.online) return;
    this.#goOffline();
    this.on.disconnected?.();
    socket.close();
    if (canWait) this.#pause(Math.random() * hiddenDelay);
    else this.#again();
  }

  #goOffline() {
    this.state = 'waiting';
    this.socket = null;
    this.since = Date.now();
    this.round = 0;
    this.on.offline();
  }

  async #again() {
    this.state = 'connecting';
    const first = this.at;
    const search = ++this.searches;
    for (let i = 0; i < this.nodes.length && this.state === 'connecting'; i++) {
      try {
        await this.#attempt(this.nodes[(first + i) % this.nodes.length]);
        return;
      } catch (error) {
        if (this.state === 'ended' || search !== this.searches) return;
        if (error instanceof Refused && !error.passing && !error.elsewhere) { this.#end(); this.on.ended(error); return; }
      }
    }
    if (this.state !== 'connecting') return;
    this.state = 'waiting';
    this.at = first;
    this.#pause(pauses[Math.min(++this.round, pauses.length - 1)] * (0.75 + Math.random() / 2));
  }

  #pause(time) {
    this.on.retry(Date.now() + time);
    this.timer = setTimeout(() => this.#again(), time);
  }

  /** Connects to a node, unless one that was tried before answers first, and logs in. */
  async #attempt(node) {
    const { url, socket } = await this.dialer.dial(node);
    this.#closeSilent();
    this.at = this.nodes.indexOf(url);
    this.socket = socket;
    return new Promise((resolve, reject) => {
      let step = (el) => this.#open(el, socket);
      const fail = (error) => {
        clearTimeout(timer);
        socket.onclose = socket.onmessage = null;
        socket.close();
        reject(error);
      };
      let timer = setTimeout(() => fail(new Error('no answer')), connectTime);
      socket.onclose = () => { queue = queue.then(() => (step ? fail(new Error('closed')) : this.#lost(socket))); }; // after a redirect that is still queued
      let queue = Promise.resolve(); // cryptography takes its time: what comes meanwhile waits
      socket.onmessage = ({ data }) => {
        const el = parse(data);
        queue = queue.then(async () => {
          if (!step) { this.#receive(el, socket); return; }
          step = await step(el);
          clearTimeout(timer);
          if (step) { timer = setTimeout(() => fail(new Error('no answer')), connectTime); return; }
          socket.onclose = () => this.#lost(socket, this.on.canWait?.()); // a failing node closes thousands at once
          resolve();
        }).catch(fail);
      };
      socket.send(String(xml`<open xmlns='${ns.framing}' to='${this.who.domain}' from='${this.who.local}@${this.who.domain}' version='1.0'/>`));
    });
  }

  // The steps of a log-in: each takes an element and returns the next one, null when the session stands.

  #open(el, socket) {
    if (el.localName === 'open') return (next) => this.#login(next, socket);
    throw new Error('not a stream');
  }

  async #login(features, socket, unusable = /** @type {string[]} */ ([])) {
    if (features.localName !== 'features') throw new Error(features.firstElementChild?.localName ?? 'not a stream');
    const offer = child(features, 'authentication', ns.sasl2);
    const names = children(offer, 'mechanism').map((m) => m.textContent).filter((m) => !unusable.includes(m));
    const tokens = children(child(child(offer, 'inline'), 'fast', ns.fast), 'mechanism').map((m) => m.textContent);
    const { local, password, bearer, agent, tag } = this.who;
    const token = password === undefined && this.who.token();
    // With its domain, the name can also be an email address or a directory URI. DOMAIN\user and an escaped @ have their own.
    const name = /\\(?!27)/.test(local) ? local : `${local}@${this.who.domain}`;
    let mechanism, exchange;
    if (bearer && names.includes('OAUTHBEARER')) [mechanism, exchange] = ['OAUTHBEARER', bearerToken(bearer)];
    else if (token && tokens.includes(tokenMechanism)) [mechanism, exchange] = [tokenMechanism, hashedToken(name, token)];
    else if (password === undefined) throw new Refused('credentials-expired', tr`Please log in again.`);
    else if ((mechanism = ['SCRAM-SHA-256', 'SCRAM-SHA-1'].find((m) => names.includes(m)))) exchange = scram(mechanism, name, password);
    else if (names.includes('PLAIN')) [mechanism, exchange] = ['PLAIN', plain(name, password)];
    else throw new Refused('invalid-mechanism', tr`The server offers no authentication method that the web chat supports.`);
    socket.send(String(xml`<authenticate xmlns='${ns.sasl2}' mechanism='${mechanism}'><initial-response>${toBase64(await exchange.first())}</initial-response>
      <user-agent id='${agent}'><software>Muster chat</software><device>${device()}</device></user-agent>
      ${!this.parting && this.previous && xml`<resume xmlns='${ns.sm}' previd='${this.previous}' h='${this.handled}'/>`}
      ${!this.parting && xml`<bind xmlns='${ns.bind}'><tag>${tag}</tag><enable xmlns='${ns.carbons}'/><enable xmlns='${ns.sm}' resume='true'/></bind>`}
      ${mechanism === tokenMechanism ? xml`<fast xmlns='${ns.fast}'${this.parting && xml` invalidate='true'`}/>` : !bearer && !this.parting && tokens.includes(tokenMechanism) && xml`<request-token xmlns='${ns.fast}' mechanism='${tokenMechanism}'/>`}</authenticate>`));
    const outcome = async (el) => {
      if (el.localName === 'challenge') {
        socket.send(String(xml`<response xmlns='${ns.sasl2}'>${toBase64(await exchange.answer(fromBase64(el.textContent)))}</response>`));
        return outcome;
      }
      const home = el.localName === 'close' && el.getAttribute('see-other-uri');
      if (home) throw new Refused('see-other-uri', tr`Your account is on another server. Opening it…`, { home, jid: `${local}@${this.who.domain}` });
      // The user's own cluster may support fewer mechanisms than this one offers.
      if (mechanism.startsWith('SCRAM') && child(el, 'invalid-mechanism', ns.sasl)) return this.#login(features, socket, [...unusable, mechanism]);
      if (el.localName === 'failure') return this.#refused(el, password === undefined);
      if (el.localName !== 'success') throw new Error(el.firstElementChild?.localName ?? el.localName);
      const data = textOf(el, 'additional-data');
      if (!['PLAIN', 'OAUTHBEARER'].includes(mechanism) && !(data && (await exchange.verify(fromBase64(data))))) throw new Refused('not-authorized', tr`The server’s identity could not be verified. Contact your administrator.`);
      return this.#welcome(el);
    };
    return outcome;
  }

  #refused(el, withToken) {
    const condition = children(el, null, ns.sasl)[0]?.localName ?? 'not-authorized';
    const text = textOf(el, 'text');
    throw new Refused(condition, text, { passing: condition === 'temporary-auth-failure', withToken });
  }

  #welcome(el) {
    if (this.parting) return null;
    const token = child(el, 'token', ns.fast);
    if (token) {
      this.who.password = undefined; // from now on the token does
      this.on.token(token.getAttribute('token'));
    }
    const resumed = child(el, 'resumed', ns.sm);
    if (resumed) {
      this.#acknowledge(resumed.getAttribute('h'));
      const again = this.unacked;
      this.#stand(false);
      for (const { text } of again) this.#write(text);
      if (again.length) {
        this.#ask();
        this.#expectAnswer();
      }
      return null;
    }
    const failed = child(el, 'failed', ns.sm);
    if (failed?.hasAttribute('h')) this.#acknowledge(failed.getAttribute('h'));
    const bound = child(el, 'bound', ns.bind);
    const enabled = child(bound, 'enabled', ns.sm);
    if (!bound) throw new Refused('resource-constraint', tr`The session limit is reached. Log out on another device and try again.`, { elsewhere: true });
    this.jid = textOf(el, 'authorization-identifier');
    return (features) => { // of the session, which begins behind them
      this.limit = Number(textOf(child(features, 'limits'), 'max-bytes')) || Infinity;
      Object.assign(this, { previous: enabled?.getAttribute('id') ?? '', handled: 0, acked: 0, unacked: [] });
      for (const r of this.requests.values()) { clearTimeout(r.timer); r.reject(new Refused('offline', tr`The connection was lost. Try again.`)); }
      this.requests.clear();
      this.sessions++;
      this.#stand(true);
      return null;
    };
  }

  #stand(fresh, sameConnection = false) {
    Object.assign(this, { state: 'online', heard: Date.now(), asked: undefined, round: 0 });
    this.#endStall();
    const moved = this.last && this.last !== this.node;
    this.last = this.node;
    queueMicrotask(() => this.on.online(fresh, moved, sameConnection));
  }

  #acknowledge(h) {
    const done = (Number(h) - this.acked) >>> 0;
    if (done > this.unacked.length) return; // less than was said before
    for (const { id } of this.unacked.splice(0, done)) if (id) this.on.acked(id);
    this.acked = Number(h);
  }

  #receive(el, socket) {
    if (socket === this.silent) this.#silenceEnded(el);
    if (socket !== this.socket || this.state === 'ended') return;
    this.heard = Date.now();
    this.#endStall();
    if (this.asked && el.localName !== 'a') this.#expectAnswer();
    if (el.namespaceURI === ns.sm) {
      if (el.localName === 'r') this.#write(xml`<a xmlns='${ns.sm}' h='${this.handled}'/>`);
      if (el.localName === 'a') { this.#answered(); this.#acknowledge(el.getAttribute('h')); }
      return;
    }
    if (el.localName === 'error') return this.#broken(el);
    if (el.localName === 'close') { socket.close(); return; }
    if (!['message', 'presence', 'iq'].includes(el.localName)) return;
    this.handled = (this.handled + 1) >>> 0;
    if (el.localName === 'iq' && ['result', 'error'].includes(el.getAttribute('type'))) {
      const r = this.requests.get(el.getAttribute('id'));
      if (!r) return;
      this.requests.delete(el.getAttribute('id'));
      clearTimeout(r.timer);
      if (el.getAttribute('type') === 'result') r.resolve(el); else r.reject(refusal(el));
      return;
    }
    if (el.getAttribute('type') === 'error' && this.#deliveries.has(el.getAttribute('id'))) {
      this.#deliveries.set(el.getAttribute('id'), refusal(el));
      return;
    }
    try { this.on.stanza(el); } catch (error) { console.error(error); } // one stanza's trouble is no other's
  }

  #broken(el) {
    const condition = el.firstElementChild?.localName;
    if (!['not-authorized', 'conflict', 'policy-violation', 'reset'].includes(condition)) return; // the connection ends, and is made anew
    if (condition === 'reset' && textOf(el, 'text')?.endsWith('; log in again')) return; // a failover, not an administrator
    this.#end();
    this.on.ended(new Refused(condition, textOf(el, 'text'), { ended: true }));
  }
}

/** What people see of this browser in lists of devices. */
function device() {
  const agent = navigator.userAgent;
  const browser = [['Edg/', 'Edge'], ['Firefox/', 'Firefox'], ['Chrome/', 'Chrome'], ['Safari/', 'Safari']].find(([mark]) => agent.includes(mark))?.[1] ?? 'browser';
  const system = ['Android', 'iPhone', 'iPad', 'Windows', 'Mac', 'Linux'].find((name) => agent.includes(name));
  return system ? `${browser}, ${system}` : browser;
}
