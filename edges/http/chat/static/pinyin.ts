// The pinyin of Chinese names, as in internal/format/namematch. The server's table is loaded when a search first needs it.

import { signal } from '@preact/signals';

/** `characters` are by syllable. */
export interface Readings { characters: Record<string, string>, surnames: Record<string, string> }

const retryDelay = 10_000; // ms

/** A component that has searched without the table is rendered again when it arrives. */
export const readings = signal<{ syllables: Map<string, string>, surnames: Record<string, string> } | undefined>(undefined);

let source: (() => Promise<Readings>) | undefined;
let nextAttempt = 0;

export function setReadingsSource(fetchReadings: () => Promise<Readings>): void {
  source = fetchReadings;
  nextAttempt = 0;
}

async function load() {
  if (!source || Date.now() < nextAttempt) return;
  nextAttempt = Infinity;

  try {
    const { characters, surnames } = await source();
    const pairs = Object.entries(characters).flatMap(([syllable, all]) => [...all].map((character) => [character, syllable] as const));
    readings.value = { syllables: new Map(pairs), surnames };
  } catch {
    nextAttempt = Date.now() + retryDelay; // meanwhile, the directory search still finds pinyin
  }
}

/** lixiaoming, xiaomingli, lixm and lxm. Users type ü as v or as u, and input methods put apostrophes between the syllables. */
function forms(syllables: string[]): string[] {
  const [surname, ...given] = syllables, initials = syllables.map(([first]) => first);
  return [syllables, [...given, surname], [surname, ...initials.slice(1)], initials]
    .flatMap((parts) => [parts.join(''), parts.join('').replaceAll('v', 'u'), parts.join('\'')]);
}

/** The pinyin of a name's Han characters, by their common readings and by the surname's. */
export function romanized(name: string): string[] {
  if (!/\p{Script=Han}/u.test(name)) return [];
  const table = readings.value;
  if (!table) {
    void load();
    return [];
  }

  const characters = [...name].filter((character) => table.syllables.has(character));
  const syllables = characters.map((character) => table.syllables.get(character) ?? '');
  const asSurname = [1, 2].flatMap((length) => {
    const surname = table.surnames[characters.slice(0, length).join('')];
    return surname ? forms([...surname.split(' '), ...syllables.slice(length)]) : [];
  });
  return syllables.length ? [...forms(syllables), ...asSurname] : [];
}
