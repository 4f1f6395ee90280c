import { useComputed } from '@preact/signals';
import { createContext, render, type ComponentType } from 'preact';
import { useContext, useLayoutEffect, useMemo } from 'preact/hooks';
import { Boundary } from './boundary.tsx';
import { currentSession, useSession } from './session.ts';

const Container = createContext<HTMLElement | null>(null);

/** Keeps properties of the element that the pane is mounted in up to date. */
export function useContainer(properties: { hidden?: boolean, ariaLabel?: string }): void {
  const container = useContext(Container);
  useLayoutEffect(() => { if (container) Object.assign(container, properties); }, Object.values(properties));
}

function Guarded({ Pane }: { Pane: ComponentType }) {
  const pane = useMemo(() => <Pane />, [Pane]);
  const open = useComputed(() => currentSession.value && useSession().open);
  return <Boundary subject={open.value}>{pane}</Boundary>;
}

/** Renders a pane into an empty element of page.html while a user is logged in. Its state ends with the session. */
export function mount(selector: string, Pane: ComponentType): void {
  const container = document.querySelector<HTMLElement>(selector);
  if (!container) throw new Error(`page.html has no ${selector}`);
  currentSession.subscribe((s) => {
    render(null, container);
    if (s) render(<Container.Provider value={container}><Guarded Pane={Pane} /></Container.Provider>, container);
  });
}
