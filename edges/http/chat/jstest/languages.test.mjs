// The language menu, the catalogs' plural forms, and the choice of language and locale. TestTexts checks the catalogs' keys.

import './browser.mjs';
import assert from 'node:assert/strict';
import { readFileSync, readdirSync } from 'node:fs';
import { test } from 'node:test';
import { catalogFiles } from '../static/catalog.ts';
import { clock, size } from '../static/format.ts';
import { loadLanguage, tr, trn } from '../static/texts.ts';

const directory = new URL('../static/locales/', import.meta.url);

async function browserWith(...tags) {
  Object.defineProperties(navigator, { languages: { value: tags, configurable: true }, language: { value: tags[0], configurable: true } });
  await loadLanguage();
}

test('the language menu lists exactly the catalogs', () => {
  assert.deepEqual(catalogFiles.toSorted(), readdirSync(directory).sort());
});

test('a text with a count has the plural forms of its language', () => {
  for (const file of catalogFiles) {
    const rules = new Intl.PluralRules(file.replace('.json', ''));
    const needed = [...new Set(Array.from({ length: 1000 }, (_, n) => rules.select(n))).add('other')].sort();
    for (const [key, forms] of Object.entries(JSON.parse(readFileSync(new URL(file, directory), 'utf8')))) {
      if (typeof forms === 'object') assert.deepEqual(Object.keys(forms).sort(), needed, `${file}: ${key}`);
    }
  }
});

test('the first browser language with a catalog is used, whatever its region', async () => {
  for (const [tags, language, settings, one, two] of [
    [['de-AT'], 'de', 'Einstellungen', '1 neue Nachricht', '2 neue Nachrichten'],
    [['fr-CA', 'en'], 'fr', 'Paramètres', '1 nouveau message', '2 nouveaux messages'],
    [['pt-BR', 'es-419'], 'es', 'Configuración', '1 mensaje nuevo', '2 mensajes nuevos'],
    [['ja-JP'], 'ja', '設定', '1 件の新着メッセージ', '2 件の新着メッセージ'],
    [['zh'], 'zh-CN', '设置', '1 条新消息', '2 条新消息'],
    [['en-GB', 'de'], 'en', 'Settings', 'One new message', '2 new messages'],
    [['pt-BR'], 'en', 'Settings', 'One new message', '2 new messages'],
  ]) {
    await browserWith(...tags);
    const counted = [1, 2].map((n) => trn(n, 'One new message', '{} new messages'));
    assert.deepEqual([document.documentElement.lang, tr`Settings`, ...counted], [language, settings, one, two]);
  }
});

test('times and file sizes follow the region of the browser', async () => {
  const time = new Date(2026, 0, 5, 14, 30).getTime();
  for (const [tag, expected] of [['fr-CA', ['14 h 30', '1,5 MB']], ['en-US', ['2:30 PM', '1.5 MB']], ['de-AT', ['14:30', '1,5 MB']]]) {
    await browserWith(tag);
    assert.deepEqual([clock(time).replace(/\s/g, ' '), size(1_500_000)], expected);
  }
});
