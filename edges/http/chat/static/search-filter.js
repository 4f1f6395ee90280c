// Keeps retracted and corrected text out of search results from servers that return it, such as those of federated rooms.

import { bare } from './message.js';
import { authorOf } from './timeline.js';

/** @import { Message } from './timeline.js' */

/** @returns {(m: Message) => boolean} call it with one archive's results, newest first; true for an outdated version */
export function outdatedFilter() {
  const superseded = new Set();
  return (m) => {
    const author = m.type === 'groupchat' ? authorOf(m) : `${bare(m.from)} ${bare(m.to)} ${m.occupant}`;
    const names = [m.sid, m.id, m.origin, m.replaces].filter(Boolean).map((id) => `${author}\0${id}`);
    const outdated = superseded.has(m.sid) || names.some((name) => superseded.has(name));
    if (m.moderated) superseded.add(m.retracts);
    else if (m.retracts || m.replaces) superseded.add(`${author}\0${m.retracts ?? m.replaces}`);
    else for (const name of names) superseded.delete(name); // an earlier message may have the same ID
    return outdated;
  };
}
