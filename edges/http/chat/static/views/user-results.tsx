// The users who match what is typed into the search or the user picker: known ones at once, then those of the directory.

import { useEffect, useMemo, useState } from 'preact/hooks';
import { isSpecific, matches } from '../name-match.ts';
import { readings } from '../pinyin.ts';
import { tr } from '../texts.ts';
import { UserSearch } from '../user-search.js';
import { Face } from './face.tsx';
import { command, type Option } from './finder-dialog.tsx';
import { useSession } from './session.ts';
import type { Session } from '../model.d.ts';

export const typingPause = 200; // ms before a search starts
const firstResults = 8, moreResults = 25;

/** title is absent for a user whom the directory has not returned. */
export interface FoundUser { jid: string, title?: string }

export const fits = (words: string, name: string, jid: string): boolean => matches(name, words) || jid.startsWith(words.toLowerCase());

function knownUsers(s: Session, words: string): FoundUser[] {
  const chats = [...s.talks.all.values()].filter((talk) => !talk.room).map((talk) => talk.jid);
  return [...new Set<string>([...s.people.roster.keys(), ...chats])].filter((jid) => fits(words, s.name(jid), jid)).map((jid) => ({ jid }));
}

/** Searches users, and pages a list that begins with them. With `withSelf`, the user can be the last of the known ones. */
export function useUserResults(words: string, { withSelf = false } = {}) {
  const s = useSession();
  const known = useMemo(() => knownUsers(s, words), [s, words, readings.value]);
  const search = useMemo(() => ({ directory: new UserSearch(s, words), failed: false }), [s, words]);
  const [limit, setLimit] = useState(firstResults);
  const { directory, failed } = search;

  /** Where the search is disabled or forbidden, there are just no results. */
  async function load() {
    search.failed = await directory.more().then(() => false, (error: { type?: string }) => !['auth', 'cancel', 'modify'].includes(error.type ?? ''));
    for (const { jid, name } of directory.users) if (name) s.people.names.set(jid, name);
    s.changed();
  }

  useEffect(() => {
    setLimit(firstResults);
    const timer = setTimeout(() => { if (s.stream.online && isSpecific(words)) void load(); }, typingPause);
    return () => clearTimeout(timer);
  }, [search]);

  async function more() {
    setLimit(limit + moreResults);
    if (failed || (directory.remaining && directory.users.length <= limit + moreResults)) await load();
  }

  const self = words && fits(words, s.name(s.me), s.me) ? [{ jid: s.me }] : [];
  const users = [...new Map<string, FoundUser>([...known, ...self, ...directory.users].map((user) => [user.jid, user])).values()].filter(({ jid }) => withSelf || jid !== s.me);
  const notice = failed ? tr`The user directory did not respond.` : directory.truncated && tr`There are too many matches to list. Type more of the name.`;
  const typedJID = /^[^\s@/]+@[^\s@/]+$/.test(words) && words.toLowerCase() !== s.me ? words.toLowerCase() : undefined;
  return {
    users, limit, typedJID, known: known.length, groups: directory.groups,
    status: notice && <p class="row faint">{notice}</p>,
    /** The command that follows a list of which not all is shown. */
    showMore(listed: number): Option[] {
      const shown = Math.min(listed, limit), total = listed + directory.remaining;
      return failed || shown < total ? [command('more-results', 'latest', failed ? tr`Try again` : tr`Show more`, tr`${shown} of ${total} results`, more)] : [];
    },
  };
}

/** Watches the presence of the listed users. */
export function useListedPresence(jids: string[]): void {
  const { temporary } = useSession().people;
  useEffect(() => temporary.watch('search', jids.toReversed()), [jids.join()]);
  useEffect(() => () => temporary.watch('search', []), []);
}

export function UserResult({ user: { jid, title } }: { user: FoundUser }) {
  const s = useSession(), state = s.people.state(jid), name = s.name(jid);
  const about = [title === '' ? s.people.card(jid)?.title : title, jid].filter(Boolean).join(' · '); // a user without an LDAP entry may have published a title
  return (
    <>
      <Face jid={jid} name={name} state={state} picture={s.people.picture(jid)} />
      <span><b>{name}</b><small title={about}>{about}</small></span>
      <small class="clip">{jid === s.me ? tr`Notes to yourself` : state?.line ?? tr`User`}</small>
    </>
  );
}
