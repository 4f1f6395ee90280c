// What the sidebar and the card share about a user.

import { states } from '../people.js';
import { tr } from '../texts.ts';
import { confirmAction } from './dialog.tsx';
import { Icon } from './icon.tsx';
import { link } from './router.ts';
import type { Presence, Session } from '../model.d.ts';

/** The user's own presence, as others see it. */
export const ownPresence = (s: Session): Presence => s.people.state(s.me) ?? states[s.mood as keyof typeof states];

/** A line with a user's name and presence. For Available and Offline, the icon is enough. */
export function PersonLink({ jid, name, state, note }: { jid: string, name: string, state?: Presence, note?: string }) {
  const plain = !note && (!state || ((state.look === 'free' || state.look === 'off') && !state.absent && !state.until));
  const word = note || (plain ? state?.word : state?.line);
  return (
    <a href={link(jid)}>
      <Icon name={state?.icon ?? 'wait'} class={`mark ${state?.look ?? 'off'}`} />
      <b class="clip">{name}</b>
      {word && (plain ? <span class="sr">{word}</span> : <span title={word}>{word}</span>)}
    </a>
  );
}

export function confirmBlock(s: Session, jid: string): void {
  confirmAction({
    title: tr`Block ${s.name(jid)}?`,
    text: tr`They can no longer send you direct messages or see your presence. You still see their messages in rooms.`,
    label: tr`Block`,
    name: 'block-now',
    run: async () => {
      if (s.people.asking.has(jid)) await s.people.decline(jid);
      await s.blocking.set(jid, true);
    },
  });
}
