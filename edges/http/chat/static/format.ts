// Dates, times and file sizes as text.

import { locale, tr } from './texts.ts';

function formatter(options: Intl.DateTimeFormatOptions): (time: number) => string {
  const formats: Record<string, Intl.DateTimeFormat> = {};
  return (time) => (formats[locale()] ??= new Intl.DateTimeFormat(locale(), options)).format(time);
}

const weekday = formatter({ weekday: 'short' });
const shortDate = formatter({ day: 'numeric', month: 'short' });
const longDate = formatter({ day: 'numeric', month: 'long' });
export const fullDate = formatter({ dateStyle: 'long' });

/** The midnight at which a time's day begins. */
export const dayOf = (time: number): number => new Date(time).setHours(0, 0, 0, 0);
const daysAgo = (time: number) => Math.round((dayOf(Date.now()) - dayOf(time)) / 86_400_000);

export const clock = formatter({ timeStyle: 'short' });
export const exactly = formatter({ dateStyle: 'long', timeStyle: 'short' });
export const iso = (time: number): string => new Date(time).toISOString();

/** The time of day for today, the weekday within a week, and else the date. */
export const briefly = (time: number): string => (daysAgo(time) < 1 ? clock(time) : daysAgo(time) < 7 ? weekday(time) : shortDate(time));

/** When something ends: the time of day for today, else also the day. An end at midnight is only the day that then begins. */
export function endTime(time: number): string {
  if (daysAgo(time) === 0) return clock(time);
  const date = daysAgo(time) > -7 ? weekday(time) : new Date(time).getFullYear() === new Date().getFullYear() ? longDate(time) : fullDate(time);
  if (time === dayOf(time)) return daysAgo(time) > -7 ? longDate(time) : date;
  return `${date} ${clock(time)}`;
}

/** The heading of a day's messages. */
export function day(time: number): string {
  if (daysAgo(time) < 1) return tr`Today, ${longDate(time)}`;
  if (daysAgo(time) === 1) return tr`Yesterday`;
  return new Date(time).getFullYear() === new Date().getFullYear() ? longDate(time) : fullDate(time);
}

export function size(bytes?: number): string {
  if (!bytes) return '';
  const [unit, factor] = bytes < 1e6 ? ['KB', 1e3] : bytes < 1e9 ? ['MB', 1e6] : ['GB', 1e9];
  const n = Math.max(1, bytes / factor), digits = n < 10 && factor > 1e3 ? 1 : 0;
  return `${n.toLocaleString(locale(), { minimumFractionDigits: digits, maximumFractionDigits: digits, useGrouping: false })} ${unit}`;
}
