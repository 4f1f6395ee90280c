// Above the composer of a chat: when the other user can be reached, and whether a message alerts them.

import { useEffect } from 'preact/hooks';
import { isAlias, isExternal } from '../names.js';
import type { Pause } from '../pauses.ts';
import { isPhone } from '../phone-numbers.ts';
import { tr } from '../texts.ts';
import { action } from './dialog.tsx';
import { spoke } from './notify.ts';
import { link } from './router.ts';
import { pauseText, usePause } from './use-pause.ts';
import type { Conversation, Presence, Session } from '../model.d.ts';

function PauseLine({ s, jid, pause }: { s: Session, jid: string, pause: Pause }) {
  const request = s.pauses.requests.get(jid);
  const outcome = request?.rejected ? tr`The alert was not sent. Try again later.` : tr`Request sent.`;
  return (
    <p data-key="paused">
      <span>{pauseText(pause)} {request && outcome}</span>
      {!request && pause.interruptible && <button type="button" class="link" data-do="notify-anyway" onClick={action(() => s.pauses.notifyAnyway(jid))}>{tr`Notify anyway`}</button>}
    </p>
  );
}

function Reachability({ s, jid, state }: { s: Session, jid: string, state: Presence }) {
  const awaited = s.people.awaited.has(jid);
  const toggle = () => { spoke(); return s.people.awaited.toggle(jid); };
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

function Notice({ s, jid, writing }: { s: Session, jid: string, writing: boolean }) {
  const state: Presence | undefined = s.people.state(jid), pause = usePause(s, jid, state && `${writing} ${state.line}`);
  useEffect(() => { if (state?.deputy) s.people.lookup.request(state.deputy); }, [s, state?.deputy]);
  return (
    <div class="recipient" role="status">
      {state && (state.until || state.absent || state.engaged) && <Reachability s={s} jid={jid} state={state} />}
      {pause && <PauseLine s={s} jid={jid} pause={pause} />}
    </div>
  );
}

export function RecipientNotice({ s, talk: { jid, room, draft } }: { s: Session, talk: Conversation }) {
  const colleague = !room && !jid.includes('/') && jid !== s.me && !isExternal(jid) && !isAlias(jid) && !isPhone(jid);
  return colleague ? <Notice s={s} jid={jid} writing={!!draft} /> : null;
}
