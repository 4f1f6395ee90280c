// Somebody who is logged in: their stream, and all that comes over it.

import { AccountSettings, unloadedSettings } from './account-settings.ts';
import { Acknowledgements } from './acknowledgements.ts';
import { Alerts } from './alerts.ts';
import { Announcements } from './announcements.js';
import { Archive } from './archive.js';
import { Attention } from './attention.ts';
import { Blocking } from './blocking.js';
import { clientName } from './call.js';
import { Calls, callsSupported } from './calls.js';
import { Conversations } from './conversations.js';
import { Commands } from './commands.js';
import { bare } from './message.js';
import { Duties } from './duties.ts';
import { Uploads } from './files.js';
import { Inbox } from './inbox.js';
import { jingleFeatures } from './jingle-sdp.js';
import { Pauses } from './pauses.ts';
import { People } from './people.js';
import { publishItem } from './pep.js';
import { takePinEvent } from './pins.js';
import { Preferences, preferencesNode } from './preferences.ts';
import { isExternalRoom, markExternal } from './names.js';
import { Status, statusNode } from './status.js';
import { WebPush } from './web-push.js';
import { keepTrying } from './retry.ts';
import { Rooms } from './rooms.js';
import { Store, kept, leave, place } from './store.js';
import { Stream } from './stream.js';
import { Takeover } from './takeover.ts';
import { toBase64 } from './scram.js';
import { tr } from './texts.ts';
import { UserGroups } from './user-groups.ts';
import { child, children, ns, textOf, xml } from './xml.js';

const features = [ns.caps, ns.states, ns.info, ns.receipts, ns.markers, ns.correct, ns.reactions, ns.reply, ns.retract, ns.invite, ns.ping, 'urn:xmpp:styling:0',
  `${ns.bookmarks}+notify`, `${ns.displayed}+notify`, `${statusNode}+notify`, `${preferencesNode}+notify`, ...callsSupported() ? jingleFeatures : []].sort();
export const portraitSide = 256; // px of one's own picture
const identity = `client/web//${clientName}`;
const unprobedServices = ['Publish-subscribe', 'User directory', 'File transfer proxy']; // as the server names them; none hosts rooms or uploads

export class Session {
  /** on: changed(), composed(talk), rejected(text), asked(invitation), announced(announcement), free(jid, id), closed() when the open room is left, renamed(moves), ended(reason). */
  constructor(jid, { stay, sso, agent, token, place: n }, nodes, on) {
    Object.assign(this, { on, stay, sso, agent, token, nodes, place: n, me: jid, domain: jid.split('@')[1], services: {}, open: null, log: {} });
    this.store = new Store(jid, stay);
    this.shared = new Store(jid, stay || !!sso); // by the tabs of this login
    /** @type {Record<string, any>} this browser's, and those of AccountSettings */
    this.settings = { ...this.shared.get('settings'), ...unloadedSettings };
    this.account = new AccountSettings(this);
    this.takeover = new Takeover(this);
    this.attention = new Attention({ conversation: () => (this.stream?.online ? this.open?.jid : undefined), changed: () => this.#attentionChanged() });
    this.pauses = new Pauses(this);
    this.alerts = new Alerts(this);
    this.archive = new Archive(this);
    this.announcements = new Announcements(this);
    this.blocking = new Blocking(this);
    this.commands = new Commands(this);
    this.duties = new Duties(this);
    this.calls = new Calls(this);
    this.status = new Status(this);
    this.push = new WebPush(this);
    this.preferences = new Preferences(this);
    this.people = new People(this);
    this.groups = new UserGroups(this);
    this.acknowledgements = new Acknowledgements(this);
    this.rooms = new Rooms(this);
    this.talks = new Conversations(this);
    this.inbox = new Inbox(this);
    this.uploads = new Uploads(this);
    this.services = { rooms: `conference.${this.domain}`, otherRooms: [], peerRooms: [] };
  }

  /** Logs in with a password, a single sign-on session (its bearer token and ID), or the token that this device has. */
  static async enter(jid, { password, bearer, sso, stay, login, formerPlace }, nodes, on) {
    const store = new Store(jid, stay);
    const agent = login?.agent ?? store.get('agent') ?? crypto.randomUUID();
    store.set('agent', agent);
    const s = new Session(jid, { stay, sso, agent, token: login?.token, place: await place(agent, formerPlace) }, nodes, on);
    // Single sign-on tabs have their own drafts and outboxes, but one user agent ID, by which Web Push finds an open tab.
    s.userAgent = sso ? s.shared.get('agent') ?? crypto.randomUUID() : agent;
    s.shared.set('agent', s.userAgent);
    const tab = sso ? await place(s.userAgent) : s.place;
    s.stream = new Stream({ local: jid.split('@')[0], domain: s.domain, password, bearer, agent: s.userAgent, tag: tab ? `chat-${tab + 1}` : 'chat', token: () => s.#newestToken() }, nodes, {
      online: (fresh, moved, sameConnection) => s.#online(fresh, moved, sameConnection),
      offline: () => { s.away = s.stream.stalled ?? Date.now(); s.changed(); },
      stalled: () => s.changed(),
      disconnected: () => { s.talks.interrupt(); s.changed(); },
      canWait: () => document.visibilityState !== 'visible' && !s.calls.engaged && !s.talks.waiting.length && !s.uploads.all.size,
      retry: (at) => { s.next = at; s.changed(); },
      ended: (reason) => { s.#end(); on.ended(reason); },
      token: (token) => { s.token = token; store.set('token-issued', Date.now()); if (stay) kept.set({ jid, token, agent }); },
      stanza: (el) => s.#take(el),
      acked: (id) => s.talks.acked(id),
    });
    s.takeover.start();
    if (password === undefined) { s.away = Date.now(); s.stream.resume(); } else {
      try { await s.stream.start(); } catch (error) { s.takeover.stop(); leave(); throw error; }
    }
    s.attention.start(jid);
    s.alerts.start();
    document.addEventListener('visibilitychange', s.#visibilityChanged);
    s.ticker = setInterval(() => { s.attention.refresh(); s.status.sync(); }, 15_000);
    return s;
  }

  /** Takes over the token that another tab of this login has received. */
  #newestToken() {
    const stored = this.stay && kept.get();
    if (stored?.agent === this.agent) this.token = stored.token;
    return this.token;
  }

  changed() {
    this.calls.group.sync();
    this.alerts.changed();
    this.on.changed();
  }

  /** Whether the user is reading the open conversation. */
  watching() { return this.attention.value === 'reading'; }

  #attentionChanged() {
    this.status.sync();
    this.changed();
  }

  #visibilityChanged = () => {
    const visible = document.visibilityState === 'visible';
    this.stream.look(visible);
    if (visible) this.stream.hurry();
  };

  async #online(fresh, moved, sameConnection) {
    const { stream, talks, people, rooms } = this;
    if (moved) this.log.moved = { at: Date.now(), took: Date.now() - (stream.since ?? Date.now()), fresh };
    this.calls.online();
    this.duties.refresh(0);
    if (!fresh && this.account.loaded && !this.push.current) this.push.sync(); // a new session first loads the settings
    this.since ??= Date.now();
    this.away = this.next = undefined;
    this.changed();
    if (!fresh || document.visibilityState !== 'visible') stream.look(document.visibilityState === 'visible');
    if (!fresh && talks.ready && !sameConnection) { this.groups.reload(); this.acknowledgements.resumed(); }
    if (!fresh && talks.ready) { talks.outbox.flush(); rooms.rejoin(); this.alerts.catchUp(talks.resume(true, sameConnection)); people.lookup.flush(); return; } // else the setup below was interrupted
    this.me = bare(stream.jid) || this.me;
    if (fresh) talks.outbox.restart();
    rooms.disconnected();
    talks.ready = false;
    if (fresh) people.reset(); // a session that continues does not get its contacts' presence again
    this.caps ??= await capabilities();
    this.status.announce();
    people.lookup.request(this.me); // the default nickname in rooms
    const { sessions } = stream;
    await Promise.all([
      this.#load(() => this.#items(statusNode).then((items) => this.#takeChoices(items, true))),
      this.#load(() => people.load()),
      this.#load(() => this.blocking.load()),
      this.#load(() => this.groups.load()),
      this.preferences.load(),
      this.#load(() => this.inbox.loadFormerJIDs()),
      this.#load(() => this.loadMarkers()),
      people.lookup.flush(),
      this.#load(() => this.#domainFeatures()),
      this.#load(() => this.#services()),
    ]);
    if (!stream.online || stream.sessions !== sessions) return; // it was lost again
    rooms.rejoin();
    await Promise.all([this.#load(() => this.#items(ns.bookmarks).then((items) => rooms.bookmarked(items))), talks.resume()]);
    for (const { to } of talks.waiting) if (talks.all.get(to)?.room && !rooms.at(to)) rooms.enter(to).catch(() => {});
    for (const { to } of talks.outbox.refused) if (talks.all.get(to)?.room) rooms.listUnjoined(to);
    const unjoined = talks.sync.mentioningRooms().filter((jid) => !rooms.at(jid)); // the member got no bookmark for them
    for (const jid of unjoined) { rooms.listUnjoined(jid); talks.count(talks.get(jid, true)); }
    if (unjoined.length) rooms.loadMemberships(); // for their names
    for (const invitation of rooms.earlyInvitations.splice(0)) rooms.invited(invitation, false);
    this.ready = true;
    if (!stream.online) return;
    people.lookup.flush();
    talks.ready = true;
    this.alerts.catchUp(Promise.resolve());
    talks.outbox.flush();
    this.calls.ringWaiting();
    this.changed();
  }

  /** Takes items of the status node, or all of them. */
  #takeChoices(items, all) {
    this.status.takeItems(items, all);
    this.account.take(items.find((item) => item.getAttribute('id') === 'settings'), all);
  }

  /** Applies the account's settings after a change, or after a login has loaded them. */
  settingsChanged(before, loaded) {
    this.talks.sendReceipts();
    if (loaded || before.sound !== this.settings.sound) this.alerts.soundChanged();
    if (loaded || before.notify !== this.settings.notify) this.push.sync();
    this.changed();
  }

  #load(load) { return keepTrying(this.stream, () => load().then(() => this.changed())); }

  async #domainFeatures() {
    const answer = await this.stream.get(xml`<query xmlns='${ns.info}'/>`, this.domain);
    this.services.passwords = children(child(answer, 'query'), 'feature').some((f) => f.getAttribute('var') === ns.register);
    this.calls.takePolicy(answer);
    this.duties.discovered(children(child(answer, 'query'), 'feature'));
  }

  async #services() {
    const answer = await this.stream.get(xml`<query xmlns='${ns.items}'/>`, this.domain);
    // The server names the MUC services of peer clusters like this. They are not queried: a peer may be slow.
    const listed = children(child(answer, 'query'), 'item'), onPeer = (item) => /^Rooms \(.+\)$/.test(item.getAttribute('name'));
    const items = listed.filter((item) => !onPeer(item) && !unprobedServices.includes(item.getAttribute('name')));
    const peers = listed.filter(onPeer).map((item) => item.getAttribute('jid')), conferences = [];
    this.services.otherRooms = this.services.peerRooms = peers;
    this.calls.discovered(listed);
    const probes = items.map((item, position) => this.#load(async () => {
      const jid = item.getAttribute('jid');
      const info = child(await this.stream.get(xml`<query xmlns='${ns.info}'/>`, jid), 'query');
      const has = (name) => children(info, 'feature').some((f) => f.getAttribute('var') === name);
      if (has(ns.muc)) { // the cluster's own service is listed first
        conferences[position] = jid;
        [this.services.rooms, ...this.services.otherRooms] = [...conferences.filter(Boolean), ...peers];
      }
      if (has(ns.upload)) this.services.upload = { jid, max: Number(children(child(info, 'x', ns.data), 'field').find((f) => f.getAttribute('var') === 'max-file-size')?.textContent) || Infinity };
    }));
    await Promise.all(probes.filter((_, i) => items[i].hasAttribute('name'))); // unnamed services are remote and may be slow
  }

  #items(node, max) {
    return this.stream.get(xml`<pubsub xmlns='${ns.pubsub}'><items node='${node}'${max && xml` max_items='${max}'`}/></pubsub>`).then((answer) => children(child(child(answer, 'pubsub'), 'items'), 'item'), (error) => {
      if (error.condition === 'item-not-found') return [];
      throw error;
    });
  }

  /** Reports whether the user has a password that the server lets them change. An LDAP user has none. */
  async canChangePassword() {
    if (!this.services.passwords) return false;

    const answer = await this.stream.get(xml`<query xmlns='${ns.register}'/>`, this.domain);
    return Boolean(child(child(answer, 'query'), 'password'));
  }

  /** Changes the password (XEP-0077), which ends what the old one opened on other devices. */
  async setPassword(current, password) {
    await this.stream.verify(current).catch((error) => {
      throw error.condition === 'not-authorized' ? new Error(tr`The current password is incorrect.`) : error;
    });
    await this.stream.set(xml`<query xmlns='${ns.register}'><username>${this.me.split('@')[0]}</username><password>${password}</password></query>`, this.domain);
    this.stream.renew(password);
  }

  /** Shows others a picture of oneself (XEP-0084), undefined for none. */
  async portray(blob) {
    const publish = (...item) => publishItem(this.stream, ...item, {}, { 'pubsub#access_model': 'open' }); // also for non-contacts
    if (!blob) return publish(ns.avatarMeta, 'none', xml`<metadata xmlns='${ns.avatarMeta}'/>`);
    const bytes = new Uint8Array(await blob.arrayBuffer());
    const id = [...new Uint8Array(await crypto.subtle.digest('SHA-1', bytes))].map((b) => b.toString(16).padStart(2, '0')).join('');
    await publish(ns.avatarData, id, xml`<data xmlns='${ns.avatarData}'>${toBase64(bytes)}</data>`);
    return publish(ns.avatarMeta, id, xml`<metadata xmlns='${ns.avatarMeta}'><info id='${id}' type='${blob.type}' bytes='${bytes.length}' width='${portraitSide}' height='${portraitSide}'/></metadata>`);
  }

  /** Applies and returns the read markers: all, or the newest max. */
  async loadMarkers(max) {
    const markers = (await this.#items(ns.displayed, max)).flatMap((item) => this.#marker(item));
    for (const { jid, sid } of markers) if (this.talks.markers.stored.get(jid) !== sid) this.talks.marked(jid, sid);
    return markers;
  }

  #marker(item) {
    const jid = item.getAttribute('id'), marker = child(child(item, 'displayed', ns.displayed), 'stanza-id');
    const dismissal = marker?.getAttribute('by') === this.me && !jid.includes('/') && this.rooms.has(jid); // of an invitation
    return marker ? [{ jid, sid: dismissal ? '' : marker.getAttribute('id') }] : [];
  }

  /** Keeps something for all devices, which nobody else may read. */
  publish(node, id, content) {
    const required = { 'pubsub#persist_items': 'true', 'pubsub#max_items': 'max', 'pubsub#access_model': 'whitelist' };
    return publishItem(this.stream, node, id, content, required, { 'pubsub#send_last_published_item': 'never' });
  }

  #take(el) {
    const from = el.getAttribute('from');
    this.people.noteOccupant(el);
    if (this.duties.took(el)) return;
    if (el.localName === 'presence') { if (!this.calls.group.took(el) && !this.rooms.presence(el)) this.people.presence(el); return; }
    if (el.localName === 'iq') { this.#answer(el); return; }
    if (this.inbox.took(el) || this.archive.took(el) || this.talks.renames.took(el) || this.pauses.took(el)) return;
    if (this.groups.took(el) || this.acknowledgements.took(el)) return;
    const own = !from || bare(from) === this.me;
    const event = child(el, 'event', ns.event);
    this.people.temporary.take(from, child(event, 'items'));
    if (event) { if (own) this.#event(child(event, 'items'), !!child(el, 'delay', ns.delay)); else takePinEvent(this, el); return; }
    for (const kind of ['sent', 'received']) {
      const copy = child(el, kind, ns.carbons);
      if (!copy) continue;
      const message = child(child(copy, 'forwarded', ns.forward), 'message');
      if (own && message) { // nobody else may tell what one's other devices say
        if (!this.rooms.invitation(message)) this.talks.take(message, { carbon: true });
        this.calls.message(message);
        this.changed();
      }
      return;
    }
    if (!this.announcements.take(el) && !this.rooms.reconfigured(el) && !this.rooms.invitation(el)) this.talks.take(el);
    this.calls.message(el);
    this.changed();
  }

  #event(items, delayed) {
    const node = items?.getAttribute('node');
    if (node === ns.displayed) for (const item of children(items, 'item')) this.#markerEvent(item, delayed);
    if (node === preferencesNode) this.preferences.take(children(items));
    if (node === statusNode) this.#takeChoices(children(items, 'item'), false);
    if (node === ns.bookmarks) this.rooms.bookmarked(children(items));
    this.changed();
  }

  /** After a failover, the server repeats recent markers as delayed events. The page may have seen them. */
  #markerEvent(item, delayed) {
    const { talks, rooms: { invitations } } = this, jid = item.getAttribute('id');
    for (const { sid } of this.#marker(item)) if (!delayed || talks.markers.stored.get(jid) !== sid) talks.marked(jid, sid);

    if (!delayed) invitations.delete(jid); // answered on some device
    else if (invitations.has(jid)) talks.sync.schedule(); // the invitation may be newer than the marker
  }

  /** Answers requests of the server and of other people's clients. */
  #answer(el) {
    const from = el.getAttribute('from');
    const payload = el.firstElementChild;
    const reply = (content) => this.stream.send(xml`<iq type='result' id='${el.getAttribute('id')}'${from && xml` to='${from}'`}>${content}</iq>`);
    const own = !from || bare(from) === this.me;
    const list = own && { [ns.roster]: this.people, [ns.blocking]: this.blocking }[payload?.namespaceURI];
    if (list === this.people && child(payload, 'item')?.getAttribute('subscription') === 'remove') this.talks.sync.suspectRename();
    if (list) { list.pushed(payload); reply(''); } else if (payload?.namespaceURI === ns.ping) reply('');
    else if (payload?.namespaceURI === ns.jingle) this.calls.request(el);
    else if (payload?.namespaceURI === ns.info) {
      const [category, type, , name] = identity.split('/');
      const node = payload.getAttribute('node');
      reply(xml`<query xmlns='${ns.info}'${node && xml` node='${node}'`}><identity category='${category}' type='${type}' name='${name}'/>${features.map((f) => xml`<feature var='${f}'/>`)}</query>`);
    } else this.stream.send(xml`<iq type='error' id='${el.getAttribute('id')}'${from && xml` to='${from}'`}><error type='cancel'><service-unavailable xmlns='${ns.stanzas}'/></error></iq>`);
  }

  // ---- how others see one

  /** What this page says of its user: free, away or dnd. */
  get mood() { return this.status.mood; }

  /** Changes settings of this browser. */
  set(changes) {
    Object.assign(this.settings, changes);
    this.shared.set('settings', { ...this.shared.get('settings'), ...changes }); // other tabs' changes stay
    this.changed();
  }

  name(jid) {
    if (!this.talks.all.get(jid)?.room && !this.rooms.at(jid) && !this.rooms.memberships.has(jid) && !this.rooms.isGroupChat(jid)) return this.people.name(jid);
    return isExternalRoom(jid) ? markExternal(this.rooms.name(jid), jid) : this.duties.title(jid) ?? this.rooms.name(jid);
  }

  #end() {
    for (const call of this.calls.live) call.close();
    this.calls.group.leave();
    clearInterval(this.ticker);
    this.takeover.stop();
    this.attention.stop();
    this.alerts.stop();
    document.removeEventListener('visibilitychange', this.#visibilityChanged);
    leave();
  }

  async leave() {
    this.calls.leave();
    this.talks.markers.flush();
    this.store.close();
    this.shared.close();
    await this.stream.stop();
    this.#end();
    await this.alerts.clear();
  }
}

/** What this client can do, in the short form of XEP-0115. */
async function capabilities() {
  const text = [identity, ...features].map((f) => `${f}<`).join('');
  const sum = await crypto.subtle.digest('SHA-1', new TextEncoder().encode(text));
  return btoa(String.fromCharCode(...new Uint8Array(sum)));
}
