// Shows that a slow action is under way, without blocking the page.

import { signal } from '@preact/signals';
import { Strokes } from './icon.tsx';
import { currentSession } from './session.ts';

const running = signal<{ text: string }[]>([]);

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

export function Progress() {
  return <>{running.value.map(({ text }) => <p><Strokes /><span class="clip">{text}</span></p>)}</>;
}
