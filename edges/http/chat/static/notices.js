// Texts that replace content which the web chat cannot display.

import { dutyNotice } from './duty-texts.ts';
import { stepIn } from './muji.ts';
import { tr } from './texts.js';
import { child, ns } from './xml.js';

const omemo = ['eu.siacs.conversations.axolotl', 'urn:xmpp:omemo:1', 'urn:xmpp:omemo:2'];
const otherEncryption = ['urn:xmpp:eme:0', 'urn:xmpp:openpgp:0', 'jabber:x:encrypted'];

/**
 * @param {Element} el a message stanza
 * @returns {{notice: 'encrypted' | 'call' | 'joined' | 'added' | 'reminder' | 'escalated' | 'duty', text: string} | undefined}
 */
export function noticeFor(el) {
  const added = el.getAttribute('type') === 'groupchat' && !el.getAttribute('from')?.includes('/') && child(el, 'added', 'urn:muster:rooms');
  if (added) {
    const name = added.getAttribute('name');
    return { notice: 'added', text: name ? tr`${name} was added to the group chat.` : tr`A user was added to the group chat.` };
  }

  const reminder = /^[^@/]+$/.test(el.getAttribute('from') ?? '') && child(el, 'reminder', ns.acknowledge);
  if (reminder) return { notice: 'reminder', text: tr`A message in ${reminder.getAttribute('name') || reminder.getAttribute('room')} awaits your acknowledgement.` };

  const find = (/** @type {string[]} */ namespaces) => [...el.children].find((c) => namespaces.includes(c.namespaceURI ?? ''));
  const envelope = find(omemo);
  if (envelope ? child(envelope, 'payload') : find(otherEncryption)) { // OMEMO without a payload only exchanges keys
    return { notice: 'encrypted', text: tr`Encrypted message. The web chat cannot decrypt it; read it in another client.` };
  }
  if (!child(el, 'body') && stepIn(el, 'invite')) return { notice: 'call', text: tr`Group call` };
  const accept = stepIn(el, 'accept'), multiparty = el.getAttribute('type') === 'groupchat' || child(accept, 'muji', ns.muji);
  if (!child(el, 'body') && accept && multiparty) return { notice: 'joined', text: tr`Joined the call` };
  return dutyNotice(el);
}

/** @type {(m: {notice?: string}) => boolean} Whether a message is an event of the room. It is a row of its own, and never unread. */
export const isRoomNotice = ({ notice }) => ['added', 'escalated', 'joined'].includes(notice ?? '');
