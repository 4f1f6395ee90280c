// The telephone numbers of the users and earlier callers who match a typed name.

import { useEffect, useState } from 'preact/hooks';
import { dialable, isPhone, numberOf } from '../phone-numbers.ts';
import { tr } from '../texts.ts';
import { action } from './dialog.tsx';
import { useSession } from './session.ts';
import { useListedPresence, useUserResults, UserResult, type FoundUser } from './user-results.tsx';

const maxListed = 5; // users; each costs two requests

export interface Destination { number: string, name: string }

interface Choice { disabled?: boolean, onPick: (to: Destination) => unknown }

/** Returns undefined while the line is looked up. */
function useLine(jid: string) {
  const { softphone } = useSession().calls, [line, setLine] = useState<{ number: string, failed?: boolean }>();
  useEffect(() => {
    if (isPhone(jid)) setLine({ number: numberOf(jid) });
    else softphone.lineOf(jid).then((number) => setLine({ number }), () => setLine({ number: '', failed: true }));
  }, [jid]);
  return line;
}

function Colleague({ user, disabled, onPick }: { user: FoundUser } & Choice) {
  const s = useSession(), { jid } = user, line = useLine(jid), caller = isPhone(jid);
  const card: { phones?: { number: string, cell: boolean }[] } | undefined = caller ? {} : s.people.card(jid);

  const labels = new Map<string, string>();
  for (const { number, cell } of line ? [{ number: line.number, cell: false }, ...card?.phones ?? []] : []) {
    if (dialable(number)) labels.set(dialable(number), `${cell ? tr`Mobile phone` : tr`Phone`} ${number}`);
  }

  return (
    <li>
      <div class="colleague">{caller ? <b>{s.name(jid)}</b> : <UserResult user={user} />}</div>
      <div class="colleague-numbers">
        {[...labels].map(([number, label]) => (
          <button key={number} type="button" class="button small" data-number={number} disabled={disabled} aria-label={`${s.name(jid)}: ${label}`}
            onClick={action(() => onPick({ number, name: caller ? '' : s.name(jid) }))}>{label}</button>
        ))}
        {line?.failed && <small>{tr`The user’s line could not be looked up.`}</small>}
        {line && !line.failed && card && !labels.size && <small>{tr`No phone number`}</small>}
      </div>
    </li>
  );
}

export function Colleagues({ words, ...choice }: { words: string } & Choice) {
  const { users, status } = useUserResults(words), listed = users.slice(0, maxListed);
  useListedPresence(listed.map(({ jid }) => jid).filter((jid) => !isPhone(jid)));
  return (
    <div class="colleagues">
      <ul>{listed.map((user) => <Colleague key={user.jid} user={user} {...choice} />)}</ul>
      <div role="status">
        {status || <p class="faint">{users.length > maxListed ? tr`There are too many matches to list. Type more of the name.` : tr`${listed.length} of ${users.length} results`}</p>}
      </div>
    </div>
  );
}
