import { render, type ComponentType } from 'preact';
import { currentSession } from './session.ts';

/** Renders a pane into an empty element of page.html while a user is logged in. Its state ends with the session. */
export function mount(selector: string, Pane: ComponentType): void {
  const container = document.querySelector(selector);
  if (!container) throw new Error(`page.html has no ${selector}`);
  currentSession.subscribe((s) => {
    render(null, container);
    if (s) render(<Pane />, container);
  });
}
