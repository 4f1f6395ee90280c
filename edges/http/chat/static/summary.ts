import { tr } from './texts.ts';

interface Summarized { text?: string, forwarded?: object, file?: { kind?: string, name?: string } }

/** A message as one line of plain text, for previews and notifications. */
export function summary({ text, forwarded, file }: Summarized): string {
  if (text && forwarded) {
    const unquoted = text.replace(/^> ?/gm, '');
    return tr`Forwarded: ${unquoted}`;
  }

  return text || (file ? (file.kind?.startsWith('image/') ? tr`Image` : file.name || tr`File`) : '');
}
