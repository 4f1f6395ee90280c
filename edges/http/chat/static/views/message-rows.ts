// Groups the rendered messages into dates, the unread divider and turns.

import { dayOf } from '../format.ts';
import { authorName, isPending } from '../message-facts.ts';
import { isRoomNotice } from '../notices.js';
import { tr } from '../texts.ts';
import type { Message } from '../timeline.js';
import type { Conversation, Session } from '../model.d.ts';

/** Consecutive messages of one author. */
export interface Turn { type: 'turn', key: string, pending: boolean, messages: Message[] }
export type Row = Turn | { type: 'date' | 'unread', key: string, time: number } | { type: 'notice', key: string, text?: string };

const turnLength = 5 * 60_000; // ms between two messages of a turn

let turns = 0;

const joinedText = (s: Session, talk: Conversation, m: Message) => (m.mine ? tr`You joined the call.` : tr`${authorName(s, talk, m)} joined the call.`);

/** A turn keeps its key in `previous` while any of its messages stays, and with it focus, selection and playing media. */
export function groupMessages(s: Session, talk: Conversation, messages: Message[], previous: Row[]): Row[] {
  const rows: Row[] = [], keys = new Set<string>(), dates = messages.map((m) => dayOf(m.time));
  const author = (m: Message) => `${talk.author(m)} ${s.rooms.at(talk.jid)?.accounts?.jidOf(m.occupant, m.time)}`; // a room can stop being anonymous
  let turn: Turn | undefined;
  messages.forEach((m, n) => {
    const before = messages[n - 1], pending = isPending(s, m);
    if (dates[n - 1] !== dates[n]) {
      const key = keys.has(`day ${dates[n]}`) ? `day ${m.key}` : `day ${dates[n]}`; // timestamps need not ascend
      keys.add(key);
      rows.push({ type: 'date', key, time: m.time });
    }
    if (m === talk.fresh) rows.push({ type: 'unread', key: 'since', time: m.time });
    if (isRoomNotice(m)) {
      rows.push({ type: 'notice', key: m.key, text: m.notice === 'joined' ? joinedText(s, talk, m) : m.text });
      return;
    }
    if (!turn || turn !== rows.at(-1) || author(before) !== author(m) || m.time - before.time > turnLength || pending !== turn.pending) {
      rows.push(turn = { type: 'turn', key: '', pending, messages: [] });
    }
    turn.messages.push(m);
  });
  const known = new Map(previous.flatMap((row) => (row.type === 'turn' ? row.messages.map((m) => [m, row.key] as const) : [])));
  for (const row of rows) {
    if (row.type === 'turn') keys.add(row.key = row.messages.map((m) => known.get(m)).find((key) => key && !keys.has(key)) ?? `turn ${++turns}`);
  }
  return rows;
}
