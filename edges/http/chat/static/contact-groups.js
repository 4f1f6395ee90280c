// Contact groups and names: the roster changes behind them (RFC 6121 section 2.4).

import { compareNames } from './names.js';
import { tr } from './texts.js';
import { ns, xml } from './xml.js';

/** @typedef {{name: string, groups: string[]}} Entry */
/** @typedef {Entry & {jid: string}} Change */

/** @type {(roster: Map<string, Entry>) => string[]} */
export const groupNames = (roster) => [...new Set([...roster.values()].flatMap((entry) => entry.groups))].sort(compareNames);

/**
 * The roster items that change when a group gets a name and members. A group that already has the name keeps its members.
 * @param {Map<string, Entry>} roster
 * @param {string} oldName '' for a new group
 * @param {string} newName
 * @param {Set<string>} members
 * @returns {Change[]}
 */
export function groupChanges(roster, oldName, newName, members) {
  return [...roster].flatMap(([jid, { name, groups: before }]) => {
    const groups = new Set(before.filter((group) => group !== oldName));
    if (members.has(jid)) groups.add(newName);
    return groups.size === before.length && before.every((group) => groups.has(group)) ? [] : [{ jid, name, groups: [...groups] }];
  });
}

/**
 * Stores changes one by one, so that saving again continues after a failure. The server silently keeps the members of a
 * shared roster group, so the first removal is verified, and undone if it had no effect.
 * @param {any} s the session
 * @param {Change[]} changes
 */
export async function saveChanges(s, changes) {
  /** @type {(change: Change) => Promise<unknown>} */
  const store = ({ jid, name, groups }) => s.stream.set(
    xml`<query xmlns='${ns.roster}'><item jid='${jid}' name='${name}'>${groups.map((group) => xml`<group>${group}</group>`)}</item></query>`);
  /** @type {(change: Change) => string | undefined} */
  const leaves = ({ jid, groups }) => s.people.roster.get(jid)?.groups.find((/** @type {string} */ group) => !groups.includes(group));
  const first = changes.find(leaves);
  if (first) {
    const before = { ...s.people.roster.get(first.jid), jid: first.jid };
    await store(first);
    await s.people.load();
    const shared = leaves(first);
    if (shared) {
      await store(before);
      throw new Error(tr`Your administrator manages the group “${shared}”. You cannot rename it or remove its members.`);
    }
  }
  for (const change of changes) if (change !== first) await store(change);
}
