// The archives of the account and of rooms (XEP-0313), page by page.

import { stamp } from './message.js';
import { child, ns, textOf, xml } from './xml.js';

const fulltext = '{urn:xmpp:fulltext:0}fulltext'; // XEP-0431

/** The archive ID, time and stanza in a result element. */
export function forwardedResult(result) {
  const forwarded = child(result, 'forwarded', ns.forward), el = child(forwarded, 'message');
  return el ? { sid: result.getAttribute('id'), time: stamp(forwarded), el } : undefined;
}

export class Archive {
  constructor(session) {
    this.session = session;
    this.pages = new Map(); // query → {owner, results}
  }

  /** Takes a result that belongs to a page; false if it is none. */
  took(el) {
    const result = child(el, 'result', ns.mam);
    if (!result) return false;
    const message = forwardedResult(result);
    const page = this.pages.get(result.getAttribute('queryid'));
    if (message && page?.owner === (el.getAttribute('from') ?? this.session.me)) page.results.push(message);
    return true;
  }

  /** Returns the newest ID in a room's archive; undefined if it is empty. */
  async newest(room) {
    const answer = await this.session.stream.get(xml`<metadata xmlns='${ns.mam}'/>`, room);
    return child(child(answer, 'metadata', ns.mam), 'end')?.getAttribute('id');
  }

  /**
   * Returns messages, oldest first, and whether there are no further ones. room: whose archive, else one's own;
   * person: what was exchanged with them; text: only what has these words; ids: only these archive IDs; origin: only this ID of the sender; before or after: an id, '' for the end;
   * start and end: inclusive times.
   * @param {{room?: string, person?: string, text?: string, ids?: string[], origin?: string, before?: string, after?: string, start?: number, end?: number, max?: number}} query
   */
  async page({ room, person, text, ids, origin, before, after, start, end, max = 50 }) {
    const query = this.session.stream.id();
    this.pages.set(query, { owner: room ?? this.session.me, results: [] });
    const fields = [person && ['with', person], text && [fulltext, text], ids && ['ids', ...ids], origin && [`{${ns.chat}}origin-id`, origin],
      start && ['start', new Date(start).toISOString()], end && ['end', new Date(end).toISOString()]].filter(Boolean);
    try {
      const answer = await this.session.stream.set(xml`<query xmlns='${ns.mam}' queryid='${query}'>${
        fields.length > 0 && xml`<x xmlns='${ns.data}' type='submit'><field var='FORM_TYPE' type='hidden'><value>${ns.mam}</value></field>${fields.map(([name, ...values]) => xml`<field var='${name}'>${values.map((value) => xml`<value>${value}</value>`)}</field>`)}</x>`}
        <set xmlns='${ns.rsm}'><max>${max}</max>${before !== undefined && xml`<before>${before}</before>`}${after && xml`<after>${after}</after>`}</set></query>`, room);
      const fin = child(answer, 'fin', ns.mam);
      const { results } = this.pages.get(query), set = child(fin, 'set', ns.rsm);
      const first = textOf(set, 'first') || (results[0]?.sid ?? ''), last = textOf(set, 'last') || (results.at(-1)?.sid ?? '');
      return { results, first, last, complete: fin?.getAttribute('complete') === 'true' || !first, stable: fin?.getAttribute('stable') !== 'false' };
    } finally {
      this.pages.delete(query);
    }
  }
}
