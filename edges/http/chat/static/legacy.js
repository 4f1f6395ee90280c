// Drives the panes that dom.js still renders: their redraw, and the actions that their data-do attributes name.

import { effect, untracked } from '@preact/signals';
import { $, put } from './dom.js';
import { tongue } from './texts.ts';
import { errorText, showProblem } from './views/dialog.tsx';
import { currentSession, storeChanged, useSession } from './views/session.ts';

/** @type {{session: any, [name: string]: any}} */
export const ui = { get session() { return currentSession.peek(); } };

export const render = storeChanged;

/** @param {(s: any) => void} draw is called after each change while a user is logged in */
export function onRender(draw) {
  effect(() => {
    if (!currentSession.value) return;
    const s = useSession();
    tongue();
    queueMicrotask(() => { if (ui.session === s) untracked(() => draw(s)); });
  });
}

/** @type {Record<string, (el: any) => unknown>} */
const acts = {};

/** @param {typeof acts} more */
export const addActions = (more) => { Object.assign(acts, more); };

/**
 * Runs the action of a button or form. A failure is shown in the form, or else in a dialog.
 * @param {any} el
 */
export async function perform(el, action = el.dataset.do) {
  try {
    await acts[action](el);
  } catch (error) {
    const text = errorText(error);
    if (!ui.session) return;
    const alert = el.closest('dialog[open]') && $('[role=alert]', el);
    if (alert) put(alert, { textContent: text, hidden: false }); else showProblem(text);
  }
}

// A component's handler prevents the default, so its data-do attribute runs no second action.
document.addEventListener('click', (e) => {
  const el = /** @type {any} */ (e.target).closest('[data-do]');
  if (e.defaultPrevented || !acts[el?.dataset.do] || el.localName === 'form') return;
  if (el.dataset.do === 'view' && (e.ctrlKey || e.metaKey || e.shiftKey)) return; // as with any link
  if (el.localName === 'a' && el.dataset.do !== 'go') e.preventDefault();
  perform(el);
});
document.addEventListener('submit', (e) => {
  const form = /** @type {any} */ (e.target).closest('form[data-do]');
  if (e.defaultPrevented || !acts[form?.dataset.do]) return;
  e.preventDefault();
  perform(form);
});
