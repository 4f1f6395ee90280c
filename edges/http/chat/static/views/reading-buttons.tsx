import type { Conversation, Session } from '../model.d.ts';
import { tr, trn } from '../texts.ts';
import { action } from './dialog.tsx';
import { Icon } from './icon.tsx';
import { windowOf } from './message-window.ts';

/** The ways to the newest message and to unread messages, while they are out of view. */
export function ReadingButtons({ s, talk }: { s: Session, talk: Conversation }) {
  const view = windowOf(s, talk), skipped = view.skipped.value, latest = tr`Jump to latest messages`;
  const unread = talk.unread > 0 && trn(talk.unread, 'One new message', '{} new messages');
  const below = !skipped && unread;
  const move = (run: () => unknown) => action(() => { view.focus(); return run(); });

  async function markRead() {
    await s.talks.markRead(talk);
    if (talk === s.open) view.toEnd();
  }

  return (
    <div class={s.up ? 'reading' : 'reading above'}>
      {unread && skipped && (
        <button type="button" class="earlier" data-do="to-unread" title={tr`Jump to first unread message`} onClick={move(() => view.toUnread())}>
          <Icon name="latest" />{unread}
        </button>
      )}
      <button type="button" class="latest" data-do="latest" hidden={!s.up} aria-label={below || latest} title={latest} onClick={move(() => view.toEnd())}>
        <Icon name="latest" />{below}
      </button>
      {unread && (skipped || s.up) && <button type="button" data-do="read-all" onClick={move(markRead)}><Icon name="check" />{tr`Mark as read`}</button>}
    </div>
  );
}
