import { withoutDirectives } from './styling.js';
import { tr } from './texts.ts';

interface Summarized { text?: string, unstyled?: boolean, forwarded?: object, file?: { kind?: string, name?: string } }

const plainTexts = new WeakMap<Summarized, { text: string, plain: string }>();

/** A message's text without styling directives. Lists ask for it at each render. */
function plainText(m: Summarized): string {
  const { text = '' } = m, known = plainTexts.get(m);
  if (known?.text === text) return known.plain;

  const plain = m.unstyled ? text : withoutDirectives(text);
  plainTexts.set(m, { text, plain });
  return plain;
}

/** A message as one line of plain text, for previews and notifications. */
export function summary(m: Summarized): string {
  const { forwarded, file } = m, text = plainText(m);
  if (text && forwarded) {
    const unquoted = text.replace(/^> ?/gm, '');
    return tr`Forwarded: ${unquoted}`;
  }

  return text || (file ? (file.kind?.startsWith('image/') ? tr`Image` : file.name || tr`File`) : '');
}
