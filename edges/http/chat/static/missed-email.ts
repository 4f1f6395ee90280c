// The user's choice about email for missed messages, which the server reads.

import { child, ns, xml } from './xml.js';

/** after is a number of minutes, or 'never'. language is that of the emails. */
export interface EmailChoice { after: string, language: string }

export const emailOffered = (): boolean => 'email' in document.documentElement.dataset;

export function readEmailChoice(item?: Element): EmailChoice {
  const el = child(item, 'email', ns.chat);
  return { after: el?.getAttribute('after') ?? '15', language: el?.getAttribute('language') ?? 'en' };
}

export const emailItem = ({ after, language }: EmailChoice): unknown => xml`<email xmlns='${ns.chat}' after='${after}' language='${language}'/>`;
