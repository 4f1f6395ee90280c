// The page's language. Components that translate a text are rendered again when it changes.

import { computed, signal } from '@preact/signals';
import { english, languages, loadCatalog } from './catalog.ts';
import { language as stored } from './store.js';

export { languages };

const catalog = signal(english);
const base = (tag: string) => tag.split('-')[0];

/** Translates a template literal: tr`Message ${name}`. */
export const tr = (parts: TemplateStringsArray, ...values: unknown[]): string => catalog.value.tr(parts, ...values);

/** Translates a text with plural forms: the count, the English singular and plural as literals with {} for the count, and further values. */
export const trn = (count: number, one: string, other: string, ...values: unknown[]): string => catalog.value.trn(count, one, other, ...values);

/** The language in use. */
export const tongue = (): string => catalog.value.language;

/** The first of the browser's languages that has a catalog. */
const browserLanguage = () => navigator.languages.map((tag) => Object.keys(languages).find((known) => base(known) === base(tag))).find(Boolean) ?? 'en';

/** The locale of dates and times: the browser's, unless the user chose another language. */
export const locale = (): string => currentLocale.value;
const currentLocale = computed(() => {
  const language = tongue();
  const wanted = language === browserLanguage() ? navigator.language : navigator.languages.find((tag) => base(tag) === base(language));
  try {
    return Intl.getCanonicalLocales(wanted)[0] ?? language;
  } catch {
    return language; // WebKitGTK reports the POSIX locale, which is no language tag
  }
});

let requested = '';

async function use(language: string) {
  requested = language;
  const loaded = await loadCatalog(language, (file) => fetch(new URL(file, import.meta.url), { signal: AbortSignal.timeout(10_000) }));
  if (language !== requested) return;
  catalog.value = loaded;
  document.documentElement.lang = loaded.language;
}

/** Loads the stored language, or else the browser's. The page stays in English if that fails. */
export const loadLanguage = (): Promise<void> => use(Object.hasOwn(languages, stored.get()) ? stored.get() : browserLanguage()).catch(() => {});

/** Switches to a language and stores the choice. */
export async function speak(language: string): Promise<void> {
  await use(language).catch(() => { throw new Error(tr`The language could not be loaded. Check your connection and try again.`); });
  stored.set(requested);
}
