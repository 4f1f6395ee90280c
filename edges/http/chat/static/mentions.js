// Mentions in rooms: users as XEP-0372 references, @all and @here as XEP-0513 elements. The rules for receivers match feature/messaging/mention.

import { knownOccupants } from './known-occupants.js';
import { aliases, fold, foldText, hasWholeName, letter, matchesStarts, standsAlone, textNames, withoutHonorific } from './name-match.ts';
import { fence } from './styling.js';
import { groupsNamespace } from './user-groups.ts';
import { child, children, ns, textOf, xml } from './xml.js';

/** @typedef {{name: string, accountName?: string, jid?: string, target: string, present: boolean, count?: number}} Member Only a user group has a `count`. `target` is the JID that a reference to the member may disclose. */
/** @typedef {{users: string[], group?: 'all' | 'here', userGroups?: string[], rest?: string}} Mentioned `users` holds JIDs and occupant IDs, `userGroups` IDs, and `rest` the body without their names. */
/** @typedef {{names: string[], localpart: string, ids: string[], groups?: {id: string, name: string}[], roomNames?: import('./name-match.ts').KnownNames}} Identity */

const nsReference = 'urn:xmpp:reference:0', nsMentions = 'urn:xmpp:mentions:0';
const atSigns = new RegExp(`(?<!${letter}|/)[@＠]`, 'gu');
const maxName = 64; // characters after an @ that are compared with names
const maxReference = 256; // code points that a reference can mark as a name

/** @type {(text: string) => string} Blanks out quotes and code, keeping all positions. */
const ownWords = (text) => {
  let code = false;
  return text.split('\n').map((line) => {
    code = code ? line !== fence : line.startsWith(fence);
    return code || line.startsWith('>') ? ' '.repeat(line.length) : line.replace(/`[^`]+`/g, (span) => ' '.repeat(span.length));
  }).join('\n');
};

/** @type {(session: any, room: any) => Member[]} The other occupants, then the absent members. */
export const roomMembers = (session, room) => [
  ...knownOccupants(room).filter((p) => p.nick !== room.nick).map((p) => ({ name: p.nick, accountName: room.accounts && session.people.knownName(room.accounts.jidOf(p.occupant)), jid: p.jid, present: true })),
  ...session.rooms.absent(room.jid).filter((/** @type {{jid: string}} */ { jid }) => jid.includes('@') && jid !== session.me)
    .map((/** @type {{jid: string}} */ { jid }) => ({ name: room.memberNames?.get(jid) || jid.split('@')[0], jid, present: false })),
].map((member) => ({ ...member, target: (room.features?.has('muc_nonanonymous') && member.jid) || `${room.jid}/${member.name}` }));

/** @type {(beforeCursor: string) => string | undefined} What follows the @ of a mention that is being typed. */
export const mentionQuery = (beforeCursor) => {
  const typed = new RegExp(`${atSigns.source}(?! )([^@＠\\n]*)$`, 'u').exec(beforeCursor.slice(-maxName))?.[1];
  return typed !== undefined && ownWords(beforeCursor).endsWith(beforeCursor.slice(-typed.length - 1)) ? typed : undefined;
};

/** @type {(member: Member) => string[]} */
const namesOf = ({ name, accountName }) => (accountName && accountName !== name ? [name, accountName] : [name]);

/** @type {(session: any, room: any) => import('./name-match.ts').KnownNames} */
export const roomNames = (session, room) => {
  /** @type {string[] | undefined} */
  let names;
  return () => (names ??= room ? roomMembers(session, room).flatMap(namesOf) : []);
};

/** @type {(members: Member[], query: string) => Member[]} The members whose name matches the query; first names rank highest. */
export const matchMembers = (members, query) => {
  const wanted = fold(query), wordEnded = /[\s,-]$/.test(wanted);
  /** @type {[Member[], Member[]]} */
  const [best, others] = [[], []];
  for (const member of members) {
    const names = namesOf(member), folded = names.map(fold);
    const complete = wordEnded || folded.some((name) => wanted.startsWith(`${name} `)); // then Enter sends the message
    if (folded.some((name) => name.startsWith(wanted))) best.push(member);
    else if (member.jid?.startsWith(wanted) || (!complete && names.some((name) => matchesStarts(name, query)))) others.push(member);
  }
  return [...best, ...others];
};

/**
 * Finds the mentions in a text. The longest name wins, and a first name that several members share mentions all of them.
 * @type {(text: string, members: Member[]) => {begin: number, end: number, targets: Set<string>}[]} Positions are code points.
 */
export const findMentions = (text, members) => {
  const folded = foldText(text);
  if (!folded.includes('@')) return [];
  /** @type {Map<string, Set<string>>} */
  const names = new Map();
  for (const member of members) {
    const { jid, target } = member, usernames = target === jid ? [jid.split('@')[0], jid] : [];
    for (const alias of [...namesOf(member).map(foldText).flatMap(aliases), ...usernames.map(foldText)]) {
      if (folded.includes(`@${alias}`)) names.set(alias, (names.get(alias) ?? new Set()).add(target));
    }
  }
  for (const [alias, targets] of names) { // an honorific makes no name longer
    for (const target of names.get(withoutHonorific(alias)) ?? []) targets.add(target);
  }
  for (const group of ['all', 'here']) names.set(group, new Set([group]));
  const found = [];
  let counted = 0, begin = 0;
  for (const { index } of ownWords(text).matchAll(atSigns)) {
    begin += [...text.slice(counted, index)].length;
    counted = index;
    for (let end = Math.min(text.length, index + maxName); end > index + 1; end--) {
      const word = foldText(text.slice(index, end)), targets = names.get(word.slice(1));
      if (targets && standsAlone('', word, foldText(text.slice(end, end + maxName)))) { found.push({ begin, end: begin + [...text.slice(index, end)].length, targets }); break; }
    }
  }
  return found;
};

/** @type {(text: string, members: Member[], mayMentionAll: boolean) => (offset: number) => unknown[]} `offset`: the length of a reply's quote. */
export const mentionElements = (text, members, mayMentionAll) => (offset) => findMentions(text, members).flatMap(({ begin, end, targets }) => (
  [...targets].map((target) => {
    const range = xml`begin='${begin + offset}' end='${end + offset}'`, active = target === 'here' && xml`<active/>`;
    if (!target.includes('@')) return mayMentionAll && xml`<mention xmlns='${nsMentions}' mentions='${nsMentions}#channel' ${range}>${active}</mention>`;
    return xml`<reference xmlns='${nsReference}' type='mention' ${range} uri='xmpp:${encodeURI(target).replace(/[?#]/g, encodeURIComponent)}'/>`;
  })));

/** @type {(uri: string) => string} */
const jidOf = (uri) => {
  const jid = uri.replace(/^xmpp:/, '').split('?')[0];
  try { return decodeURIComponent(jid); } catch { return jid; }
};

/** @type {(body: string, references: Element[]) => string} A reference without a usable range overrides the whole body. */
const unreferenced = (body, references) => {
  const text = [...body];
  for (const el of references) {
    const [begin, end] = ['begin', 'end'].map((name) => Number(el.getAttribute(name)?.match(/^\d+$/)?.[0]));
    const usable = begin < end && end - begin <= maxReference;
    if (!usable) return '';

    text.fill(' ', begin, end);
  }
  return text.join('');
};

/** @type {(stanza: Element) => Mentioned | undefined} */
export const readMentions = (stanza) => {
  const references = children(stanza, 'reference', nsReference).filter((el) => el.getAttribute('type') === 'mention');
  /** @type {Mentioned} */
  const mentioned = { users: references.map((el) => jidOf(el.getAttribute('uri') ?? '')) };
  for (const el of children(stanza, 'mention', nsMentions)) {
    const user = el.getAttribute('jid') ?? el.getAttribute('occupantid'), silent = child(el, 'noping');
    if (user) {
      mentioned.users.push(silent ? '' : user);
      references.push(el);
    } else if (!silent && el.getAttribute('mentions') === `${nsMentions}#channel` && mentioned.group !== 'all') {
      mentioned.group = child(el, 'active') ? 'here' : 'all';
    } else if (el.getAttribute('mentions')?.startsWith(`${groupsNamespace}#`)) {
      (mentioned.userGroups ??= []).push(el.getAttribute('mentions').slice(groupsNamespace.length + 1));
    }
  }

  if (references.length) mentioned.rest = unreferenced(textOf(stanza, 'body', ns.client), references);
  return mentioned.users.length || mentioned.group || mentioned.userGroups ? mentioned : undefined;
};

/** @type {(session: any, room: string, message: {time: number, live?: boolean}) => Identity} The user at the time of a message. */
export const ownIdentity = ({ me, rooms, people, inbox, groups }, room, { time, live }) => {
  const former = !live && inbox.formerJIDs.find((/** @type {{until: number}} */ { until }) => time < until);
  const jid = former ? former.jid : me, localpart = jid.split('@')[0];
  if (!jid) return { names: [], localpart, ids: [] };
  const [name, nick] = [people.name(me), rooms.at(room)?.nick ?? people.name(me)]
    .map((text) => (text === me.split('@')[0] ? localpart : text)); // a default name changes with the JID
  return { names: [nick, name], localpart, ids: [jid, `${room}/${nick}`, rooms.at(room)?.me].filter(Boolean), groups: groups?.own };
};

/** @type {(identity: Identity, mentioned?: Mentioned) => boolean} */
const isReferenced = ({ ids }, mentioned) => !!mentioned?.users.some((user) => ids.some((id) => id.toLowerCase() === user.toLowerCase()));

/** @type {(identity: Identity, mentioned?: Mentioned) => string[]} The names of the user's groups that are mentioned. */
const ownGroups = ({ groups = [] }, mentioned) => groups.filter(({ id }) => mentioned?.userGroups?.includes(id)).map(({ name }) => name);

/** @type {(identity: Identity, mentioned?: Mentioned) => RegExp} Captures the words that address the user. */
export const mentionPattern = (identity, mentioned) => {
  const { names, localpart } = identity;
  const prefixed = [...names.flatMap(aliases), localpart, ...ownGroups(identity, mentioned), ...mentioned?.group ? ['all', 'here'] : []].filter(Boolean).sort((a, b) => b.length - a.length);
  const words = [...prefixed.flatMap((name) => [`@${name}`, `＠${name}`]), ...names].map((word) => word.replace(/[\\^$.*+?()[\]{}|/]/g, '\\$&'));
  return new RegExp(`(?<!${letter})(${words.join('|') || '(?!)'})(?!${letter})`, 'iu');
};

/** @type {(identity: Identity, message: {text?: string, mentioned?: Mentioned, live?: boolean, reply?: {to?: string}}) => boolean} */
export const mentionsUser = (identity, { text = '', mentioned, live, reply }) => {
  if (reply?.to && isReferenced(identity, { users: [reply.to, reply.to.split('/')[0]] })) return true;
  if (mentioned?.group === 'all' || (mentioned?.group === 'here' && live) || isReferenced(identity, mentioned) || ownGroups(identity, mentioned).length) return true;

  const unquoted = (mentioned?.rest ?? text).replace(/^>.*/gm, '');
  return mentioned?.users.length ? hasWholeName(unquoted, identity.names, identity.roomNames)
    : textNames(unquoted, identity.names, identity.localpart, identity.roomNames);
};
