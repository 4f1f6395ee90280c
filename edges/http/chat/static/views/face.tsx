import { unmarked } from '../names.js';
import { isPhone } from '../phone-numbers.ts';
import { Icon } from './icon.tsx';
import type { Presence } from '../model.d.ts';

const colors = ['clay', 'ochre', 'moss', 'lake', 'plum', 'slate'];
const hash = (text: string) => [...text].reduce((sum, c) => (Math.imul(sum, 31) + (c.codePointAt(0) ?? 0)) >>> 0, 7);

export const faceColor = (jid: string): string => colors[hash(jid) % colors.length];

export function initials(name: string): string {
  const words = (unmarked(name) as string).split(/[^\p{L}\p{N}]+/u).filter(Boolean).map((word) => [...word]);
  return (words.length > 1 ? words[0][0] + words[words.length - 1][0] : (words[0] ?? ['?']).slice(0, 2).join('')).toUpperCase();
}

interface Props { jid: string, name: string, room?: boolean, state?: Presence, picture?: string, class?: string }

/** The avatar of a user (round) or a room (square), with a presence icon at its edge. */
export function Face({ jid, name, room, state, picture, class: classes }: Props) {
  return (
    <span class={['face', faceColor(jid), room && 'room', classes].filter(Boolean).join(' ')} aria-hidden="true">
      {picture ? <img src={picture} alt="" /> : isPhone(jid) ? <Icon name="phone" /> : initials(name)}
      {state && <Icon name={state.icon} class={`mark ${state.look}`} />}
    </span>
  );
}
