// The page's modal dialog, and the error handling of actions.

import { render, type ComponentChildren, type FormHTMLAttributes, type InputHTMLAttributes, type VNode } from 'preact';
import { useRef, useState } from 'preact/hooks';
import { Refused } from '../stream.js';
import { tr } from '../texts.ts';
import { Boundary } from './boundary.tsx';
import { Strokes } from './icon.tsx';
import { showIfSlow } from './progress.tsx';
import { currentSession } from './session.ts';

const element = () => document.querySelector('#sheet') as HTMLDialogElement;

let shown: VNode | undefined;

/** Removes the dialog's content. A typed password must not stay in the page. */
export function clearDialog(): void {
  shown = undefined;
  render(null, element());
  element().replaceChildren();
}

/** Opens a component that renders a Dialog, in place of any open one. Returns a function that closes it unless it was replaced. */
export function openDialog(content: VNode): () => void {
  const el = element();
  clearDialog();
  shown = content;
  render(<Boundary>{content}</Boundary>, el);
  el.setAttribute('aria-labelledby', 'sheet-title');
  if (!el.open) el.showModal();
  else (el.querySelector<HTMLElement>('[autofocus]') ?? el.querySelector<HTMLElement>('input:not([hidden]), select, button'))?.focus();
  return () => { if (shown === content) closeDialog(); };
}

export function closeDialog(): void {
  element().close();
  clearDialog();
}

/** Lets a click on the backdrop close any dialog, and closes all of them at logout. Shows the refusal of a request whose caller has ignored it. */
export function startDialogs(): void {
  window.addEventListener('unhandledrejection', ({ reason }) => { if (reason instanceof Refused && currentSession.peek()) showProblem(reason.message); });
  document.addEventListener('close', () => { if (!element().open) clearDialog(); }, true);
  document.addEventListener('click', ({ target, clientX: x, clientY: y }) => {
    if (!(target instanceof HTMLDialogElement)) return;
    const { left, right, top, bottom } = target.getBoundingClientRect();
    if (x < left || x > right || y < top || y > bottom) target.close();
  });
  currentSession.subscribe((s) => {
    if (s) return;
    for (const dialog of document.querySelectorAll('dialog')) dialog.close();
    clearDialog();
  });
}

export function Dialog({ title, children }: { title: string, children?: ComponentChildren }) {
  return <><h2 id="sheet-title">{title}</h2>{children}</>;
}

export function CloseButton({ label = tr`Close`, main }: { label?: string, main?: boolean }) {
  return <button type="button" class={main ? 'button main' : 'button'} data-do="close" onClick={action(closeDialog)}>{label}</button>;
}

export function showProblem(text: string, title = tr`Action failed`): void {
  openDialog(<Dialog title={title}><p>{text}</p><div class="actions"><CloseButton /></div></Dialog>);
}

/** The text of a failure. A programming error is also reported to the browser's console. */
export function errorText(error: unknown): string {
  if (error instanceof TypeError) reportError(error);
  return error instanceof Error ? error.message : String(error);
}

/** Runs an action. Shows that it is pending, and its failure in a dialog. */
export async function attempt(run: () => unknown, title?: string): Promise<void> {
  try {
    const work = run();
    if (work instanceof Promise) await showIfSlow(work);
  } catch (error) {
    const text = errorText(error);
    if (currentSession.peek()) showProblem(text, title);
  }
}

/** Makes an event handler that prevents the default and attempts an action: onClick={action(() => s.people.add(jid))}. */
export function action<E extends Event>(run: (event: E) => unknown, title?: string): (event: E) => void {
  return (event) => {
    event.preventDefault();
    void attempt(() => run(event), title);
  };
}

interface Confirmation { title: string, text: string, label: string, cancel?: string, name?: string, run: () => unknown }

/** Asks before an action that is hard to undo. name is the data-do attribute of its button. */
export function confirmAction({ title, text, label, cancel = tr`Cancel`, name, run }: Confirmation): void {
  openDialog(
    <Dialog title={title}>
      <p>{text}</p>
      <div class="actions">
        <CloseButton label={cancel} />
        <button type="button" class="button danger" data-do={name} onClick={action(() => { closeDialog(); return run(); })}>{label}</button>
      </div>
    </Dialog>,
  );
}

interface FormProps extends Omit<FormHTMLAttributes<HTMLFormElement>, 'onSubmit'> {
  /** The label of the submit button. */
  submit: string;
  /** Further buttons, before Cancel. */
  buttons?: ComponentChildren;
  onSubmit: (data: FormData) => unknown;
}

/** A dialog's form. It submits once at a time, shows a failure above its buttons, and closes its dialog on success. */
export function Form({ submit, buttons, onSubmit, children, ...rest }: FormProps) {
  const [problem, setProblem] = useState('');
  const [busy, setBusy] = useState(false);
  const running = useRef(false);

  async function run(form: HTMLFormElement) {
    if (running.current) return;
    setBusy(running.current = true);
    setProblem('');
    try {
      await onSubmit(new FormData(form));
      if (form.isConnected) closeDialog();
    } catch (error) {
      if (!form.isConnected) throw error;
      setProblem(errorText(error));
    } finally {
      setBusy(running.current = false);
    }
  }

  return (
    <form {...rest} aria-busy={busy} onSubmit={action((event) => run(event.currentTarget))}>
      {children}
      <p class="notice bad" role="alert" hidden={!problem}>{problem}</p>
      <div class="actions">{buttons}<CloseButton label={tr`Cancel`} /><button class="button main">{busy && <Strokes />}{submit}</button></div>
    </form>
  );
}

/** A labeled input. Give its initial text as defaultValue: value would undo typing whenever the store changes. */
export function Field({ id, label, ...rest }: { id: string, label: string } & InputHTMLAttributes<HTMLInputElement>) {
  return <div class="field"><label for={id}>{label}</label><input id={id} autocomplete="off" {...rest} /></div>;
}
