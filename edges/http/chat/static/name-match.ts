// Matches names with search terms and with the text of messages. internal/format/namematch has the same rules, their
// reasons, and the examples for both.

import { romanized } from './pinyin.ts';

const undecomposed: Record<string, string> = { ß: 'ss', æ: 'ae', œ: 'oe', ø: 'o', ł: 'l', đ: 'd', ı: 'i', ς: 'σ', '’': '\'' };
const variants: Record<string, string> = {
  髙: '高', 﨑: '崎', 𠮷: '吉', 德: '徳', 邊: '辺', 邉: '辺', 澤: '沢', 齋: '斎', 齊: '斉',
  嶋: '島', 廣: '広', 國: '国', 櫻: '桜', 眞: '真', 惠: '恵', 瀨: '瀬', 栁: '柳', 濵: '濱',
};
const unspaced = /[\p{Script=Han}\p{Script=Hiragana}\p{Script=Katakana}\p{Script=Hangul}]/u;
const kanaScripts = [/[\p{Script=Katakana}ー]/u, /\p{Script=Hiragana}/u];
const kanaOffset = 0x60; // from a hiragana to its katakana
const chineseNameLength = 3;
const honorifics = 'さん さま くん ちゃん 様 殿 氏 先生 部長 課長 社長 님 씨'.split(' ');

/** The pattern of a character that continues any word. */
export const letter = '(?![\\p{Script=Han}\\p{Script=Hiragana}\\p{Script=Katakana}ー])[\\p{L}\\p{Nd}]';
const isLetter = new RegExp(letter, 'u');

const foldLetters = (text: string) => text.normalize('NFKD').replace(/[\u0300-\u036f]/g, '').toLowerCase().replace(/[ßæœøłđıς’]/g, (c) => undecomposed[c]);
const wordsOf = (text: string) => text.split(/[\s,・·]+/).filter(Boolean);
const leadingHan = (text: string) => /^\p{Script=Han}*/u.exec(text)?.[0] ?? '';
const first = (text: string) => [...text.slice(0, 2)][0] ?? '';
const last = (text: string) => [...text.slice(-2)].at(-1) ?? '';

/** Removes case, accents and width, and turns katakana into hiragana and variant kanji into the usual ones. */
export const fold = (text: string): string => foldLetters(text)
  .replace(/\p{Script=Han}/gu, (c) => variants[c] ?? c)
  .replace(/[ァ-ヶ]/g, (c) => String.fromCharCode(c.charCodeAt(0) - kanaOffset));

/** Like fold, but keeps what shows where a word of a message ends. */
export const foldText = (text: string): string => foldLetters(text).normalize('NFC');

/** Whether a term is long enough for a directory search. */
export const isSpecific = (term: string): boolean => (
  /[\p{Script=Han}\p{Script=Hangul}]/u.test(term) || [term, fold(term).trim()].every((text) => [...text].length > 1));

/** A folded name with those of its other spellings that the words could match. */
function spell(name: string, words: string[]): string {
  const folded = fold(name);
  if (!unspaced.test(name)) return /['’]/.test(name) ? `${folded} ${folded.replaceAll('\'', '')}` : folded;

  const joined = wordsOf(folded).join('');
  return [folded, joined, ...words.some((word) => /[a-z]/.test(word)) ? romanized(joined) : []].join(' ');
}

/** Whether a name contains all words of a term, in any order. */
export function matches(name: string, term: string): boolean {
  const words = wordsOf(fold(term)), spelled = spell(name, words);
  return words.every((word) => spelled.includes(word));
}

/** Like matches, but an alphabetic word must begin a part of the name. */
export function matchesStarts(name: string, term: string): boolean {
  const words = wordsOf(fold(term).replaceAll('-', ' ')), spelled = ` ${wordsOf(spell(name, words).replaceAll('-', ' ')).join(' ')}`;
  return words.every((word) => spelled.includes(unspaced.test(word) ? word : ` ${word}`));
}

const firstName = (name: string) => name.replace(/^[^,\s]*,/, '').split(/\s+/).find((word) => word && !word.endsWith('.')) ?? name;

/** The words after an @ that stand for a name. */
export function aliases(name: string): string[] {
  const all = [name, firstName(name)];
  const [first = ''] = name.split(' ');
  if (first.endsWith(',')) all.push(first); // "@Lee, please" for "Lee, Ann"
  if (!unspaced.test(name)) return all;

  const joined = wordsOf(name).join(''), characters = [...joined];
  if (characters.length === chineseNameLength && leadingHan(joined) === joined) all.push(characters.slice(1).join(''));
  if (joined !== name) return [...all, joined];

  const longest = Math.min(characters.length - 1, chineseNameLength, [...leadingHan(name)].length);
  for (let length = 1; length <= longest; length++) all.push(...honorifics.map((honorific) => characters.slice(0, length).join('') + honorific));
  return all;
}

const finalHonorific = new RegExp(`(${honorifics.join('|')})$`);
export const withoutHonorific = (alias: string): string => alias.replace(finalHonorific, '');

const joins = (edge: string, neighbor: string) => kanaScripts.find((script) => script.test(neighbor))?.test(edge) ?? isLetter.test(neighbor);

/** Returns the names of a room's users. It is called only if a text does not show where a name ends. */
export type KnownNames = () => string[];

function inLongerName(before: string, word: string, after: string, known?: KnownNames): boolean {
  const short = word.replace(/^@/, '');
  if (!known || !unspaced.test(short) || !unspaced.test(last(before) + first(after))) return false;

  return known().some((name) => {
    const joined = wordsOf(name.toLowerCase()).join(''), at = joined.indexOf(short);
    return at >= 0 && joined !== short && before.endsWith(joined.slice(0, at)) && after.startsWith(joined.slice(at + short.length));
  });
}

/** Whether a word between two texts is not part of a longer word. */
export function standsAlone(before: string, word: string, after: string): boolean {
  const marked = word.startsWith('@'), inURL = marked && before.endsWith('/');
  if (inURL || joins(first(word), last(before))) return false;

  const honored = honorifics.some((honorific) => after.startsWith(honorific) || word.endsWith(honorific));
  return honored || !joins(last(word), first(marked ? after.replace(/^[-_.]/, '') : after));
}

function hasWord(text: string, word: string, known?: KnownNames): boolean {
  for (let at = text.indexOf(word); at >= 0; at = text.indexOf(word, at + 1)) {
    const before = text.slice(0, at), after = text.slice(at + word.length);
    if (standsAlone(before, word, after) && !inLongerName(before, word, after, known)) return true;
  }
  return false;
}

export const hasWholeName = (text: string, names: string[], known?: KnownNames): boolean => (
  names.some((name) => name.trim() && hasWord(text.toLowerCase(), name.toLowerCase(), known)));

/** Whether a text has one of a user's whole names, or an @ with a short form or the username. */
export function textNames(text: string, names: string[], username = '', known?: KnownNames): boolean {
  const given = names.filter((name) => name.trim());
  if (hasWholeName(text, given, known)) return true;
  if (!/[@＠]/.test(text)) return false;

  const folded = foldText(text);
  return [...given.map(foldText).flatMap(aliases), foldText(username)].some((alias) => alias && hasWord(folded, `@${alias}`, known));
}
