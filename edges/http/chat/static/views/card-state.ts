// Whether the details card is open. In a wide window it is beside the conversation; in a narrow one it covers it.

import { signal } from '@preact/signals';
import { onRoute } from './router.ts';
import { currentSession } from './session.ts';

const wide = 68 * 16; // px, as in chat.css

export const cardOpen = signal(false);

let narrow = false;
let wanted = true; // in a wide window

const isNarrow = () => (document.querySelector('.app')?.clientWidth ?? 0) < wide;

function reset() {
  narrow = isNarrow();
  cardOpen.value = !!currentSession.peek()?.open && !narrow && wanted;
}

export function toggleCard(): void {
  const open = cardOpen.value = !cardOpen.value;
  if (!isNarrow()) wanted = open;
  else setTimeout(() => document.querySelector<HTMLElement>(`${open ? '.card-side' : '#talk'} [data-do=card]`)?.focus());
}

/** Closes the card if it covers the conversation. */
export function uncoverConversation(): void {
  if (narrow) cardOpen.value = false;
}

export function startCard(): void {
  onRoute(reset);
  currentSession.subscribe(() => { wanted = true; });
  window.addEventListener('resize', () => { if (isNarrow() !== narrow) reset(); });
}
