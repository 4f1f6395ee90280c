// The button and the dialog that list a room's pinned messages.

import { useEffect, useState } from 'preact/hooks';
import { exactly } from '../format.ts';
import { authorName } from '../message-facts.ts';
import { permitted } from '../owner.js';
import { loadPins, pinnedIDs, setPinned } from '../pins.js';
import { summary } from '../summary.ts';
import { tr } from '../texts.ts';
import type { Message } from '../timeline.js';
import { action, CloseButton, closeDialog, Dialog, openDialog } from './dialog.tsx';
import { Icon } from './icon.tsx';
import { showMessage, windowOf } from './message-window.ts';
import { useSession } from './session.ts';
import type { Conversation, Session } from '../model.d.ts';

interface Props { s: Session, talk: Conversation }

function Pin({ s, talk, id, first }: Props & { id: string, first: boolean }) {
  const [fetched, setFetched] = useState<Message | null>(); // null: it could not be loaded
  useEffect(() => { s.talks.fetch(talk, id).then((m) => setFetched(m ?? null), () => setFetched(null)); }, []);
  const m = talk.find(id) ?? fetched;
  const show = () => {
    closeDialog();
    windowOf(s, talk).focus();
    return showMessage(talk.jid, id);
  };
  const unpin = () => {
    document.querySelector<HTMLElement>('#sheet [data-do=close]')?.focus(); // this button disappears
    return setPinned(s, talk.jid, id, false);
  };
  return (
    <li data-key={id}>
      <button type="button" class="pin" data-do="show-pin" data-id={id} autofocus={first} onClick={action(show)}>
        {m ? <><small>{authorName(s, talk, m)} · {exactly(m.time)}{m.edited && <> {tr`edited`}</>}</small><span>{summary(m)}</span></>
          : m === null ? tr`This message could not be loaded.` : tr`Loading …`}
      </button>
      {permitted(s.rooms.at(talk.jid), 'pin') && <button type="button" class="button small" data-do="unpin" data-id={id} onClick={action(unpin)}>{tr`Unpin`}</button>}
    </li>
  );
}

function PinsDialog({ talk }: { talk: Conversation }) {
  const s = useSession(), ids = pinnedIDs(s, talk);
  return (
    <Dialog title={tr`Pinned messages`}>
      <ul class="entries" id="pins">
        {ids.length ? ids.map((id, n) => <Pin key={id} s={s} talk={talk} id={id} first={!n} />) : <li class="mute">{tr`This room has no pinned messages.`}</li>}
      </ul>
      <div class="actions"><CloseButton /></div>
    </Dialog>
  );
}

export function PinsButton({ s, talk }: Props) {
  const room = s.rooms.at(talk.jid);
  if (!room?.pins || room.problem) return null;
  const count = pinnedIDs(s, talk).length, label = tr`Pinned messages`;
  const open = async () => {
    if (s.stream.online) await loadPins(s, room);
    if (s.open === talk) openDialog(<PinsDialog talk={talk} />);
  };
  return (
    <button type="button" class="tool pins-button" data-do="pins" aria-label={`${label}: ${count}`} title={label} onClick={action(open)}>
      <Icon name="pin" />{count > 0 && count}
    </button>
  );
}
