// Attaches files that are dropped anywhere in the page. A browser would leave the page for one that misses the conversation.

import { signal } from '@preact/signals';
import { fieldOf } from './message-field.ts';
import { currentSession } from './session.ts';

/** Whether files that the composer would take are being dragged over the page. */
export const dropping = signal(false);

function target() {
  const s = currentSession.peek();
  return s?.open && s.services.upload ? fieldOf(s, s.open) : undefined;
}

export function startFileDrop(): void {
  document.addEventListener('dragover', (e) => {
    if (!e.dataTransfer?.types.includes('Files')) return;
    e.preventDefault();
    dropping.value = !!target();
    e.dataTransfer.dropEffect = dropping.value ? 'copy' : 'none';
  });
  document.addEventListener('dragleave', (e) => { if (!e.relatedTarget) dropping.value = false; });
  document.addEventListener('drop', (e) => {
    if (!e.dataTransfer?.types.includes('Files')) return;
    e.preventDefault();
    dropping.value = false;
    target()?.composition.attach(e.dataTransfer.files);
    target()?.focus();
  });
}
