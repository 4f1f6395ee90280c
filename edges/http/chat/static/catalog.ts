// Translation catalogs, for the page and the service worker. A catalog, locales/LANGUAGE.json, maps English texts to
// translations. {} stands for the next value, and {0}, {1} for a value by its position.

/** The entries of the language menu. A catalog is marked as machine-translated until a native speaker has reviewed it. */
export const languages: Record<string, string> = {
  en: 'English',
  de: 'Deutsch (maschinell übersetzt)',
  es: 'Español (traducción automática)',
  fr: 'Français (traduction automatique)',
  ja: '日本語（機械翻訳）',
  'zh-CN': '简体中文',
};

type PluralForms = Partial<Record<Intl.LDMLPluralRule, string>>;

function format(text: string, values: unknown[]): string {
  let next = 0;
  return text.replace(/\{(\d?)\}/g, (_, position: string) => String(values[position ? Number(position) : next++]));
}

export class Catalog {
  readonly #texts: Map<string, string | PluralForms>;
  readonly #rules: Intl.PluralRules;

  constructor(readonly language: string, texts: Record<string, string | PluralForms> = {}) {
    this.#texts = new Map(Object.entries(texts));
    this.#rules = new Intl.PluralRules(language);
  }

  /** Translates a text, or returns it in English if the catalog lacks it. */
  text(english: string, ...values: unknown[]): string {
    const found = this.#texts.get(english);
    return format(typeof found === 'string' ? found : english, values);
  }

  /** Translates a template literal: tr`Message ${name}` has the key "Message {}". */
  readonly tr = (parts: TemplateStringsArray, ...values: unknown[]): string => this.text(parts.join('{}'), ...values);

  /** Translates a text that depends on a count, which is its first value. The key is the English plural. */
  readonly trn = (count: number, one: string, other: string, ...values: unknown[]): string => {
    const found = this.#texts.get(other);
    const form = typeof found === 'object' ? found[this.#rules.select(count)] ?? found.other : found;
    return format(form ?? (count === 1 ? one : other), [count, ...values]);
  };
}

export const english = new Catalog('en');

/** The file names of all catalogs, relative to the scripts. */
export const catalogFiles = Object.keys(languages).filter((language) => language !== 'en').map((language) => `${language}.json`);

/** Loads a language's catalog; English for an unknown language. get fetches one of catalogFiles. */
export async function loadCatalog(language: string, get: (file: string) => Promise<Response>): Promise<Catalog> {
  if (!catalogFiles.includes(`${language}.json`)) return english;
  const response = await get(`${language}.json`);
  if (!response.ok) throw new Error(`HTTP ${response.status}`);
  return new Catalog(language, await response.json());
}
