import { theme } from '../store.js';

const { dataset } = document.documentElement;

/** Applies the theme that the URL names, or else the stored one. Without either, the system's applies. */
export function applyTheme(): void {
  const name = new URLSearchParams(location.search).get('theme') ?? theme.get();
  if (name) dataset.theme = name; else delete dataset.theme;
}

export function toggleTheme(): void {
  const dark = dataset.theme ? dataset.theme === 'dark' : matchMedia('(prefers-color-scheme: dark)').matches;
  theme.set(dataset.theme = dark ? 'light' : 'dark');
}
