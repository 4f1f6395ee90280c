// Node.js module hooks that resolve and compile the web chat's modules as the bundler does.

import { existsSync, readFileSync } from 'node:fs';
import { createRequire } from 'node:module';

const vendored = new URL('../third_party/', import.meta.url);
const imports = JSON.parse(readFileSync(new URL('imports.json', vendored), 'utf8'));
const require = createRequire(new URL('../../../../.cache/chat/', import.meta.url));

export function resolve(specifier, context, next) {
  if (context.conditions.includes('require')) return next(specifier, context); // the tools, and the originals of third_party
  if (Object.hasOwn(imports, specifier)) return next(new URL(imports[specifier], vendored).href, context);
  if (!/^\..*\.js$/.test(specifier)) return next(specifier, context);
  const candidates = ['.js', '.ts', '.tsx'].map((extension) => specifier.replace(/\.js$/, extension));
  return next(candidates.find((name) => existsSync(new URL(name, context.parentURL))) ?? specifier, context);
}

export function load(url, context, next) {
  const loader = /\.(tsx?)$/.exec(url)?.[1];
  if (!loader) return next(url, context);
  const options = { loader, sourcefile: url, target: 'es2022', jsx: 'automatic', jsxImportSource: 'preact' };
  const { code } = require('esbuild').transformSync(readFileSync(new URL(url), 'utf8'), options);
  return { format: 'module', source: code, shortCircuit: true };
}
