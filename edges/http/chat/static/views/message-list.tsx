// The messages of the open conversation. message-window.ts decides which of them are rendered.

import type { RefObject } from 'preact';
import { useLayoutEffect, useMemo, useRef } from 'preact/hooks';
import { clock, day, iso } from '../format.ts';
import { authorName } from '../message-facts.ts';
import { resource } from '../message.js';
import { readOccupant } from '../occupant-list.js';
import { tr } from '../texts.ts';
import type { Message } from '../timeline.js';
import { action } from './dialog.tsx';
import { Face } from './face.tsx';
import { useFocusFallback } from './hooks.ts';
import { groupMessages, type Row, type Turn } from './message-rows.ts';
import { select, selection, setViewHeight, windowOf, type Direction } from './message-window.ts';
import { useMessageItems } from './message.tsx';
import type { Conversation, Session } from '../model.d.ts';

interface Props { s: Session, talk: Conversation }

const steps: Record<string, number> = { ArrowUp: -1, ArrowDown: 1, PageUp: -10, PageDown: 10, End: Infinity };

function TurnItem({ s, talk, turn: { key, pending, messages }, latest }: Props & { turn: Turn, latest?: Message }) {
  const [m] = messages, nick: string = resource(m.from), name = authorName(s, talk, m), faced = talk.room && !m.mine;
  const room = s.rooms.at(talk.jid), author = room?.list && name === nick && m.el && readOccupant(nick, m.el).jid;
  const account = room?.accounts?.jidOf(m.occupant, m.time), faceName = s.people.knownName(account) || nick;
  const jid: string = faced ? account || author || room?.people.get(name)?.jid || s.people.called(name) || name : '';
  const picture = faced ? s.people.picture(jid) : undefined;
  const shown = (text: string) => (m.bot ? text.replace(/ \[bot\]$/, '') : text); // the label replaces the nickname's suffix
  const face = useMemo(() => faced && <Face jid={jid} name={shown(faceName)} picture={picture} />, [faced, jid, faceName, m.bot, picture]);
  const item = useMessageItems();
  return (
    <li class={['turn', m.mine && 'mine', pending && 'wait', faced && 'faced'].filter(Boolean).join(' ')} data-key={key}>
      {face}
      <h3 class={faced || m.bot ? undefined : 'sr'}>{shown(name)}{m.bot && <> <small class="bot">{tr`Bot`}</small></>}</h3>
      <ul>{messages.map((message) => item({ s, talk, m: message }, message === latest))}</ul>
    </li>
  );
}

function Edge({ s, talk, direction }: Props & { direction: Direction }) {
  const { loading, error } = talk.history;
  return (
    <li class="date" data-key={direction}>
      <button type="button" class="button quiet small" data-do={direction} aria-live="off" onClick={action(() => windowOf(s, talk).extend(direction))}>
        {loading ? tr`Loading messages …` : direction === 'older' ? tr`Load older messages` : tr`Load newer messages`}
      </button>
      {error && <p>{tr`Messages could not be loaded: ${error.message}`}</p>}
    </li>
  );
}

function Empty({ s, talk }: Props) {
  if (talk.timeline.ranges.complete) {
    return <li class="date" data-key="none">{talk.room ? tr`No messages yet.` : tr`This is the beginning of your conversation with ${s.name(talk.jid)}.`}</li>;
  }
  if (!talk.history.loading && s.ready) return null;
  return <>
    {['w80', 'w60', 'w40', 'w70'].map((width, n) => (
      <li class={n === 2 ? 'turn mine' : 'turn'} aria-hidden="true"><ul><li class="msg"><span class={`say blank ${width}`} /></li></ul></li>
    ))}
  </>;
}

/** Lets screen readers announce new messages, but not history that enters the window. */
function useQuietHistory(log: RefObject<HTMLElement | null>, messages: Message[], navigations: number) {
  const state = useMemo(() => ({ rendered: new Set<Message>(), announced: new WeakSet<Message>(), navigations: -1, timer: 0 }), []);
  useLayoutEffect(() => {
    const added = messages.filter((m) => !state.rendered.has(m));
    const history = state.navigations !== navigations || added.some((m) => !m.live || state.announced.has(m));
    Object.assign(state, { rendered: new Set(messages), navigations });
    if (!added.length) return;
    for (const m of added) state.announced.add(m);
    clearTimeout(state.timer);
    const unmute = () => log.current?.removeAttribute('aria-live');
    if (!history) { unmute(); return; }
    log.current?.setAttribute('aria-live', 'off');
    state.timer = setTimeout(unmute, 500);
  });
}

const keyAt = (target: EventTarget | null) => (target as Element).closest<HTMLElement>('.msg')?.dataset.key;

/** A pointer that rests is over something new when the page moves, and selects nothing. */
let pointerAt = '';

function selectUnderPointer(e: PointerEvent) {
  const at = `${e.screenX} ${e.screenY}`;
  if (e.pointerType !== 'mouse' || at === pointerAt) return;
  pointerAt = at;
  if ((e.target as Element).closest('.stream') && keyAt(e.target) !== selection.value?.key) select(keyAt(e.target));
}

function toggleSelection({ target }: MouseEvent) {
  const key = keyAt(target);
  if (key && !(target as Element).closest('button, a, audio, video') && document.getSelection()?.isCollapsed) select(selection.value?.key === key ? undefined : key);
}

export function MessageList({ s, talk }: Props) {
  const view = windowOf(s, talk), scroller = useRef<HTMLDivElement>(null), rows = useRef<Row[]>([]);
  const { section, from, to } = view.range(), messages = section.messages.slice(from, to);
  const behind = s.stream.online && !talk.history.current && !!talk.history.error;
  const latest = section === talk.timeline.newest ? section.messages.findLast((m) => m.mine && !m.gone) : undefined;
  const name = s.name(talk.jid);
  rows.current = groupMessages(s, talk, messages, rows.current);
  void selection.value; // a new selection can remove the focused button

  useLayoutEffect(() => {
    const observer = new ResizeObserver(([{ contentRect }]) => { setViewHeight(contentRect.height); view.scrolled(); });
    view.scroller = scroller.current;
    if (scroller.current) observer.observe(scroller.current);
    document.addEventListener('pointerover', selectUnderPointer);
    return () => {
      view.scroller = null;
      observer.disconnect();
      document.removeEventListener('pointerover', selectUnderPointer);
    };
  }, [view]);
  const focusedKey = document.activeElement && keyAt(document.activeElement);
  useFocusFallback(scroller, () => (view.element(focusedKey) ?? scroller.current)?.focus({ preventScroll: true }));
  useLayoutEffect(view.anchor(messages));
  useQuietHistory(scroller, messages, view.navigations);

  function keyDown(e: KeyboardEvent) {
    const target = e.target as Element, step = steps[e.key];
    if (!step || e.defaultPrevented || e.altKey || e.ctrlKey || e.metaKey || e.shiftKey || target.matches('audio, video')) return;
    e.preventDefault();
    view.step(target, step);
  }

  return (
    <div ref={scroller} class="stream" tabIndex={0} role="log" aria-label={talk.room ? tr`Conversation in ${name}` : tr`Conversation with ${name}`}
      onScroll={() => view.scrolled()} onKeyDown={keyDown} onClick={toggleSelection}>
      <ol class="words">
        {from > 0 || section.older ? <Edge s={s} talk={talk} direction="older" /> : !messages.length && !behind && <Empty s={s} talk={talk} />}
        {rows.current.map((row) => {
          if (row.type === 'turn') return <TurnItem key={row.key} s={s} talk={talk} turn={row} latest={latest} />;
          if (row.type === 'notice') return <li key={row.key} class="date" data-key={row.key}>{row.text}</li>;
          if (row.type === 'unread') return <li key={row.key} class="since" data-key={row.key}><span>{tr`New since ${clock(row.time)}`}</span></li>;
          return <li key={row.key} class="date" data-key={row.key}><time dateTime={iso(row.time).slice(0, 10)}>{day(row.time)}</time></li>;
        })}
        {(to < section.messages.length || !!section.newer || behind) && <Edge s={s} talk={talk} direction="newer" />}
      </ol>
    </div>
  );
}
