// The sidebar's tab Chats: favorites and recent conversations.

import { useEffect, useLayoutEffect, useRef, useState } from 'preact/hooks';
import { isUnread, keepOrder } from '../chat-order.ts';
import { briefly, iso } from '../format.ts';
import { shortName } from '../names.js';
import { summary } from '../summary.ts';
import { tr, trn } from '../texts.ts';
import { isMuted } from './chat-actions.ts';
import { ChatMenu, type MenuTarget } from './chat-menu.tsx';
import { action } from './dialog.tsx';
import { Face } from './face.tsx';
import { openSearch } from './finder.tsx';
import { Icon, Tool } from './icon.tsx';
import { link } from './router.ts';
import { useSession } from './session.ts';
import type { Conversation, Session } from '../model.d.ts';
import { VisibleList, type Position, type Ranges } from './visible-rows.tsx';

const callOutcomeAge = 7 * 86_400_000; // ms; each outcome of a call in view costs an archive query
const freezeTime = 2000; // ms after the pointer's last movement in which no row moves away from it

/** Keeps the order of a list while the pointer moves over the sidebar. */
function useSteadyOrder(jids: string[]): string[] {
  const [frozen, setFrozen] = useState(false);
  const shown = useRef(jids);

  useLayoutEffect(() => {
    const list = document.querySelector('.list-body') as HTMLElement, listeners = new AbortController();
    let timer: ReturnType<typeof setTimeout> | undefined, position = '';
    list.addEventListener('pointermove', ({ screenX, screenY }) => {
      if (position === (position = `${screenX} ${screenY}`)) return; // browsers repeat the event after a layout
      setFrozen(true);
      clearTimeout(timer);
      timer = setTimeout(() => setFrozen(false), freezeTime);
    }, { signal: listeners.signal });
    list.addEventListener('pointerleave', () => setFrozen(false), { signal: listeners.signal });
    return () => { listeners.abort(); clearTimeout(timer); };
  }, []);

  return shown.current = frozen ? keepOrder(jids, shown.current) : jids;
}

function lastMessage(s: Session, talk: Conversation): string | undefined {
  const last = talk.latest;
  if (!last) return undefined;
  const text = last.gone ? tr`Deleted message` : summary(last);
  if (last.mine) return tr`You: ${text}`;
  return talk.room ? `${shortName(s.people.occupantName(last.from, last))}${last.bot ? ` (${tr`Bot`})` : ''}: ${text}` : text;
}

function Preview({ jid, talk }: { jid: string, talk?: Conversation }) {
  const s = useSession(), room = s.rooms.at(jid);
  if (s.talks.refused(jid)) return <span class="last clip refused"><Icon name="bad" />{tr`Not sent`}</span>;
  if (talk && s.talks.pending(jid)) return <span class="last clip queued"><em><Icon name="away" />{tr`Pending:`} </em>{lastMessage(s, talk)}</span>;
  if (s.rooms.unreachable(jid)) {
    const warning = tr`Room unreachable. Messages may be missing. Retrying.`;
    return <span class="last clip" title={warning}><em>{warning}</em></span>;
  }
  if (talk?.draft && talk !== s.open) return <span class="last clip"><em>{tr`Draft:`} </em>{talk.draft}</span>;
  const joining = room && !room.here && s.stream.online ? tr`Joining…` : undefined;
  return <span class="last clip">{(talk && lastMessage(s, talk)) ?? room?.problem ?? joining ?? room?.topic}</span>;
}

function Badge({ talk }: { talk?: Conversation }) {
  if (!talk?.unread) return <span class="unread marked" title={tr`Marked as unread`}><span class="sr">{tr`Marked as unread`}</span></span>;
  const count = `${talk.unread}${talk.more ? '+' : ''}`, unit = trn(talk.unread, ' new', ' new');
  return (
    <span class="unread" title={count + unit}>
      {talk.mentioned ? <><span class="sr">{tr`you are mentioned: `}</span>@</> : <>{talk.unread > 99 ? '99+' : count}<span class="sr">{unit}</span></>}
    </span>
  );
}

function Row({ jid, position, expanded, onMenu }: { jid: string, position: Position, expanded: boolean, onMenu: (target: MenuTarget) => void }) {
  const s = useSession(), talk = s.talks.all.get(jid) as Conversation | undefined;
  const name = s.name(jid), state = talk?.room ? undefined : s.people.state(jid), time = talk?.latest?.time;
  const unread = isUnread(s, jid), muted = isMuted(s, jid);

  const preview = talk?.summary?.preview, recentCall = !!preview?.call && !preview.mine && Date.now() - preview.time < callOutcomeAge;
  useEffect(() => { if (talk && recentCall) s.talks.loadCallOutcome(talk); }, [preview?.sid, recentCall]);

  function openMenu(opener: HTMLElement, point?: MouseEvent) {
    const { left, bottom } = opener.getBoundingClientRect();
    onMenu({ jid, opener, x: point?.clientX || left, y: point?.clientY || bottom });
  }

  return (
    <li data-key={jid} class={[unread && 'new', muted && 'muted'].filter(Boolean).join(' ')} {...position}>
      <a href={link(jid)} aria-current={talk && talk === s.open ? 'page' : undefined} onContextMenu={(e) => { e.preventDefault(); openMenu(e.currentTarget, e); }}>
        <Face jid={jid} name={name} room={talk?.room} state={state} picture={s.people.picture(jid)} />
        <b class="clip">{name}{state && <span class="sr">, {state.word}</span>}{muted && <span class="sr">, {tr`Muted`}</span>}</b>
        <span class="when">{muted && <Icon name="bell-off" />}{time && <time dateTime={iso(time)}>{briefly(time)}</time>}</span>
        <Preview jid={jid} talk={talk} />
        {unread && <Badge talk={talk} />}
      </a>
      <Tool icon="more" label={tr`Options for ${name}`} data-do="chat-menu" aria-haspopup="menu" aria-expanded={expanded} onClick={(e) => openMenu(e.currentTarget)} />
    </li>
  );
}

export function ChatList({ favorite, recent, ranges }: { favorite: string[], recent: string[], ranges: Ranges }) {
  const s = useSession(), ordered = useSteadyOrder(recent);
  const [menu, setMenu] = useState<MenuTarget>();
  const row = (jid: string, position: Position) => <Row key={jid} jid={jid} position={position} expanded={menu?.jid === jid} onMenu={setMenu} />;
  const empty = !favorite.length && !recent.length;
  return <>
    {favorite.length > 0 && <><h2>{tr`Favorites`}</h2><VisibleList class="talks" name="favorites" items={favorite} ranges={ranges} row={row} /></>}
    {recent.length > 0 && <><h2 class={favorite.length ? undefined : 'sr'}>{tr`Recent`}</h2><VisibleList class="talks" name="talks" items={ordered} ranges={ranges} row={row} /></>}
    {empty && !s.ready && <ul class="talks" aria-hidden="true">{['w80', 'w60', 'w70'].map((width) => <li class="blank-row"><span class={`ghost ${width}`} /></li>)}</ul>}
    {empty && s.ready && <div class="empty-list"><p>{tr`Your conversations appear here.`}</p><button class="button small" data-do="leap" onClick={action(openSearch)}>{tr`Find a colleague`}</button></div>}
    {menu && <ChatMenu {...menu} onClose={() => setMenu((open) => (open === menu ? undefined : open))} />}
  </>;
}
