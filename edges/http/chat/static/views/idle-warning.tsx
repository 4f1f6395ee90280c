// Logs an unused page out, and warns before.

import { useEffect, useState } from 'preact/hooks';
import { IdleTimer, idleTimeout } from '../idle-timeout.ts';
import { tr } from '../texts.ts';
import { attempt } from './dialog.tsx';
import { logOut } from './login.ts';
import { session } from './session.ts';

const warningTime = 60_000; // ms, and at most half of the timeout

export function IdleWarning() {
  const [seconds, setSeconds] = useState<number>();

  useEffect(() => {
    if (!idleTimeout()) return undefined;
    const s = session(), timer = new IdleTimer(s.store.jid), stopped = new AbortController();

    function check() {
      if (s.calls.engaged || (s.uploads.all.size && s.stream.online)) timer.touch();

      const { left } = timer;
      if (left <= 0) void attempt(() => logOut(tr`You were logged out because the chat was not used.`));
      else setSeconds(left <= Math.min(warningTime, idleTimeout() / 2) ? Math.ceil(left / 1000) : undefined);
    }

    const ticker = setInterval(check, 1000);
    timer.follow(stopped.signal, check);
    check();
    return () => {
      clearInterval(ticker);
      stopped.abort();
    };
  }, []);

  return seconds !== undefined && (
    <div class="idle-warning">
      <span role="alert">{tr`You will be logged out because the chat is not being used. Drafts and unsent messages will be deleted.`}</span>
      <b role="timer">{tr`${seconds} s`}</b>
      <button type="button" class="button small main" data-do="stay-active">{tr`Continue`}</button>
    </div>
  );
}
