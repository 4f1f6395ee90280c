// The emoji picker for messages and reactions. It loads the list when it first opens.

import { signal } from '@preact/signals';
import { useLayoutEffect, useRef, useState } from 'preact/hooks';
import { loadEmoji, recentEmoji, searchEmoji, withTone, type Emoji } from '../emoji.ts';
import { tr } from '../texts.ts';
import { action, CloseButton, closeDialog, Dialog, openDialog } from './dialog.tsx';
import { isComposing } from './ime.ts';
import { moveFocus } from './move-focus.ts';
import type { Session } from '../model.d.ts';

const tones = ['', ...'🏻🏼🏽🏾🏿'];
const maxResults = 200;

/** The recent emoji, then the groups of emoji.json. */
const categories = () => [tr`Frequently used`, tr`Smileys`, tr`People`, tr`Animals and nature`, tr`Food and drink`,
  tr`Travel`, tr`Activities`, tr`Objects`, tr`Symbols`, tr`Flags`];

const groups = signal<Emoji[][]>([]);

function find(s: Session, query: string, category: number, tone: string): Emoji[] {
  if (query) return searchEmoji(withTone(groups.value.flat(), tone), query);
  if (category) return withTone(groups.value[category - 1] ?? [], tone);
  const names = new Map(groups.value.flat().map(([emoji, name]) => [emoji, name]));
  return recentEmoji(s).map((emoji) => [emoji, names.get(emoji) ?? emoji]);
}

function EmojiDialog({ s, onPick }: { s: Session, onPick: (emoji: string) => void }) {
  const [search, setSearch] = useState(''), [category, setCategory] = useState(0), [failed, setFailed] = useState(false);
  const [tone, setTone] = useState<string>(s.store.get('tone') ?? '');
  const grid = useRef<HTMLDivElement>(null), query = search.trim();
  const found = find(s, query, category, tone), shown = query ? found.slice(0, maxResults) : found;
  const count = query && (shown.length < found.length ? tr`${shown.length} of ${found.length}` : tr`${found.length} found.`);

  useLayoutEffect(() => { if (!groups.value.length) loadEmoji(s).then((loaded) => { groups.value = loaded; }, () => setFailed(true)); }, []);

  function pick(emoji: string) {
    s.store.set('emoji', [emoji, ...recentEmoji(s)]);
    closeDialog();
    onPick(emoji);
  }

  function searchKey(e: KeyboardEvent) {
    if (isComposing(e) || (e.key !== 'Enter' && e.key !== 'ArrowDown')) return;
    e.preventDefault();
    const first = grid.current?.querySelector('button');
    if (e.key === 'Enter') first?.click(); else first?.focus();
  }

  return (
    <Dialog title={tr`Emoji`}>
      <div class="emoji-filters">
        <input type="search" id="emoji-search" aria-label={tr`Search emoji`} placeholder={tr`Search emoji`} autocomplete="off"
          value={search} onInput={(e) => setSearch(e.currentTarget.value)} onKeyDown={searchKey} />
        <select aria-label={tr`Category`} value={category} onChange={(e) => { setSearch(''); setCategory(e.currentTarget.selectedIndex); }}>
          {categories().map((name, n) => <option value={n}>{name}</option>)}
        </select>
        <select aria-label={tr`Skin tone`} value={tone} onChange={({ currentTarget: { value } }) => { s.store.set('tone', value); setTone(value); }}>
          {tones.map((t) => <option value={t}>{`✋${t}`}</option>)}
        </select>
      </div>
      {/* The key resets the scroll position and the tab stop. */}
      <div key={`${category} ${tone} ${query}`} ref={grid} class="emojis" role="group" aria-label={tr`Emoji`} onKeyDown={moveFocus}>
        {shown.map(([emoji, name], n) => <button type="button" class="tool" tabIndex={n ? -1 : 0} aria-label={name} title={name} onClick={action(() => pick(emoji))}>{emoji}</button>)}
      </div>
      <p class="note" role="status">
        {groups.value.length ? count : failed ? tr`The emoji list could not be loaded. You can type or paste any emoji.` : tr`Loading …`}
      </p>
      <div class="actions"><CloseButton /></div>
    </Dialog>
  );
}

export function pickEmoji(s: Session, onPick: (emoji: string) => void): void {
  openDialog(<EmojiDialog s={s} onPick={onPick} />);
}
