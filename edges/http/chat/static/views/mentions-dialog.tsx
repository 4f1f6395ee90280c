// The Mentions view, and its button in the sidebar.

import { useEffect, useMemo } from 'preact/hooks';
import { briefly, exactly } from '../format.ts';
import { MentionList, type Mention } from '../mention-list.ts';
import type { Session } from '../model.d.ts';
import { summary } from '../summary.ts';
import { tr } from '../texts.ts';
import { action, closeDialog, Dialog, openDialog } from './dialog.tsx';
import { Face } from './face.tsx';
import { Icon } from './icon.tsx';
import { showMessage } from './message-window.ts';
import { link } from './router.ts';
import { useSession } from './session.ts';

function Row({ s, mention: { room, sid, message, unread } }: { s: Session, mention: Mention }) {
  const name = s.name(room), author = s.people.occupantName(message.from, message);
  return (
    <li>
      <a href={link(room)} data-do="to-mention" onClick={action(() => { closeDialog(); return showMessage(room, sid); })}>
        <Face jid={room} name={name} room />
        <span><b>{tr`${author} in ${name}`}</b><span class="mute">{summary(message)}</span></span>
        <small>{briefly(message.time)}{unread && <b>{tr`Unread`}</b>}</small>
      </a>
    </li>
  );
}

function status({ busy, completeSince, failed }: MentionList, count: number) {
  if (busy) return tr`Loading messages …`;
  if (completeSince) return tr`Messages before ${exactly(completeSince)} may have more mentions.`;
  return !count && !failed.size && tr`No mentions or replies in your rooms.`;
}

function MentionsDialog() {
  const s = useSession(), list = useMemo(() => new MentionList(s), []);
  useEffect(() => {
    void list.load();
    return () => list.cancel();
  }, []);

  const { mentions, busy } = list, failed = [...list.failed].map((jid) => s.name(jid)).join('; ');
  return (
    <Dialog title={tr`Mentions`}>
      <ul class="found mention-list" aria-busy={busy}>{mentions.map((m) => <Row key={`${m.room} ${m.sid}`} s={s} mention={m} />)}</ul>
      <div role="status">
        <p class="mute">{status(list, mentions.length)}</p>
        {failed && <p class="notice warn">{tr`These conversations could not be searched: ${failed}.`}</p>}
      </div>
      <div class="actions">
        {(list.completeSince > 0 || failed) && (
          <button type="button" class="button" data-do="more-mentions" aria-disabled={busy} onClick={action(() => list.busy || list.more())}>
            {failed ? tr`Try again` : tr`Show more`}
          </button>
        )}
        <button type="button" class="button" data-do="close" autofocus onClick={action(closeDialog)}>{tr`Close`}</button>
      </div>
    </Dialog>
  );
}

export function MentionsButton() {
  const s = useSession(), unread = [...s.talks.all.values()].reduce((sum, talk) => sum + talk.mentions, 0);
  return (
    <button data-do="mentions" aria-haspopup="dialog" onClick={action(() => openDialog(<MentionsDialog />))}>
      <Icon name="at" />{tr`Mentions`}{unread > 0 && <span class="count">{unread}<span class="sr"> {tr`Unread`}</span></span>}
    </button>
  );
}
