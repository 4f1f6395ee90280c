// The user groups that the administrator shows: following them, their members, and mentions of them (docs/xmpp.md).

import { foldText, standsAlone } from './name-match.ts';
import { keepTrying } from './retry.ts';
import type { Stream } from './stream.js';
import { child, children, xml } from './xml.js';

export const groupsNamespace = 'urn:muster:groups:0';
const lookupPause = 200; // ms between two requests for groups while the user types
const lookupAge = 60_000; // ms after which it is asked again
const maxLookups = 5; // @ signs in one text

export interface UserGroup { id: string, name: string, oversized?: boolean }
export interface GroupMember { jid: string, name: string, title: string }
/** count: its members in a room. limit: how many users a message can mention without a moderator's confirmation. */
export interface Mentionable extends UserGroup { count: number, limit: number }

interface Host { me: string, domain: string, stream: Stream, changed(): void }
interface Lookups { time: number, asked: Set<string>, groups: Map<string, Mentionable> }

export const readGroup = (el: Element): UserGroup => ({ id: el.getAttribute('id') ?? '', name: el.getAttribute('name') ?? '', oversized: el.getAttribute('oversized') === 'true' });

function names(text: string, { name }: UserGroup): boolean {
  const word = `@${foldText(name)}`, parts = text.split(word);
  return parts.slice(1).some((after, n) => standsAlone(parts[n], word, after));
}

export class UserGroups {
  followed: UserGroup[] = [];
  /** The groups that the user is in. */
  own: UserGroup[] = [];
  #lookups = new Map<string, Lookups>();
  #draft?: { room: string, text: string };

  constructor(readonly s: Host) {}

  async load(): Promise<void> {
    const groups = child(await this.s.stream.get(xml`<groups xmlns='${groupsNamespace}'/>`), 'groups');
    this.followed = children(groups, 'followed').map(readGroup);
    this.own = children(groups, 'member').map(readGroup);
    this.s.changed();
  }

  reload(): void { void keepTrying(this.s.stream, () => this.load()); }

  /** Handles the server's notice that the lists have changed; false for any other message. */
  took(el: Element): boolean {
    if (el.getAttribute('from') !== this.s.me || !child(el, 'changed', groupsNamespace)) return false;
    this.reload();
    return true;
  }

  follows(id: string): boolean { return this.followed.some((group) => group.id === id); }

  async follow(id: string, wanted: boolean): Promise<void> {
    await this.s.stream.set(xml`<${wanted ? 'follow' : 'unfollow'} xmlns='${groupsNamespace}' id='${id}'/>`);
    await this.load();
  }

  /** Returns a group's members, the available ones first. */
  async members(id: string): Promise<{ members: GroupMember[], oversized?: boolean, tooLarge: boolean }> {
    const group = child(await this.s.stream.get(xml`<group xmlns='${groupsNamespace}' id='${id}'/>`, `search.${this.s.domain}`), 'group');
    const members = children(group, 'member').map((el) => ({
      jid: el.getAttribute('jid'), name: el.getAttribute('name') ?? '', title: [el.getAttribute('title'), el.getAttribute('department')].filter(Boolean).join(', '),
    }));
    return { members, oversized: readGroup(group).oversized, tooLarge: group.getAttribute('too-large') === 'true' };
  }

  /** The groups of a room that lookUp has found. */
  mentionable(room: string): Mentionable[] { return [...this.#lookups.get(room)?.groups.values() ?? []]; }

  mentionedIn(room: string, text: string): Mentionable[] {
    const folded = foldText(text);
    return this.mentionable(room).filter((group) => names(folded, group));
  }

  /** Asks a room for the groups that a draft may name. It waits for no pause, because a fluent typist sends before one. */
  lookUp(room: string, text: string): void {
    if (!this.#draft && !text.includes('@')) return;
    if (!this.#draft) setTimeout(() => this.#lookUpDraft(), lookupPause);
    this.#draft = { room, text };
  }

  #lookUpDraft() {
    const { room = '', text = '' } = this.#draft ?? {};
    this.#draft = undefined;

    const mentions = [...text.matchAll(/(?<!\S)@([^\s@]+)( [^\s@]+)?/g)].slice(-maxLookups);
    const starts = mentions.flatMap(([, first, second = '']) => [first, first + second]).map((start) => start.replace(/\p{P}+$/u, ''));
    for (const start of starts) this.#ask(room, start).catch(() => {}); // then none is suggested
  }

  async #ask(room: string, start: string) {
    const old = this.#lookups.get(room);
    const known: Lookups = old && Date.now() - old.time < lookupAge ? old : { time: Date.now(), asked: new Set(), groups: new Map() };
    this.#lookups.set(room, known);
    if (known.asked.has(start) || !this.s.stream.online) return;

    known.asked.add(start);
    const answer = child(await this.s.stream.get(xml`<groups xmlns='${groupsNamespace}' name='${start}'/>`, room), 'groups');
    for (const el of children(answer, 'group')) {
      const group = { ...readGroup(el), count: Number(el.getAttribute('count')), limit: Number(answer.getAttribute('limit')) };
      known.groups.set(group.id, group);
    }
    this.s.changed();
  }
}
