// Preact reorders elements with Element.moveBefore, after which Chromium 156 no longer draws their changes.

/** Replaces moveBefore with a version that inserts the element again, and returns the focus to it. */
export function replaceMoveBefore(): void {
  function moveBefore(this: Element, node: Node, next: Node | null) {
    const focused = document.activeElement;
    this.insertBefore(node, next ?? null);
    if (focused instanceof HTMLElement && focused !== document.activeElement) focused.focus({ preventScroll: true });
  }

  Object.defineProperty(Element.prototype, 'moveBefore', { value: moveBefore, configurable: true, writable: true });
}
