// Names of users: the mark for external ones, aliases of deleted ones, and sorting.

import { tr } from './texts.js';

const { domains = '', peers = '' } = document.documentElement.dataset;
const internal = new Set(`${domains} ${peers}`.split(' ').filter(Boolean));

export const compareNames = new Intl.Collator(undefined, { numeric: true }).compare;

/** @type {(jid: string) => string} */
export const domainOf = (jid) => jid.split('/')[0].split('@').at(-1) ?? '';

/** Whether a user is outside the IM domains of this cluster and its peers. @type {(jid: string) => boolean} */
export const isExternal = (jid) => !internal.has(domainOf(jid));

/** Whether a JID stands for a deleted user, such as aberg#deleted-7f3a09c1@example.com. @type {(jid: string) => boolean} */
export const isAlias = (jid) => /^[^@/]+#deleted-[0-9a-f]{8}@[^/]+$/.test(jid) && !isExternal(jid);

/** Whether a room's service is under none of those domains. @type {(jid: string) => boolean} */
export const isExternalRoom = (jid) => !domainOf(jid).split('.').some((_, i, labels) => internal.has(labels.slice(i).join('.')));

/**
 * The mark comes first, so that a long name cannot push it out of view.
 * @param {string} name
 * @param {string} [jid] absent where a room hides it
 * @returns {string}
 */
export function markExternal(name, jid) {
  const mark = tr`External`;
  return `[${mark}] ${name.replace(/\p{Bidi_Control}/gu, '')}${jid ? ` (${domainOf(jid)})` : ''}`;
}

/** The first name, with its mark. @type {(name: string) => string} */
export const shortName = (name) => name.split(' ', name.startsWith('[') ? 2 : 1).join(' ');

/** A name without its marks and domain, for initials. @type {(name: string) => string} */
export const unmarked = (name) => name.replace(/^\[[^\]]+\] (.*?)(?: \(\S+\))?$/s, '$1').replace(tr`${''} (deleted)`, '');
