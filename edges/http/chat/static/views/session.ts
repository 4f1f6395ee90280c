// The bridge from the XMPP store to components. The store's objects are mutable and report their changes.

import { signal } from '@preact/signals';
import { Component } from 'preact';
import type { Session } from '../model.d.ts';

// Signals would skip a component whose props are the same objects, although the store has changed them.
delete Component.prototype.shouldComponentUpdate;

/** The session of the user who is logged in. */
export const currentSession = signal<Session | null>(null);

const revision = signal(0);
let scheduled = false;

/** Renders the components that read the store, once for all changes of the current task. */
export function storeChanged(): void {
  if (scheduled) return;
  scheduled = true;
  setTimeout(() => {
    scheduled = false;
    revision.value++;
  });
}

/** Returns the session to an event handler or an action. */
export function session(): Session {
  const s = currentSession.peek();
  if (!s) throw new Error('no user is logged in');
  return s;
}

/** Returns the session to a component or an effect, which runs again when the store changes. */
export function useSession(): Session {
  void revision.value;
  return session();
}
