import { tr } from './texts.ts';

interface Summarized { text?: string, file?: { kind?: string, name?: string } }

/** A message as one line of plain text, for previews and notifications. */
export const summary = ({ text, file }: Summarized): string => text || (file ? (file.kind?.startsWith('image/') ? tr`Image` : file.name || tr`File`) : '');
