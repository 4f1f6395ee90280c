// Renders only the visible rows of the lists in a scrolling element. The rows of one list have the same height.

import type { ComponentChildren } from 'preact';
import { useLayoutEffect, useRef, useState } from 'preact/hooks';

const overscan = 300; // px beyond each edge, so that Tab always finds a next row

interface Range { from: number, to: number, height: number }
export type Ranges = ReadonlyMap<string, Range>;

const unmeasured: Range = { from: 0, to: 20, height: 32 };

/** The rows to render of a list that begins `top` px below the viewport's top. Never empty, so that the list can be measured and reached with Tab. */
export function visibleRange(top: number, viewport: number, height: number, count: number): { from: number, to: number } {
  const from = Math.max(0, Math.min(count - 1, Math.floor((-top - overscan) / height)));
  return { from, to: Math.min(count, Math.max(from + 1, Math.ceil((viewport - top + overscan) / height))) };
}

function measure(scroller: HTMLElement): Ranges {
  const viewport = scroller.getBoundingClientRect(), ranges = new Map<string, Range>();
  for (const ul of scroller.querySelectorAll<HTMLElement>('ul[data-rows]')) {
    const height = Math.round((ul.querySelector('[aria-posinset]')?.getBoundingClientRect().height ?? 0) * 64) / 64;
    if (height) ranges.set(ul.dataset.key ?? '', { ...visibleRange(ul.getBoundingClientRect().top - viewport.top, viewport.height, height, Number(ul.dataset.rows)), height });
  }
  return ranges;
}

/** Returns the ranges for the VisibleLists that the calling component renders into a scrolling element. */
export function useVisibleRanges(selector: string): Ranges {
  const [ranges, setRanges] = useState<Ranges>(new Map());
  const last = useRef({ ranges, layout: '', scrollTop: undefined as number | undefined }).current;
  const scroller = () => document.querySelector(selector) as HTMLElement;

  function update() {
    const measured = measure(scroller());
    if (!measured.size || JSON.stringify([...measured]) === JSON.stringify([...last.ranges])) return;
    last.scrollTop = scroller().scrollTop;
    setRanges(last.ranges = measured);
  }

  useLayoutEffect(() => {
    const el = scroller(), observer = new ResizeObserver(update);
    observer.observe(el);
    el.addEventListener('scroll', update, { passive: true });
    return () => { observer.disconnect(); el.removeEventListener('scroll', update); };
  }, []);

  // A measurement forces a layout, so it is repeated only if rows were added or removed or have another height.
  useLayoutEffect(() => {
    const el = scroller();
    if (last.scrollTop !== undefined && el.scrollTop !== last.scrollTop) el.scrollTop = last.scrollTop; // removing the focused row lays out a list that is too short
    last.scrollTop = undefined;
    const layout = [...el.querySelectorAll('ul')].map(({ dataset: { key = '', rows }, children }) => `${key} ${rows ?? children.length} ${ranges.get(key)?.height}`).join();
    if (layout !== last.layout) update();
    last.layout = layout;
  });

  return ranges;
}

/** The attributes of a row's li element. */
export interface Position { 'aria-posinset': number, 'aria-setsize': number }

interface Props<T> { ranges: Ranges, name: string, class: string, items: T[], row: (item: T, position: Position) => ComponentChildren }

export function VisibleList<T>({ ranges, name, class: classes, items, row }: Props<T>) {
  const range = ranges.get(name) ?? unmeasured;
  const from = Math.max(0, Math.min(range.from, items.length - 1)), below = items.length - range.to;
  const spacer = (rows: number) => rows > 0 && <li class="spacer" aria-hidden="true" style={{ height: `${rows * range.height}px` }} />;
  return (
    <ul class={classes} data-key={name} data-rows={items.length}>
      {spacer(from)}
      {items.slice(from, range.to).map((item, i) => row(item, { 'aria-posinset': from + i + 1, 'aria-setsize': items.length }))}
      {spacer(below)}
    </ul>
  );
}
