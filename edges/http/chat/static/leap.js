// Find or jump: people, rooms, and what was said. The server looks for the words, from the latest on, some thousand messages at a time.

import { $, briefly, face, fill, h, icon } from './dom.js';
import { occupants } from './directory.js';
import { bare, read } from './message.js';
import { link } from './list.js';
import { outdatedFilter } from './search-filter.js';
import { matches } from './names.js';
import { tr } from './texts.js';
import { UserSearch } from './user-search.js';

const pagesAtOnce = 8;
const pageSize = 250;
const shown = 50;
const firstResults = 8, moreResults = 25; // users and rooms

const fold = (text) => text.normalize('NFKD').replace(/\p{M}/gu, '').toLowerCase();

export class Leap {
  constructor(ui) {
    this.ui = ui;
    this.input = $('#seek');
    this.input.addEventListener('input', () => this.look());
    this.input.addEventListener('keydown', (e) => {
      if (e.key === 'Escape') { e.preventDefault(); this.close(); } // and not only the words
      if (e.isComposing || !['ArrowDown', 'ArrowUp', 'Enter'].includes(e.key)) return;
      e.preventDefault();
      const all = [...document.querySelectorAll('#found a, #found button')];
      if (e.key === 'Enter') { all[this.at ?? 0]?.click(); return; }
      this.at = ((this.at ?? 0) + (e.key === 'ArrowDown' ? 1 : all.length - 1)) % (all.length || 1);
      this.mark();
    });
    $('#leap').addEventListener('close', () => {
      if ($('#leap').open) return; // opened again before this event
      this.run = undefined;
      ui.session?.people.temporary.watch('search', []);
    });
  }

  /** Opens it. invite: for a room, to choose whom to invite; inside: a conversation in whose words to search. */
  open({ invite, inside } = {}) {
    Object.assign(this, { invite, inside, found: undefined, at: 0 });
    this.input.value = '';
    this.input.placeholder = inside?.room ? tr`Search messages in ${this.ui.session.name(inside.jid)}` : inside ? tr`Search messages with ${this.ui.session.name(inside.jid)}` : invite ? tr`Search for a user to invite to ${this.ui.session.name(invite)}` : tr`Search users, rooms and messages`;
    this.input.setAttribute('aria-label', this.input.placeholder);
    fill($('#sought'), []);
    if (!$('#leap').open) $('#leap').showModal();
    this.look();
  }
  close() { $('#leap').close(); }

  async look() {
    const { session } = this.ui;
    const words = this.input.value.trim();
    const run = this.run = {};
    this.at = 0;
    this.found = undefined;
    fill($('#sought'), []);
    if (this.inside) { if (words.length > 1) this.timer = setTimeout(() => this.run === run && this.search(words, this.inside), 300); else this.#options([]); return; }
    const has = (name, jid) => matches(name, words) || jid.startsWith(words.toLowerCase());
    const people = new Map([...session.people.roster.keys(), ...[...session.talks.all.values()].filter((t) => !t.room).map((t) => t.jid)].filter((jid) => jid !== session.me).map((jid) => [jid, session.name(jid)]));
    const near = [...people].filter(([jid, name]) => has(name, jid)).map(([jid, name]) => ({ jid, name }));
    const rooms = this.invite ? [] : [
      ...[...session.rooms.all.values()].map((r) => ({ jid: r.jid, name: session.name(r.jid), room: true, people: r.list ? r.list.count : r.people.size })),
      ...session.rooms.unjoined().map(({ jid, name }) => ({ jid, name, room: true, strange: true })),
    ].filter((r) => has(r.name, r.jid));
    Object.assign(run, { words, local: [...near, ...rooms], rooms: [], limit: firstResults, directory: new UserSearch(session, words) });
    this.list();
    if (!session.stream.online || !words) return;
    await new Promise((resolve) => { setTimeout(resolve, 200); });
    if (this.run !== run) return;
    const [others] = await Promise.all([this.invite ? [] : session.rooms.find(words).then((page) => page.rooms, () => []), words.length > 1 && this.#load(run)]);
    run.rooms = others.map((r) => ({ ...r, room: true, strange: true }));
    this.list();
  }

  /** Loads the directory's next page. Where the search is off or forbidden, there are only no results. */
  async #load(run) {
    const { people } = this.ui.session;
    run.failed = await run.directory.more().then(() => false, (error) => !['auth', 'cancel', 'modify'].includes(error.type));
    for (const { jid, name } of run.directory.users) if (name) people.names.set(jid, name);
  }

  async more() {
    const { run } = this;
    this.input.focus();
    this.at = run.shown;
    run.limit += moreResults;
    if (run.failed || (run.directory.remaining && run.directory.users.length <= run.limit)) await this.#load(run);
    this.list();
  }

  /** Shows the users and rooms found so far, with their current presence. */
  list() {
    const { run, ui: { session } } = this;
    if (!run?.directory) return;
    const { words, directory, failed } = run;
    const all = [...new Map([...run.local, ...directory.users, ...run.rooms.filter((r) => !run.local.some((x) => x.jid === r.jid))].map((p) => [p.jid, p])).values()]
      .filter((p) => p.jid !== session.me);
    const results = all.slice(0, run.limit), total = all.length + directory.remaining;
    run.shown = results.length;
    session.people.temporary.watch('search', results.filter((p) => !p.room).map((p) => p.jid).reverse());
    const entry = (p) => {
      const state = p.room ? undefined : session.people.state(p.jid), name = p.room ? p.name : session.name(p.jid);
      const title = p.title === '' ? session.people.card(p.jid)?.title : p.title; // a user without an LDAP entry may have published one
      const about = p.room ? (p.people === undefined ? tr`You are a member` : occupants(p.people)) : [title, p.jid].filter(Boolean).join(' · ');
      const content = [face(p.jid, name, { room: p.room, state, picture: session.people.picture(p.jid) }),
        h('span', null, h('b', null, name), h('small', { title: about }, about)), h('small.clip', null, p.room ? tr`Room` : state?.line ?? tr`User`)];
      return h('li', { 'data-key': p.jid }, this.invite ? h('a', { href: '#', 'data-do': 'invited', 'data-jid': p.jid }, content) : p.strange ? h('a', { href: '#', 'data-do': 'join', 'data-jid': p.jid, 'data-name': p.name }, content) : h('a', { href: link(p.jid), 'data-do': 'go' }, content));
    };
    const address = /^[^\s@/]+@[^\s@/]+$/.test(words) && !results.some((p) => p.jid === words.toLowerCase()) && [{ jid: words.toLowerCase() }];
    const act = (what, glyph, title, about, kind) => h('li', { 'data-key': what }, h('a', { href: '#', 'data-do': what, 'data-words': words }, icon(glyph), h('span', null, h('b', null, title), h('small', null, about)), h('small', null, kind)));
    const notice = failed ? tr`The user directory did not respond.` : directory.truncated && tr`There are too many matches to list. Type more of the name.`;
    fill($('#sought'), notice && h('p.row.faint', null, notice));
    this.#options([...results, ...(address || [])].map(entry).concat([
      (failed || results.length < total) && act('more-results', 'latest', failed ? tr`Try again` : tr`Show more`, tr`${results.length} of ${total} results`),
    ], this.invite ? [] : [
      words.length > 1 && act('search', 'search', tr`Search messages for “${words}”`, tr`All conversations`, tr`Search`),
      !words && act('directory', 'people', tr`Room directory`, tr`Browse your rooms and all listed rooms`, tr`Rooms`),
      act('make-room', 'plus', words ? tr`Create room “${words}”` : tr`New room`, tr`Start a group chat`, tr`New`),
    ]));
  }

  /** Fills the listbox. The focus stays in the combobox. */
  #options(rows) {
    const all = rows.filter(Boolean);
    for (const li of all) {
      li.role = 'none';
      Object.assign(li.firstElementChild, { role: 'option', id: `found-${encodeURIComponent(li.dataset.key)}`, tabIndex: -1 });
    }
    fill($('#found'), all);
    this.input.ariaExpanded = String(all.length > 0);
    this.at = Math.max(0, Math.min(this.at, all.length - 1));
    this.mark();
  }

  mark() {
    const all = [...document.querySelectorAll('#found a')], active = all[this.at];
    for (const option of all) option.ariaSelected = String(option === active);
    if (active?.id === this.input.getAttribute('aria-activedescendant')) return;
    if (active) this.input.setAttribute('aria-activedescendant', active.id); else this.input.removeAttribute('aria-activedescendant');
    active?.scrollIntoView({ block: 'nearest' });
  }

  /** Searches what was said, in one conversation or in all. Further calls go on where the last one stopped. */
  async search(words, inside, more) {
    const { session } = this.ui;
    const run = this.run = {};
    this.at = 0;
    const wanted = fold(words).split(/\s+/);
    if (!more) {
      const rooms = inside ? (inside.room ? [inside.jid] : []) : [...session.rooms.all.values()].filter((r) => r.here).map((r) => r.jid);
      this.found = { words, inside, hits: [], from: [...(inside?.room ? [] : [{ person: inside?.jid }]), ...rooms.map((room) => ({ room }))].map((place) => ({ place, before: '' })) };
    }
    const { found } = this;
    this.results(true);
    try {
      for (let n = 0; n < pagesAtOnce && found.from.some((f) => !f.done); n++) {
        await Promise.all(found.from.filter((f) => !f.done).map(async (f) => {
          const { results, complete, first } = await session.archive.page({ ...f.place, text: f.whole ? undefined : words, before: f.before, max: pageSize }).catch((error) => {
            if (f.whole || error.condition !== 'feature-not-implemented') throw error;
            f.whole = true; // a room of another server, which does not look for words
            return { results: [], first: f.before };
          });
          f.done = complete || (!first && f.before !== first);
          f.before = first;
          found.back = Math.min(found.back ?? Infinity, results[0]?.time ?? Infinity);
          const talk = session.talks.all.get(f.place.room);
          for (const r of results.toReversed()) {
            const m = read(r.el);
            const loaded = (talk ?? session.talks.all.get(bare(bare(m.from) === session.me ? m.to : m.from)))?.find(r.sid);
            if ((f.outdated ??= outdatedFilter())({ ...m, sid: r.sid }) || (loaded && loaded.text !== m.text && (loaded.gone || loaded.edited))) continue;
            if (m.text && !m.retracts && wanted.every((w) => fold(m.text).includes(w))) found.hits.push({ ...m, sid: r.sid, time: r.time, room: f.place.room });
          }
        }));
        if (this.run !== run) return;
        found.hits.sort((a, b) => b.time - a.time);
        this.results(true);
        if (found.hits.length >= shown) break;
      }
    } catch (error) { found.problem = error.message; }
    if (this.run === run) this.results(false);
  }

  results(busy) {
    const { session } = this.ui;
    const { hits, words, inside, from, back, problem } = this.found;
    const open = from.some((f) => !f.done);
    fill($('#sought'), [h('p.row', null, h('span.faint', null, problem ?? [inside ? tr`${session.name(inside.jid)}: ` : '', busy ? tr`${hits.length} found so far …` : !hits.length ? tr`No results.` : open && back < Infinity ? tr`${hits.length} found since ${briefly(back)}.` : tr`${hits.length} found.`]),
      !busy && open && h('button.link', { type: 'button', 'data-do': 'search-on' }, tr`Search older messages`),
      !busy && !inside && session.open && h('button.link', { type: 'button', 'data-do': 'search-only' }, tr`Only ${session.name(session.open.jid)}`))]);
    this.#options(hits.slice(0, shown).map((m) => {
      const mine = m.room ? session.rooms.isMe(m.room, m) : bare(m.from) === session.me;
      const jid = m.room ?? bare(mine ? m.to : m.from);
      const name = session.name(jid);
      const who = m.room ? tr`${mine ? tr`You` : session.people.occupantName(m.from, m)} in ${name}` : mine ? tr`You to ${name}` : name;
      return h('li', { 'data-key': m.sid }, h('a', { href: link(jid), 'data-do': 'to', 'data-jid': jid, 'data-sid': m.sid }, face(jid, name, { room: !!m.room, picture: session.people.picture(jid) }), h('span', null, h('b', null, who), h('span.mute', null, excerpt(m.text, words))), h('small', null, briefly(m.time))));
    }));
  }
}

/** The words around what was searched, with that marked. */
function excerpt(text, words) {
  const plain = text.replace(/\s+/g, ' ');
  const first = words.split(/\s+/).find((w) => plain.toLowerCase().includes(words.toLowerCase()) || w) ?? words;
  const wanted = plain.toLowerCase().includes(words.toLowerCase()) ? words : first;
  const at = plain.toLowerCase().indexOf(wanted.toLowerCase());
  if (at < 0) return plain.slice(0, 140);
  const from = at > 60 ? at - 50 : 0;
  return [from ? '…' : '', plain.slice(from, at), h('mark', null, plain.slice(at, at + wanted.length)), plain.slice(at + wanted.length, at + 90), at + 90 < plain.length ? '…' : ''];
}
