import type { RefObject } from 'preact';
import { useLayoutEffect, useReducer } from 'preact/hooks';

/** Renders the component again after a delay in ms, if one is given. For views that depend on the time. */
export function useTick(delay: number | undefined): void {
  const [, tick] = useReducer<number, void>((n) => n + 1, 0);
  useLayoutEffect(() => {
    if (delay === undefined) return undefined;
    const timer = setTimeout(tick, delay);
    return () => clearTimeout(timer);
  });
}

/** Calls `refocus` if a render removes the focused element from a container. */
export function useFocusFallback(container: RefObject<HTMLElement | null>, refocus: () => void): void {
  const focused = container.current?.contains(document.activeElement);
  useLayoutEffect(() => { if (focused && document.activeElement === document.body) refocus(); });
}
