// Checks of what the web chat draws, as opposed to what its document holds. Each function runs in the page.

/** @param {string} jid Whether a conversation is drawn above all others in the list. */
export function isTopRow(jid) {
  const rows = [...document.querySelectorAll(".talks [aria-posinset]")].map((li) => ({ key: li.dataset.key, top: li.getBoundingClientRect().top }));
  return rows.sort((a, b) => a.top - b.top)[0]?.key === jid && new Set(rows.map(({ top }) => top)).size === rows.length;
}

/** Whether all text of the newest message is on the screen, with nothing drawn over it. */
export function newestIsUncovered() {
  const message = [...document.querySelectorAll(".msg[data-key]")].at(-1), range = document.createRange();
  if (!message?.querySelector(".say p")) return false;

  range.selectNodeContents(message.querySelector(".say p"));
  const lines = [...range.getClientRects()].filter(({ width, height }) => width > 2 && height > 2);
  const shown = ({ left, width, top, height }) => [0.05, 0.25, 0.5, 0.75, 0.95].every((part) => message.contains(document.elementFromPoint(left + part * width, top + height / 2)));
  return lines.length > 0 && lines.every(shown);
}

/** @param {string} selector Returns the labels of the controls in it that cannot be scrolled into view, or are covered there. */
export function hiddenControls(selector) {
  const controls = [...document.querySelectorAll(`:is(${selector}) :is(button, a, textarea)`)].filter((el) => el.checkVisibility({ opacityProperty: true, visibilityProperty: true }));
  return controls.filter((el) => {
    el.scrollIntoView({ block: "nearest" });
    const { x, y, width, height } = el.getBoundingClientRect();
    return !el.contains(document.elementFromPoint(x + width / 2, y + height / 2));
  }).map((el) => el.ariaLabel ?? el.textContent);
}
