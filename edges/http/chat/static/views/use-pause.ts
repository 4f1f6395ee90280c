// Follows whether a user's alerts are paused. Quiet hours begin and end without a change of presence, so the page asks.

import { useEffect, useState } from 'preact/hooks';
import { endTime } from '../format.ts';
import type { Session } from '../model.d.ts';
import type { Pause } from '../pauses.ts';
import { tr } from '../texts.ts';
import { useTick } from './hooks.ts';

const recheckEvery = 60_000; // ms
const recheckShown = 10_000; // ms, while a colleague's pause is displayed

export const pauseText = ({ until }: Pause): string => (until ? tr`Alerts are paused until ${endTime(until)}.` : tr`Alerts are paused.`);

/** Asks while the page is in use, and again whenever the cue changes. Without a cue, there is no pause. */
export function usePause(s: Session, jid: string, cue: string | undefined): Pause | undefined {
  const [pause, setPause] = useState<Pause>();
  const asks = !!s.stream.online && s.watching() && cue !== undefined;

  useEffect(() => {
    let timer: ReturnType<typeof setTimeout> | undefined, current = true;
    async function ask() {
      const answer = await s.pauses.of(jid);
      if (!current) return;

      if (!answer || answer.interruptible) s.pauses.requests.delete(jid);
      setPause(answer);
      const interval = answer && jid !== s.me ? recheckShown : recheckEvery;
      timer = setTimeout(() => void ask(), Math.max(1000, Math.min(interval, (answer?.until ?? Infinity) - Date.now())));
    }

    if (asks) void ask();
    return () => { current = false; clearTimeout(timer); };
  }, [s, jid, asks, cue]);

  const left = (pause?.until ?? Infinity) - Date.now();
  useTick(pause?.until && left > 0 ? Math.min(left, recheckEvery) : undefined);
  return cue !== undefined && left > 0 ? pause : undefined;
}
