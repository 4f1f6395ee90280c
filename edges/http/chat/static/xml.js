// XML in and out: xml`…` escapes what is put in, parse() reads a stanza. Text never becomes markup.

const escapes = { '&': '&amp;', '<': '&lt;', '>': '&gt;', "'": '&apos;', '"': '&quot;' };
const forbidden = /[^\t\n\r\u0020-\uD7FF\uE000-\uFFFD\u{10000}-\u{10FFFF}]/gu; // XML 1.0 has no such characters

class Xml {
  constructor(text) { this.text = text; }
  toString() { return this.text; }
}

const part = (value) => {
  if (value instanceof Xml) return value.text;
  if (Array.isArray(value)) return value.map(part).join('');
  if (value === undefined || value === null || value === false) return '';
  return String(value).replace(forbidden, '').replace(/[&<>'"]/g, (c) => escapes[c]);
};

export const xml = (strings, ...values) => new Xml(strings.reduce((out, s, i) => out + part(values[i - 1]) + s));

const plain = { createHTML: (text) => text, createScriptURL: (url) => url };
const policy = globalThis.trustedTypes?.createPolicy('muster-xml', plain) ?? plain;
const parser = new DOMParser();
export const scriptAddress = (own) => policy.createScriptURL(own);
export const parse = (text) => parser.parseFromString(policy.createHTML(text), 'text/xml').documentElement;
/** Parses HTML into a document that runs no scripts and loads nothing. Its nodes must never be added to the page. */
export const parseInertHTML = (text) => parser.parseFromString(policy.createHTML(text), 'text/html').body;
/** An element as a value for xml`…`. */
export const serialize = (el) => new Xml(new XMLSerializer().serializeToString(el));

/** The first child of that name and namespace. */
export const child = (el, name, ns) => {
  for (const c of el?.children ?? []) if (c.localName === name && (!ns || c.namespaceURI === ns)) return c;
  return null;
};
export const children = (el, name, ns) => [...(el?.children ?? [])].filter((c) => (!name || c.localName === name) && (!ns || c.namespaceURI === ns));
export const textOf = (el, name, ns) => child(el, name, ns)?.textContent ?? '';

/** A form with fields as XEP-0004 submits it. */
export const form = (type, fields) => xml`<x xmlns='jabber:x:data' type='submit'><field var='FORM_TYPE' type='hidden'><value>${type}</value></field>${
  Object.entries(fields).map(([name, value]) => xml`<field var='${name}'><value>${value}</value></field>`)}</x>`;

export const ns = {
  client: 'jabber:client', framing: 'urn:ietf:params:xml:ns:xmpp-framing', sasl: 'urn:ietf:params:xml:ns:xmpp-sasl', sasl2: 'urn:xmpp:sasl:2',
  bind: 'urn:xmpp:bind:0', fast: 'urn:xmpp:fast:0', sm: 'urn:xmpp:sm:3', carbons: 'urn:xmpp:carbons:2', csi: 'urn:xmpp:csi:0', stanzas: 'urn:ietf:params:xml:ns:xmpp-stanzas',
  roster: 'jabber:iq:roster', mam: 'urn:xmpp:mam:2', rsm: 'http://jabber.org/protocol/rsm', forward: 'urn:xmpp:forward:0', delay: 'urn:xmpp:delay',
  sid: 'urn:xmpp:sid:0', states: 'http://jabber.org/protocol/chatstates', receipts: 'urn:xmpp:receipts', markers: 'urn:xmpp:chat-markers:0', displayed: 'urn:xmpp:mds:displayed:0',
  reply: 'urn:xmpp:reply:0', fallback: 'urn:xmpp:fallback:0', correct: 'urn:xmpp:message-correct:0', reactions: 'urn:xmpp:reactions:0', retract: 'urn:xmpp:message-retract:1',
  moderate: 'urn:xmpp:message-moderate:1', hints: 'urn:xmpp:hints', oob: 'jabber:x:oob', sfs: 'urn:xmpp:sfs:0', file: 'urn:xmpp:file:metadata:0',
  muc: 'http://jabber.org/protocol/muc', mucUser: 'http://jabber.org/protocol/muc#user', mucOwner: 'http://jabber.org/protocol/muc#owner', mucAdmin: 'http://jabber.org/protocol/muc#admin',
  jingle: 'urn:xmpp:jingle:1', calls: 'urn:xmpp:jingle-message:0', rtp: 'urn:xmpp:jingle:apps:rtp:1', rtpInfo: 'urn:xmpp:jingle:apps:rtp:info:1',
  muji: 'urn:xmpp:jingle:muji:0', callInvites: 'urn:xmpp:call-invites:0',
  acknowledge: 'urn:muster:acknowledge:0',
  original: 'urn:muster:forward:0', transfer: 'urn:xmpp:jingle:transfer:0', softphone: 'urn:muster:softphone:0', nick: 'http://jabber.org/protocol/nick',
  invite: 'jabber:x:conference', occupant: 'urn:xmpp:occupant-id:0', bookmarks: 'urn:xmpp:bookmarks:1', pubsub: 'http://jabber.org/protocol/pubsub', event: 'http://jabber.org/protocol/pubsub#event',
  publishOptions: 'http://jabber.org/protocol/pubsub#publish-options', info: 'http://jabber.org/protocol/disco#info', items: 'http://jabber.org/protocol/disco#items', caps: 'http://jabber.org/protocol/caps',
  blocking: 'urn:xmpp:blocking', chat: 'urn:muster:chat', inboxDetails: 'urn:muster:inbox:0', vcard: 'vcard-temp', register: 'jabber:iq:register', search: 'jabber:iq:search', ping: 'urn:xmpp:ping', data: 'jabber:x:data', upload: 'urn:xmpp:http:upload:0', avatarMeta: 'urn:xmpp:avatar:metadata', avatarData: 'urn:xmpp:avatar:data',
};
