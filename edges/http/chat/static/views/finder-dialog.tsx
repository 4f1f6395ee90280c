// The dialog that the search, the message search and the user picker share: a text field that controls a list of options.

import { render, type ComponentChildren, type TargetedKeyboardEvent, type VNode } from 'preact';
import { useLayoutEffect, useRef, useState } from 'preact/hooks';
import { tr } from '../texts.ts';
import { Boundary } from './boundary.tsx';
import { action, attempt } from './dialog.tsx';
import { Icon, Tool } from './icon.tsx';
import { isComposing } from './ime.ts';
import { link } from './router.ts';
import { currentSession } from './session.ts';

const element = () => document.querySelector('#leap') as HTMLDialogElement;
const clear = () => { if (!element().open) render(null, element()); };

export const finderIsOpen = (): boolean => element().open;

/** Opens a component that renders a Combobox, in place of any open one. */
export function openFinder(content: VNode): void {
  element().ariaLabel = tr`Search`;
  const el = element();
  render(null, el);
  render(<Boundary>{content}</Boundary>, el);
  el.addEventListener('close', clear);
  if (!el.open) el.showModal();
  el.querySelector<HTMLElement>('#seek')?.focus();
}

export function closeFinder(): void {
  element().close();
  clear();
}

currentSession.subscribe((s) => { if (!s && element()?.open) closeFinder(); });

/** name is the option's data-do attribute. */
export interface Option { key: string, name: string, jid?: string, content: ComponentChildren, run: () => unknown }

/** An option that is not a user, a room or a message. */
export function command(name: string, icon: string, title: string, about: string, run: () => unknown): Option {
  return { key: name, name, run, content: <><Icon name={icon} /><span><b>{title}</b><small>{about}</small></span></> };
}

interface Props {
  label: string;
  value: string;
  onInput: (value: string) => void;
  /** Returns true if it has handled the key. navigated: the user has chosen an option with the arrow keys. */
  onKey?: (key: string, navigated: boolean) => boolean;
  options: Option[];
  status?: ComponentChildren;
  /** Controls between the field and the list. */
  children?: ComponentChildren;
}

/** The focus stays in the field. */
export function Combobox({ label, value, onInput, onKey, options, status, children }: Props) {
  const [chosen, choose] = useState<number>();
  const field = useRef<HTMLInputElement>(null);
  const at = Math.min(chosen ?? 0, options.length - 1), id = (option: Option) => `found-${encodeURIComponent(option.key)}`;
  const activeID = options[at] && id(options[at]);
  useLayoutEffect(() => choose(undefined), [value]);
  useLayoutEffect(() => { if (activeID) document.getElementById(activeID)?.scrollIntoView?.({ block: 'nearest' }); }, [activeID]);

  /** After "Show more", the first new option has the position of that command. */
  function run(index: number) {
    choose(options[index].jid ? undefined : index);
    field.current?.focus();
    return options[index].run();
  }

  function keyDown(event: TargetedKeyboardEvent<HTMLInputElement>) {
    const { key } = event, step = { ArrowDown: 1, ArrowUp: options.length - 1 }[key];
    if (isComposing(event)) return;
    if (key === 'Escape') closeFinder();
    else if (step !== undefined) choose((at + step) % (options.length || 1));
    else if (!onKey?.(key, chosen !== undefined)) {
      if (key !== 'Enter') return;
      if (options[at]) void attempt(() => run(at));
    }
    event.preventDefault();
  }

  return (
    <>
      <input ref={field} type="text" id="seek" role="combobox" placeholder={label} aria-label={label} autocomplete="off" value={value}
        aria-expanded={options.length > 0} aria-controls="found" aria-autocomplete="list" aria-activedescendant={activeID}
        onInput={(event) => onInput(event.currentTarget.value)} onKeyDown={keyDown} />
      {children}
      <div id="sought" role="status">{status}</div>
      <ul class="found" id="found" role="listbox" aria-label={tr`Search results`}>
        {options.map((option, index) => (
          <li key={option.key} role="none">
            <a role="option" id={id(option)} href={option.jid ? link(option.jid) : '#'} tabIndex={-1} aria-selected={index === at}
              data-do={option.name} data-jid={option.jid} onClick={action(() => run(index))}>{option.content}</a>
          </li>
        ))}
      </ul>
      <Tool icon="close" label={tr`Close`} data-do="close-finder" onClick={closeFinder} />
    </>
  );
}
