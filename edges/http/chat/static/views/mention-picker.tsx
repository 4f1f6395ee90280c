// The list of room members that opens when the user types an @. The focus stays in the message field.

import { useLayoutEffect, useState } from 'preact/hooks';
import { matchMembers, mentionQuery, roomMembers, type Member } from '../mentions.js';
import { isExternal } from '../names.js';
import { hasNamesake, mentionWord } from '../namesakes.ts';
import { permitted } from '../owner.js';
import { stateOf, states } from '../people.js';
import { tr, trn } from '../texts.ts';
import { action } from './dialog.tsx';
import { Face } from './face.tsx';
import { Icon } from './icon.tsx';
import type { MessageField } from './message-field.ts';
import type { Conversation, Session } from '../model.d.ts';

const visibleRows = 6; // the arrow keys move this window over all matches
const membersAge = 60_000; // ms after which the room's members are read again

const groups: Member[] = ['all', 'here'].map((name) => ({ name, target: name, present: true }));
const keyOf = ({ target, name }: Member) => `${target} ${name}`;

export function useMentionPicker(s: Session, talk: Conversation, field: MessageField) {
  const room = s.rooms.at(talk.jid), { at, typed } = field.cursor.value;
  const [highlight, setHighlight] = useState<{ query?: string, key?: string }>({});
  const query = room && typed ? mentionQuery(field.value.slice(0, at)) : undefined;
  const members = query === undefined ? [] : roomMembers(s, room);
  const userGroups = s.groups.mentionable(talk.jid).map(({ id, name, count }): Member => ({ name, count, target: id, present: true }));
  const options = query === undefined ? [] : matchMembers([...members, ...userGroups, ...permitted(room, 'mentionAll') ? groups : []], query);
  const wanted = (m: Member) => (highlight.key && highlight.query === query ? keyOf(m) === highlight.key : m.target === query?.toLowerCase()); // "@all" must not select Allan
  const index = Math.max(0, options.findIndex(wanted));

  useLayoutEffect(() => {
    if (highlight.key) setHighlight({});
    if (!room || !typed) return;
    room.list?.find(query).then((found: boolean) => { if (found) s.changed(); });
    if (query === undefined || Date.now() - room.membersRead < membersAge || !s.stream.online) return;
    room.membersRead = Date.now();
    void s.rooms.loadMembers(room);
  }, [query]);

  useLayoutEffect(() => { if (room && s.rooms.inCluster(talk.jid)) s.groups.lookUp(talk.jid, field.value); }, [field.value]);

  return {
    members, options, index,
    selected: options[index],
    move(step: number) { setHighlight({ query, key: keyOf(options[(index + step + options.length) % options.length]) }); },
    pick(member: Member) {
      field.apply({ from: at - (query?.length ?? 0) - 1, to: at, text: `@${member.count ? member.name : mentionWord(member, members)} ` });
      field.stopSuggesting();
    },
  };
}

function Option({ s: { people, rooms }, talk, member, namesake }: { s: Session, talk: Conversation, member: Member, namesake: boolean }) {
  const { name, jid, present, count } = member;
  if (count || groups.includes(member)) {
    return <>
      <span class="face small"><Icon name="people" /></span>
      <span class="clip">@{name}</span>
      <span>{count ? trn(count, '{} member in this room', '{} members in this room') : name === 'all' ? tr`Notify all members` : tr`Notify members who are online`}</span>
    </>;
  }
  const room = rooms.at(talk.jid), known = !room?.list || room.people.has(name); // a large room shows only some occupants' presence
  const state = (jid && people.state(jid)) || (known ? (present ? stateOf(room?.people.get(name)?.show) : states.off) : undefined);
  const label = present ? people.occupantName(`${talk.jid}/${name}`) : jid && isExternal(jid) ? people.name(jid) : name;
  const details = namesake && jid && [jid, !isExternal(jid) && people.card(jid)?.title].filter(Boolean).join(' · ');
  return <>
    <Face jid={jid || name} name={member.accountName || name} class="small" state={state} />
    <span class="clip">{label}{details && <small title={details}>{details}</small>}</span>
    <span>{present ? state?.word : known && tr`Not in the room`}</span>
  </>;
}

export function MentionPicker({ s, talk, picker }: { s: Session, talk: Conversation, picker: ReturnType<typeof useMentionPicker> }) {
  const { members, options, index } = picker, first = Math.max(0, index - visibleRows + 1), more = options.length - first - visibleRows;
  return (
    <ul class="picker" id="mentions" role="listbox" aria-label={tr`Mention`} hidden={!options.length}>
      {options.slice(first, first + visibleRows).map((member, n) => (
        <li key={keyOf(member)} role="option" id={`mention-${first + n}`} aria-selected={first + n === index} aria-posinset={first + n + 1} aria-setsize={options.length}
          data-do="mention" data-nick={member.name} onClick={action(() => picker.pick(member))}>
          <Option s={s} talk={talk} member={member} namesake={hasNamesake(member, members)} />
        </li>
      ))}
      {more > 0 && <li class="faint" aria-hidden="true">{tr`${more} more`}</li>}
    </ul>
  );
}
