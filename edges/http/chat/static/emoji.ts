// The emoji list: loading, skin tones and search.

import type { Session } from './model.d.ts';
import { loadTable } from './tables.ts';

export type Emoji = [emoji: string, name: string, keywords?: string];

const common = '👍 ❤️ ✅ 😂 😮 🙏 😀 🙂 😉 😍 😎 🤔 😅 😴 😢 😬 🙄 🥳 👎 👏 💪 👋 🤝 👀 🎉 ☀️ ☕ 🍰 ❌ ❓ ❗ ⏰'.split(' ');

/** Clients differ in whether they send the variation selector. */
export const emojiKey = (emoji: string): string => emoji.replaceAll('\ufe0f', '');

export const recentEmoji = (s: Session): string[] => [...new Set<string>([...s.store.get('emoji') ?? [], ...common])].slice(0, common.length);

/** Loads the emoji, by category. */
export const loadEmoji = (s: Session): Promise<Emoji[][]> => loadTable(s.stream, 'emoji.json');

/** Keeps one variant of each emoji: that with the skin tone, if there is one. */
export function withTone(list: Emoji[], tone: string): Emoji[] {
  const toned = new Map(list.filter(([emoji]) => tone && emoji.includes(tone)).map((entry) => [emojiKey(entry[0]).replaceAll(tone, ''), entry]));
  return list.filter(([emoji]) => !/\p{Emoji_Modifier}/u.test(emoji)).map((entry) => toned.get(emojiKey(entry[0])) ?? entry);
}

/** An emoji that is typed or pasted finds itself, even if the list lacks it. */
export function searchEmoji(list: Emoji[], query: string): Emoji[] {
  if (/\p{Extended_Pictographic}|\p{Regional_Indicator}|\u20e3/u.test(query)) {
    return [...new Intl.Segmenter().segment(query)].filter(({ segment }) => /\p{So}|\ufe0f/u.test(segment)).map(({ segment }) => [segment, segment]);
  }
  const words = query.toLowerCase().split(/[\s:_]+/).filter(Boolean), phrase = words.join(' ');
  const rank = ([, name]: Emoji) => [name === phrase, ` ${name} `.includes(` ${phrase} `), ` ${name}`.includes(` ${phrase}`), true].indexOf(true);
  return list.filter(([, name, keywords]) => words.every((word) => `${name} ${keywords}`.toLowerCase().includes(word))).sort((a, b) => rank(a) - rank(b));
}
