// The formatting commands of the composer, and their keyboard shortcuts.

import { toggleCodeBlock, toggleLines, toggleSpan, type Edit, type Field } from './formatting.js';
import { tr } from './texts.ts';

/** A format without `edit` opens a dialog. */
export interface Format { label: () => string, keys: string, edit?: (field: Field) => Edit }

const isApple = /Mac|iPhone|iPad/.test(navigator.userAgent); // there, Ctrl+B and Ctrl+E move the cursor
export const modifier = isApple ? 'Cmd' : 'Ctrl';

/** By the name of their icon. */
export const formats: Record<string, Format> = {
  bold: { label: () => tr`Bold`, keys: 'B', edit: (field) => toggleSpan(field, '*') },
  italic: { label: () => tr`Italic`, keys: 'I', edit: (field) => toggleSpan(field, '_') },
  strike: { label: () => tr`Strikethrough`, keys: 'Shift+X', edit: (field) => toggleSpan(field, '~') },
  link: { label: () => tr`Link`, keys: 'Shift+U' },
  numbers: { label: () => tr`Numbered list`, keys: 'Shift+7', edit: (field) => toggleLines(field, 'numbers') },
  bullets: { label: () => tr`Bulleted list`, keys: 'Shift+8', edit: (field) => toggleLines(field, 'bullets') },
  quote: { label: () => tr`Quote`, keys: 'Shift+9', edit: (field) => toggleLines(field, 'quote') },
  code: { label: () => tr`Code`, keys: 'E', edit: (field) => toggleSpan(field, '`') },
  block: { label: () => tr`Code block`, keys: 'Shift+E', edit: toggleCodeBlock },
};

export function formatOfShortcut(e: KeyboardEvent): Format | undefined {
  if (!(isApple ? e.metaKey : e.ctrlKey) || e.altKey) return undefined;
  const key = /^[a-z]$/i.test(e.key) ? e.key.toUpperCase() : e.code.replace(/^(?:Key|Digit)/, '');
  return Object.values(formats).find(({ keys }) => keys === (e.shiftKey ? `Shift+${key}` : key));
}
