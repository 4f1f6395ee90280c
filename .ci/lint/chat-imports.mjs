// Checks the import statements of the web chat, including those of types: they form no cycle, and outside views/ only
// the entry point imports a view. Usage: node chat-imports.mjs DIRECTORY

import { readdirSync, readFileSync } from 'node:fs';
import { createRequire } from 'node:module';
import { dirname, join } from 'node:path';

// The linter's TypeScript 6 has this function, and the web chat's TypeScript 7 does not.
const { preProcessFile } = createRequire(new URL('../../.cache/lint/js/', import.meta.url))('typescript');
const root = process.argv[2];
const modules = readdirSync(root, { recursive: true }).filter((name) => /\.(js|tsx?)$/.test(name)).sort();

/** @type {(name: string) => boolean} */
const isView = (name) => name.startsWith('views/') || name.endsWith('.tsx') || name === 'app.ts';

/** @type {(name: string) => string | undefined} NAME.js also finds NAME.ts and NAME.tsx, as in the bundler. */
const resolve = (name) => ['', '.js', '.ts', '.tsx'].map((end) => name.replace(/\.js$/, '') + end).find((file) => modules.includes(file));

/** @type {(name: string) => string[]} */
function importsOf(name) {
  const { importedFiles } = preProcessFile(readFileSync(join(root, name), 'utf8'));
  return importedFiles.flatMap(({ fileName }) => resolve(join(dirname(name), fileName)) ?? []);
}

/** @type {(problem: string) => void} */
function report(problem) {
  console.error(problem);
  process.exitCode = 1;
}

/** @type {Set<string>} */
const visited = new Set();

/** @type {(name: string, path: string[]) => void} */
function visit(name, path) {
  if (path.includes(name)) report(`import cycle: ${[...path.slice(path.indexOf(name)), name].join(' -> ')}`);
  if (visited.has(name)) return;

  visited.add(name);
  for (const imported of importsOf(name)) {
    if (isView(imported) && !isView(name)) report(`${name} belongs to the model and imports the view ${imported}`);
    visit(imported, [...path, name]);
  }
}

for (const name of modules) visit(name, []);
