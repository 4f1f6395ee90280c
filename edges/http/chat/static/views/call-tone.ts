// Decides which tone a page plays for its calls, and on which device.

import { useLayoutEffect, useState } from 'preact/hooks';
import { playTone } from '../ringtone.js';
import type { Session } from '../model.d.ts';

/** A call, or the invitation to a group call. */
interface Call { id: string, duty?: string }

/** Whether a tab of this browser was in a call when this one began to ring; undefined until that is known. Such a tab holds a lock. */
function useTabInCall(s: Session, ringing: Call | undefined): boolean | undefined {
  const lock = `call ${s.me}`, inCall = s.calls.live.some((call) => call.since > 0) || !!s.calls.group.active?.since;
  const [found, setFound] = useState<{ ringing: Call, inCall: boolean }>();

  useLayoutEffect(() => {
    if (!inCall) return undefined;
    let release = () => {};
    const released = new Promise<void>((resolve) => { release = resolve; });
    navigator.locks?.request(lock, { mode: 'shared' }, () => released).catch(() => {});
    return release;
  }, [inCall]);

  useLayoutEffect(() => {
    if (!ringing) return;
    const locked = Promise.resolve(navigator.locks?.query()).then((all) => !!all?.held?.some(({ name }) => name === lock), () => false);
    void locked.then((held) => setFound({ ringing, inCall: held && !inCall }));
  }, [ringing]);

  return inCall || (found?.ringing === ringing ? found?.inCall : undefined);
}

/** Whether the user's alerts allow a call to ring; false until the server has said so. */
function useMayRing(s: Session, ringing: Call | undefined): boolean {
  const [allowed, setAllowed] = useState<Call>();
  useLayoutEffect(() => {
    if (ringing) void s.pauses.own(ringing.duty).then((pause) => setAllowed(pause ? undefined : ringing));
  }, [s, ringing]);
  return !!ringing && allowed === ringing;
}

/** A call rings on the ringing device. The soft tone of a second call and the ringback play where the user listens. */
export function useCallTone(s: Session, ringing: Call | undefined): void {
  const inCall = useTabInCall(s, ringing), mayRing = useMayRing(s, ringing);
  const ring = inCall === undefined || !mayRing ? undefined : inCall ? 'waiting' : 'incoming';
  const tone = ringing ? ring : s.calls.active?.ringback ? 'outgoing' : undefined;
  const device: string | undefined = tone === 'incoming' ? s.settings.ringer : s.settings.speaker;
  useLayoutEffect(() => tone && playTone(tone, device), [tone, device]);
}
