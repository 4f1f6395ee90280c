// The server ends a file's download shortly after its uploader has retracted its message. The page only checks that.

import { near } from './files.js';
import type { Session } from './model.d.ts';

const timeout = 8000; // ms
const checkInterval = 500; // ms

/** Waits for a download to end. The result is false if that is not confirmed, as for the file of another server. */
export async function downloadEnds(s: Session, url: string): Promise<boolean> {
  const local = near(url, s);
  if (!local) return false;

  const signal = AbortSignal.timeout(timeout);
  while (!signal.aborted) {
    const response = await fetch(local, { method: 'HEAD', cache: 'no-store', signal }).catch(() => undefined);
    if (response?.status === 404) return true;

    await new Promise((resolve) => { setTimeout(resolve, checkInterval); });
  }
  return false;
}
