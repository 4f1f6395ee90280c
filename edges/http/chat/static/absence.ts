// The user's own absence, and what a presence says about an absence or the end of a state.

import { child, ns, textOf, xml } from './xml.js';

const presenceNamespace = 'urn:muster:presence:0';

/** until is in ms since 1970, and deputy a bare JID. */
export interface Absence { text: string, until?: number, deputy?: string }

/** What the page keeps of one presence. */
export interface Report { show: string, status: string, until?: number, absence?: Absence }

const timeOf = (text?: string | null): number | undefined => Date.parse(text ?? '') || undefined;

export function readReport(presence: Element): Report {
  const el = child(presence, 'absence', presenceNamespace), back = el?.getAttribute('back'); // a day of return is the same in all time zones
  const until = timeOf(back ? `${back}T00:00` : child(presence, 'until', presenceNamespace)?.getAttribute('at'));
  const absence = el ? { text: el.textContent ?? '', until, deputy: el.getAttribute('deputy') ?? undefined } : undefined;
  return { show: textOf(presence, 'show'), status: absence?.text ?? textOf(presence, 'status').trim(), until, absence };
}

/** Reads the stored item; undefined if there is no absence. */
export function readAbsence(item: Element): Absence | undefined {
  const el = child(item, 'absence', ns.chat);
  return el?.textContent ? { text: el.textContent, until: timeOf(el.getAttribute('until')), deputy: el.getAttribute('deputy') ?? undefined } : undefined;
}

const twoDigits = (n: number): string => String(n).padStart(2, '0');

/** A time's day in this browser's zone, as a date input has it. */
export function localDate(time: number): string {
  const date = new Date(time);
  return `${date.getFullYear()}-${twoDigits(date.getMonth() + 1)}-${twoDigits(date.getDate())}`;
}

/** A time with this browser's offset, from which the server takes the day for clients that show only text. */
function withOffset(time: number): string {
  const offset = -new Date(time).getTimezoneOffset(), wallClock = new Date(time + offset * 60_000).toISOString().slice(0, 19);
  return `${wallClock}${offset < 0 ? '-' : '+'}${twoDigits(Math.floor(Math.abs(offset) / 60))}:${twoDigits(Math.abs(offset) % 60)}`;
}

export function absenceItem(absence?: Absence): unknown {
  const attributes = [absence?.until && xml` until='${withOffset(absence.until)}'`, absence?.deputy && xml` deputy='${absence.deputy}'`];
  return xml`<absence xmlns='${ns.chat}'${attributes}>${absence?.text}</absence>`;
}
