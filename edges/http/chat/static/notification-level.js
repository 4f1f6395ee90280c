// A room's notification level (XEP-0492). It is stored in the room's bookmark, so all devices and Web Push use the same one.

import { children, ns, serialize } from './xml.js';

/** @typedef {'all' | 'mention' | 'never'} Level */

const namespaces = ['urn:xmpp:notification-settings:1', 'urn:xmpp:notification-settings:0'];
/** @type {Record<Level, string>} */
const elementNames = { all: 'always', mention: 'on-mention', never: 'never' };
const levels = /** @type {Level[]} */ (Object.keys(elementNames));

/** @type {(setting: Element) => number} How closely a setting addresses a web client; 0 if it does not apply. */
const specificity = (setting) => {
  const category = setting.getAttribute('identity-category'), type = setting.getAttribute('identity-type') ?? setting.getAttribute('client-type');
  if (!Object.values(elementNames).includes(setting.localName) || (category ?? 'client') !== 'client' || (type ?? 'web') !== 'web') return 0;
  return type ? 3 : category ? 2 : 1;
};

/** @type {(notify: Element | undefined) => Element | undefined} */
const effective = (notify) => [...notify?.children ?? []].filter(specificity).sort((a, b) => specificity(b) - specificity(a))[0];

/** @type {(extensions: Element | null | undefined) => Level | undefined} */
export const readLevel = (extensions) => {
  const setting = namespaces.map((namespace) => effective(children(extensions, 'notify', namespace)[0])).find(Boolean);
  return levels.find((level) => elementNames[level] === setting?.localName);
};

/**
 * Returns a bookmark's extensions, except this chat's own, with the level set if one is given. Other clients' data is preserved.
 * @type {(extensions: Element | null | undefined, level?: Level) => unknown[]}
 */
export const writeExtensions = (extensions, level) => {
  const others = children(extensions).filter((el) => el.namespaceURI !== ns.chat).map((el) => el.cloneNode(true));
  if (!level) return others.map(serialize);
  if (!others.some((el) => el.namespaceURI === namespaces[0])) others.push(document.createElementNS(namespaces[0], 'notify'));
  for (const notify of others.filter((el) => namespaces.includes(el.namespaceURI))) {
    const old = effective(notify), setting = document.createElementNS(notify.namespaceURI, elementNames[level]);
    for (const { name, value } of old?.attributes ?? []) if (name !== 'xmlns') setting.setAttribute(name, value);
    setting.append(...old?.children ?? []);
    if (old) old.replaceWith(setting); else notify.append(setting);
  }
  return others.map(serialize);
};

/** @type {(features?: Set<string>) => Level} A small private group notifies of every message, as in feature/messaging/wanted. */
export const roomDefault = (features) => {
  const isPrivate = features?.has('muc_membersonly') && features.has('muc_nonanonymous');
  return isPrivate && !features?.has('urn:muster:rooms#many-members') ? 'all' : 'mention';
};

/** @type {(session: any, jid: string) => Level} The level of a room or a chat. Releases up to 1.5 stored a room's level in the browser. */
export const notificationLevel = (session, jid) => {
  const room = session.rooms.at(jid);
  if (!room && !session.talks.all.get(jid)?.room) return session.preferences.muted(jid) ? 'never' : 'all';
  return readLevel(session.rooms.extensions.get(jid)) ?? session.store.get(`notify.${jid}`) ?? roomDefault(room?.features);
};
