// Shows that a slow action is under way, or that an action without a visible result is done, without blocking the page.

import { signal } from '@preact/signals';
import { tr } from '../texts.ts';
import { Icon, Strokes } from './icon.tsx';
import { currentSession } from './session.ts';

const doneDuration = 3000; // ms
const slowAfter = 1000; // ms

const running = signal<{ text: string, done?: boolean }[]>([]);

currentSession.subscribe(() => { running.value = []; });

export async function withProgress<T>(text: string, work: Promise<T>): Promise<T> {
  const item = { text };
  running.value = [...running.peek(), item];
  try {
    return await work;
  } finally {
    running.value = running.peek().filter((other) => other !== item);
  }
}

/** Says that an action waits for the server, unless it ends soon or has a text of its own. */
export function showIfSlow<T>(work: Promise<T>): Promise<T> {
  const timer = setTimeout(() => {
    const waits = !!currentSession.peek()?.stream.requests?.size && !actionPending();
    if (waits) withProgress(tr`Waiting for the server …`, work).catch(() => {}); // the caller has the failure
  }, slowAfter);
  return work.finally(() => clearTimeout(timer));
}

export const actionPending = (): boolean => running.peek().some(({ done }) => !done);

export function showDone(text: string): void {
  const item = { text, done: true };
  running.value = [...running.peek(), item];
  setTimeout(() => { running.value = running.peek().filter((other) => other !== item); }, doneDuration);
}

export function Progress() {
  return <>{running.value.map(({ text, done }) => <p>{done ? <Icon name="check" /> : <Strokes />}<span class="clip">{text}</span></p>)}</>;
}
