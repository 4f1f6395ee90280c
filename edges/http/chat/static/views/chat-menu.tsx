import { useLayoutEffect, useRef } from 'preact/hooks';
import { tr } from '../texts.ts';
import { chatActions } from './chat-actions.ts';
import { action } from './dialog.tsx';
import { Icon } from './icon.tsx';
import { useSession } from './session.ts';

/** The conversation of an open menu, the point at which it opens, and the element that gets the focus back. */
export interface MenuTarget { jid: string, x: number, y: number, opener: HTMLElement }

const margin = 8; // px to the window's edges

/** The menu of a conversation's row. It closes when it loses the focus. */
export function ChatMenu({ jid, x, y, opener, onClose }: MenuTarget & { onClose: () => void }) {
  const s = useSession(), ref = useRef<HTMLDivElement>(null);
  const items = () => [...ref.current?.querySelectorAll('button') ?? []];

  useLayoutEffect(() => {
    const menu = ref.current as HTMLElement;
    menu.showPopover();
    menu.style.left = `${Math.max(margin, Math.min(x, window.innerWidth - menu.offsetWidth - margin))}px`;
    menu.style.top = `${Math.max(margin, Math.min(y, window.innerHeight - menu.offsetHeight - margin))}px`;
    items()[0]?.focus();
  }, [jid, x, y]);

  function close() {
    opener.focus({ preventScroll: true });
    onClose();
  }

  function navigate(e: KeyboardEvent) {
    const all = items(), at = all.indexOf(e.target as HTMLButtonElement);
    const next = ({ ArrowDown: (at + 1) % all.length, ArrowUp: at - 1, Home: 0, End: -1 } as Record<string, number>)[e.key];
    if (next !== undefined) all.at(next)?.focus();
    else if (e.key === 'Escape' || e.key === 'Tab') close();
    else return;
    e.preventDefault();
  }

  return (
    <div ref={ref} class="chat-menu" popover="manual" role="menu" aria-label={tr`Options for ${s.name(jid)}`} onKeyDown={navigate}
      onMouseDown={(e) => e.preventDefault()} // Safari would take the focus away before the click
      onFocusOut={(e) => { if (!e.currentTarget.contains(e.relatedTarget as Node)) onClose(); }}>
      {chatActions(s, jid).map(({ name, icon, label, run }) => (
        <button key={name} role="menuitem" tabIndex={-1} data-do={name} onClick={action(() => { close(); return run(); })}><Icon name={icon} />{label}</button>
      ))}
    </div>
  );
}
