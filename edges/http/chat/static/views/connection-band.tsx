// The notice above the conversation while messages are delayed or may be missing.

import { clock } from '../format.ts';
import { storageIsFull } from '../message-facts.ts';
import { tr, trn } from '../texts.ts';
import { action } from './dialog.tsx';
import { Icon, Strokes } from './icon.tsx';
import type { Session } from '../model.d.ts';

const offlineDelay = 2000; // ms without a connection before it is shown
const stalledDelay = 60_000; // ms for which the server has not accepted a message before that is shown

function notice(s: Session) {
  const now = Date.now(), { waiting, sync } = s.talks;
  const count = waiting.length + s.uploads.all.size;
  const queued = count > 0 && trn(count, '{} message is waiting to be sent.', '{} messages are waiting to be sent.');
  if (s.rooms.unreachable(s.open?.jid)) return <><Icon name="wait" /><span>{tr`Room unreachable. Messages may be missing. Retrying.`}</span></>;
  if (!s.away) {
    if (s.stream.stalled) return <><Icon name="wait" /><span><b>{tr`The server is not responding.`}</b> {queued}</span></>;
    if (waiting.some(({ to, since }) => now - since > stalledDelay && !storageIsFull(s, to))) {
      return <><Icon name="wait" /><span><b>{tr`The server is temporarily not accepting messages.`}</b> {queued}</span></>;
    }
    return sync.failed && <><Icon name="wait" /><span>{tr`The conversation list could not be loaded, so unread messages may be missing. Retrying.`}</span></>;
  }
  if (now - s.away <= offlineDelay) return null;
  const seconds = Math.ceil(((s.next ?? now) - now) / 1000), wasOnline = s.since !== undefined;
  return <>
    {wasOnline ? <Icon name="wait" /> : <Strokes />}
    <span>{wasOnline && <><b>{tr`Offline since ${clock(s.away)}.`}</b>{' '}</>}{queued || (seconds > 0 ? tr`Reconnecting in ${seconds} s` : tr`Connecting`)}</span>
    {seconds > 1 && <button type="button" class="button quiet small" data-do="hurry" onClick={action(() => s.stream.hurry())}>{tr`Reconnect now`}</button>}
  </>;
}

export function ConnectionBand({ s }: { s: Session }) {
  const content = notice(s);
  return <div class="band" role="status" hidden={!content}>{content}</div>;
}
