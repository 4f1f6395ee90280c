// The list of room members that opens when the user types an @. The focus stays in the message field.

import { $, face, fill, h, icon, put } from './dom.js';
import { matchMembers, mentionQuery, roomMembers } from './mentions.js';
import { permitted } from './owner.js';
import { isExternal } from './names.js';
import { states } from './people.js';
import { tr } from './texts.js';

/** @import {Member} from './mentions.js' */

const visibleRows = 6; // the arrow keys move this window over all matches

export class MentionPicker {
  /** @type {Member[]} */ options = [];
  /** @type {string | undefined} */ query;
  index = 0;

  get selected() { return this.options[this.index]; }

  close() { Object.assign(this, { options: [], query: undefined, index: 0 }); }

  /** @type {(step: number) => void} */
  move = (step) => { this.index = (this.index + step + this.options.length) % this.options.length; };

  /** @type {(session: any, room: any, beforeCursor: string) => void} */
  update = (session, room, beforeCursor) => {
    const query = room && mentionQuery(beforeCursor), previous = query === this.query && this.selected?.target;
    if (query === undefined) { this.close(); return; }
    const groups = permitted(room, 'mentionAll') ? ['all', 'here'].map((name) => ({ name, target: name, present: true })) : [];
    const options = matchMembers([...roomMembers(session, room), ...groups], query);
    const index = options.findIndex(({ target }) => target === (previous || query.toLowerCase())); // "@all" must not select Allan
    Object.assign(this, { query, options, index: Math.max(0, index) });
  };

  /** @type {(session: any) => void} */
  show = (session) => {
    const { options, index } = this, first = Math.max(0, index - visibleRows + 1), more = options.length - first - visibleRows;
    put($('.picker'), { hidden: !options.length });
    fill($('.picker'), [
      options.slice(first, first + visibleRows).map((member, n) => h('li', {
        role: 'option', id: `mention-${first + n}`, 'aria-selected': String(first + n === index), 'aria-posinset': first + n + 1,
        'aria-setsize': options.length, 'data-do': 'mention', 'data-nick': member.name,
      }, describe(session, member))),
      more > 0 && h('li.faint', { 'aria-hidden': 'true' }, tr`${more} more`),
    ]);
    if (options.length) $('#text').setAttribute('aria-activedescendant', `mention-${index}`); else $('#text').removeAttribute('aria-activedescendant');
  };
}

/** @type {(session: any, member: Member) => Node[]} */
const describe = ({ people, open, rooms }, { name, jid, target, present }) => {
  if (target === name) {
    const audience = name === 'all' ? tr`Notify all members` : tr`Notify members who are online`;
    return [h('span.face.small', null, icon('people')), h('span.clip', null, `@${name}`), h('span', null, audience)];
  }
  const room = rooms.at(open.jid), known = !room?.list || room.people.has(name); // a large room shows only some occupants' presence
  const state = (jid && people.state(jid)) || (known && (present ? states.free : states.off));
  const label = present ? people.occupantName(`${open.jid}/${name}`) : jid && isExternal(jid) ? people.name(jid) : name;
  return [face(jid || name, name, { classes: 'small', state }), h('span.clip', null, label), h('span', null, present ? state && state.word : known && tr`Not in the room`)];
};
