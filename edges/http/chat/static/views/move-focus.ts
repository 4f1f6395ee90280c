/** Handles the arrow keys, Home and End in a row or grid of buttons. If it has a single tab stop, that follows the focus. */
export function moveFocus(e: KeyboardEvent): void {
  const target = e.target as HTMLElement;
  const all = ([...target.parentElement?.children ?? []] as HTMLElement[]).filter((el) => el.offsetParent), at = all.indexOf(target);
  const columns = all.filter((el) => el.offsetTop === all[0].offsetTop).length;
  const index = { ArrowLeft: (at || all.length) - 1, ArrowRight: (at + 1) % all.length, ArrowUp: at - columns, ArrowDown: at + columns, Home: 0, End: all.length - 1 }[e.key];
  const next = all[index ?? -1];
  if (!next || e.altKey) return;
  e.preventDefault();
  if (next.tabIndex < 0) for (const el of all) el.tabIndex = el === next ? 0 : -1;
  next.focus();
}
