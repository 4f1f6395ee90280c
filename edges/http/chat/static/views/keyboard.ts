// The keyboard shortcuts that apply to the whole page.

import { isUnread, listedChats } from '../chat-order.ts';
import { focusComposer } from './talk-actions.ts';
import { uncoverConversation } from './card-state.ts';
import { toggleSearch } from './finder.tsx';
import { openConversation } from './router.ts';
import { currentSession } from './session.ts';
import { showShortcuts } from './shortcuts.tsx';
import type { Session } from '../model.d.ts';

const displayed = (selector: string, within: ParentNode = document) => [...within.querySelectorAll<HTMLElement>(selector)].filter((el) => el.offsetParent);

/** Moves the focus to the next or previous visible pane. */
function focusPane(step: number) {
  const panes = displayed('.call, nav.list, #talk > header, .stream, .write, .barred, .card-side');
  const pane = panes.at((panes.findIndex((el) => el.contains(document.activeElement)) + step) % panes.length);
  if (pane) (pane.matches('.stream') ? pane : displayed('#text, a[aria-current]', pane)[0] ?? displayed('a[href], button', pane)[0])?.focus();
}

function openNeighbor(s: Session, step: number, unreadOnly: boolean) {
  const { favorite, recent } = listedChats(s), open = s.open?.jid ?? '';
  const jids = [...favorite, ...recent].filter((jid) => !unreadOnly || isUnread(s, jid) || jid === open);
  const next = jids[jids.indexOf(open) + step];
  if (next) openConversation(next);
}

function shortcut(s: Session, e: KeyboardEvent): (() => void) | undefined {
  const command = e.ctrlKey || e.metaKey;
  if (command && e.key.toLowerCase() === 'k') return toggleSearch;
  if (e.defaultPrevented || document.querySelector('dialog[open]')) return undefined;
  if (command && e.key === '/') return showShortcuts;
  if (e.key === 'F6') return () => focusPane(e.shiftKey ? -1 : 1);
  if (e.key === 'Escape' && (e.target as Element).closest('.stream, .card-side, .formatting')) return () => { uncoverConversation(); focusComposer(); };
  if (e.altKey && (e.key === 'ArrowUp' || e.key === 'ArrowDown')) return () => openNeighbor(s, e.key === 'ArrowDown' ? 1 : -1, e.shiftKey);
  return undefined;
}

export function startKeyboard(): void {
  document.addEventListener('keydown', (e) => {
    const run = currentSession.value && shortcut(currentSession.value, e);
    if (!run) return;
    e.preventDefault();
    run();
  });
}
