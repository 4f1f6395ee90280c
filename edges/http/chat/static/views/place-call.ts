import { signal } from '@preact/signals';
import type { Call } from '../call.js';
import type { Session } from '../model.d.ts';

/** The call that the user has just placed. Its button disappears, so the panel takes the focus. */
export const placed = signal<Call>();

export function placeCall(s: Session, jid: string, video: boolean, name?: string): Promise<void> {
  const placing = s.calls.place(jid, video, name);
  placed.value = s.calls.latest;
  return placing;
}
