// The name, description and icon of a shared file.

import { size } from './format.ts';
import { tr } from './texts.ts';

const types: [RegExp, () => string][] = [
  [/^image\//, () => tr`Image`],
  [/^video\//, () => tr`Video`],
  [/^audio\//, () => tr`Audio`],
  [/pdf/, () => 'PDF'],
  [/spreadsheet|excel|csv/, () => tr`Spreadsheet`],
  [/presentation|powerpoint/, () => tr`Presentation`],
  [/word|text/, () => tr`Document`],
  [/zip|tar|compressed/, () => tr`Archive`],
];

/** The type and size, such as "PDF, 2.1 MB". */
export const describeFile = ({ kind = '', size: bytes }: { kind?: string, size?: number }): string => (
  [types.find(([pattern]) => pattern.test(kind))?.[1]() ?? tr`File`, size(bytes)].filter(Boolean).join(', '));

/** The name of the file's icon. */
export const glyph = ({ kind }: { kind?: string }): string => (kind?.startsWith('image/') ? 'picture' : 'report');

/** The file name in a URL. */
export function nameOf(url: string): string {
  try { return decodeURIComponent(new URL(url).pathname.split('/').pop() ?? '') || tr`File`; } catch { return tr`File`; }
}

export const fileName = (file: { name?: string, url: string }): string => file.name || nameOf(file.url);
