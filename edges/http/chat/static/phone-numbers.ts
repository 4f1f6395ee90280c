// Telephone numbers, and their JIDs at the softphone gateway: NUMBER@softphone.DOMAIN.

import { domainOf, isExternal } from './names.js';
import { tr } from './texts.ts';

const prefix = 'softphone.';

export const gatewayOf = (domain: string): string => prefix + domain;

/** Whether a JID stands for a telephone number. */
export const isPhone = (jid: string): boolean => (
  jid.includes('@') && domainOf(jid).startsWith(prefix) && isExternal(jid) && !isExternal(domainOf(jid).slice(prefix.length)));

/** The number in a text that was typed or pasted; '' if it is none. Letters are not dropped: "x12" must not become part of the number. */
export function dialable(text: string): string {
  const number = text.normalize('NFKC').replace(/^\s*tel:/i, '').replace(/[\s\p{Pd}\p{Cf}./]/gu, '').replace(/^(\+\d{1,3})\(0\)/, '$1').replace(/[()]/g, '');
  return /^\+?[\d*#]{1,64}$/.test(number) ? number : '';
}

/** Whether a text that was typed in place of a number is a name. */
export const isName = (text: string): boolean => /^\s*\p{L}/u.test(text) && !dialable(text);

/** The number in a JID; '' if the caller withheld it. */
export const numberOf = (jid: string): string => dialable(jid.split('@')[0]);

/** The caller chooses the name, so the number is always shown with it. */
export function phoneLabel(jid: string, name = ''): string {
  const number = numberOf(jid) || tr`Unknown number`;
  return name ? `${name} (${number})` : number;
}
