// Above the composer of a chat: when the other user can be reached, and whether a message alerts them.

import { useEffect, useState } from 'preact/hooks';
import { endTime } from '../format.ts';
import { isAlias, isExternal } from '../names.js';
import type { Pause } from '../pauses.ts';
import { isPhone } from '../phone-numbers.ts';
import { tr } from '../texts.ts';
import { action } from './dialog.tsx';
import { spoke } from './notify.ts';
import { link } from './router.ts';
import type { Conversation, Presence, Session } from '../model.d.ts';

const recheckEvery = 60_000; // ms; quiet hours begin without a change of presence

/** Follows a user's pause while the chat is in view. */
function usePause(s: Session, jid: string, state?: Presence): Pause | undefined {
  const [pause, setPause] = useState<Pause>();
  const asks = !!s.stream.online && s.watching() && !!state;
  useEffect(() => {
    let timer: ReturnType<typeof setTimeout> | undefined, current = true;
    async function ask() {
      const answer = await s.pauses.of(jid);
      if (!current) return;
      if (!answer || answer.interruptible) s.pauses.requests.delete(jid);
      setPause(answer);
      timer = setTimeout(() => void ask(), Math.max(1000, Math.min(recheckEvery, (answer?.until ?? Infinity) - Date.now())));
    }

    if (asks) void ask();
    return () => { current = false; clearTimeout(timer); };
  }, [s, jid, asks, state?.line]);
  return state && pause;
}

function PauseLine({ s, jid, pause }: { s: Session, jid: string, pause: Pause }) {
  const request = s.pauses.requests.get(jid);
  const outcome = request?.rejected ? tr`The alert was not sent. Try again later.` : tr`${s.name(jid)} was notified.`;
  return (
    <p data-key="paused">
      <span>{pause.until ? tr`Alerts are paused until ${endTime(pause.until)}.` : tr`Alerts are paused.`} {request && outcome}</span>
      {!request && pause.interruptible && <button type="button" class="link" data-do="notify-anyway" onClick={action(() => s.pauses.notifyAnyway(jid))}>{tr`Notify anyway`}</button>}
    </p>
  );
}

function Reachability({ s, jid, state }: { s: Session, jid: string, state: Presence }) {
  const awaited = s.people.awaited.has(jid);
  const toggle = () => { s.people.toggleAwaited(jid); spoke(); };
  return (
    <p data-key="reachability">
      <span>{state.line}</span>
      {state.deputy && state.deputy !== s.me && <a class="link" href={link(state.deputy)}>{tr`Ask ${s.name(state.deputy)}`}</a>}
      {state.engaged && (
        <button type="button" class="link" data-do="await-free" aria-pressed={awaited} onClick={action(toggle)}>{awaited ? tr`You will be notified` : tr`Notify me when available`}</button>
      )}
    </p>
  );
}

function Notice({ s, jid }: { s: Session, jid: string }) {
  const state: Presence | undefined = s.people.state(jid), pause = usePause(s, jid, state);
  useEffect(() => { if (state?.deputy) s.people.lookup.request(state.deputy); }, [s, state?.deputy]);
  return (
    <div class="recipient" role="status">
      {state && (state.until || state.absent || state.engaged) && <Reachability s={s} jid={jid} state={state} />}
      {pause && <PauseLine s={s} jid={jid} pause={pause} />}
    </div>
  );
}

export function RecipientNotice({ s, talk: { jid, room } }: { s: Session, talk: Conversation }) {
  const colleague = !room && !jid.includes('/') && jid !== s.me && !isExternal(jid) && !isAlias(jid) && !isPhone(jid);
  return colleague ? <Notice s={s} jid={jid} /> : null;
}
