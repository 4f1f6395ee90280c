// Renders one message.

import { clock, exactly, h, icon, iso, size } from './dom.js';
import { emojiKey } from './emoji-picker.js';
import { describeFile as about } from './file-labels.ts';
import { near, visible } from './files.js';
import { summary } from './list.js';
import { mentionPattern, ownIdentity } from './mentions.js';
import { isAlias } from './names.js';
import { mayModerate, permitted } from './owner.js';
import { styledText } from './styled-text.js';
import { tr } from './texts.js';

/** @import {Message} from './timeline.js' */
/** @typedef {{emoji: string, names: string[], own: boolean}} Reaction */

const pendingDelay = 1500; // ms after which an unacknowledged message is shown as pending
const pictureSide = 320; // px
const namesInTooltip = 10;
/** @type {Record<string, string>} */
const reactionIcons = { '👍': 'thumb', '❤️': 'heart', '✅': 'check' };
const quickReactions = ['👍', '❤️', '✅', '😂', '😮', '🙏'];
const onlyEmoji = /^(?:\p{Extended_Pictographic}(?:\p{Emoji_Modifier}|\uFE0F|\u200D)*){1,3}$/u;
const newTab = { target: '_blank', rel: 'noopener noreferrer' };

let chosen = ''; // the key of the message whose actions are shown
let reacting = false;

/** @type {(key: string, react?: boolean) => void} */
export const choose = (key, react = false) => { chosen = key; reacting = react; };
export const chosenKey = () => chosen;

/** @type {(s: any, m: Message) => boolean} */
export const isPending = (s, m) => m.state === 'waiting' && (!s.stream.online || Date.now() - m.time > pendingDelay);

/** @type {(s: any, talk: any, m: {mine?: boolean, from?: string | null}) => string} */
export const authorName = (s, talk, m) => (m.mine ? tr`You` : talk.room ? s.people.occupantName(m.from, m) : s.name(talk.jid));

/** @type {(s: any, talk: any, m: Message) => boolean} */
const isPinned = (s, talk, m) => !m.gone && !!s.rooms.at(talk.jid)?.pins?.has(m.sid);

/** @type {(s: any, talk: any, m: Message) => Reaction[]} */
export const reactionsOf = (s, talk, m) => {
  /** @type {Map<string, Reaction>} */
  const all = new Map();
  for (const [author, emojis] of m.gone ? [] : m.reactions ?? []) {
    for (const [key, emoji] of new Map(emojis.map((e) => [emojiKey(e), e]))) {
      const reaction = all.get(key) ?? { emoji, names: [], own: false };
      reaction.names.push(authorName(s, talk, { mine: author === 'me', from: m.reactors?.get(author) }));
      reaction.own ||= author === 'me';
      all.set(key, reaction);
    }
  }
  return [...all.values()];
};

/** @type {(s: any, talk: any, m: Message) => string[][]} What the user may do with a message: action, label and icon. */
export const actionsOf = (s, talk, m) => {
  if (m.gone || m.call || m.state === 'failed' || m.state === 'sending' || isAlias(talk.jid)) return [];
  const room = m.sid && s.rooms.at(talk.jid);
  return [
    ['reply', tr`Reply`, 'reply'],
    ['react', tr`React`, 'smile'],
    reactionsOf(s, talk, m).length > 0 && ['reactors', tr`Who reacted`, 'people'],
    room?.pins && permitted(room, 'pin') && ['pin', isPinned(s, talk, m) ? tr`Unpin` : tr`Pin`, 'pin'],
    m.mine && !m.file && !m.notice && ['edit', tr`Edit`, 'pen'],
    m.mine ? ['retract', tr`Delete for everyone`, 'undo'] : room && mayModerate(room) && ['moderate', tr`Remove message`, 'undo'],
  ].filter(Boolean);
};

/** @type {(s: any, talk: any, m: Message, newest: boolean) => unknown} Everything that messageView depends on. */
export const messageState = (s, talk, m, newest) => {
  if (m.file?.url) m.file.near = near(m.file.url, s);
  const quoted = m.reply && talk.find(m.reply.id);
  return [m.key, m.text, m.time, m.gone, m.moderation, m.edited, m.mentions, m.state, m.when, m.problem, m.file, reactionsOf(s, talk, m), isPinned(s, talk, m),
    newest, m.key === chosen && [reacting, actionsOf(s, talk, m)], m.key === talk.found, quoted && [summary(quoted), authorName(s, talk, quoted)]];
};

/** @type {(s: any, talk: any, m: Message, newest: boolean) => HTMLElement} `newest`: whether it is the user's latest message. */
export const messageView = (s, talk, m, newest) => {
  const quoted = m.reply && talk.find(m.reply.id), pinned = isPinned(s, talk, m), edited = m.edited && !m.gone;
  return h('li.msg', { 'data-key': m.key, tabindex: '-1', class: m.key === talk.found ? 'found-here' : '' },
    h('div.say', { class: ['image', 'video'].includes(mediaType(m)) ? 'shot' : onlyEmoji.test(m.text ?? '') ? 'large' : '' },
      quoted && h('blockquote', null, h('cite', null, authorName(s, talk, quoted)),
        h('a.clip', { href: `#${encodeURIComponent(talk.jid)}`, 'data-do': 'show', 'data-id': quoted.key }, summary(quoted) || tr`Deleted message`)),
      m.reply && !quoted && !m.gone && h('blockquote', null, talk.room // only in rooms is the ID an archive ID
        ? h('button.link', { type: 'button', 'data-do': 'show', 'data-id': m.reply.id }, tr`Reply to an earlier message`) : tr`Reply to an earlier message`),
      content(s, talk, m),
      m.key === chosen && actionBar(actionsOf(s, talk, m))),
    h('time', { datetime: iso(m.time), title: exactly(m.time), class: edited || pinned ? 'annotated' : '' },
      clock(m.time), edited && tr` edited`, pinned && h('span.pinned', null, ' ', icon('pin'), tr`Pinned`)),
    reactionBar(reactionsOf(s, talk, m)),
    deliveryState(s, m, newest));
};

/** @type {(s: any, talk: any, m: Message) => unknown} */
const content = (s, talk, m) => {
  if (m.moderation) return h('p.mute', null, tr`A moderator removed this message.`, m.moderation.reason && tr` Reason: ${m.moderation.reason}`);
  if (m.gone) return h('p.mute', null, m.mine ? tr`You deleted this message.` : tr`${authorName(s, talk, m)} deleted this message.`);
  if (m.call) {
    const missed = !m.mine && (m.outcome === 'missed' || m.outcome === 'busy');
    return h('p.call-entry', { class: missed ? 'missed' : '' }, icon(m.call.media.includes('video') ? 'camera' : 'phone'), m.text);
  }
  if (m.notice) return h('p.mute', null, m.text);
  const pattern = m.mentions && mentionPattern(ownIdentity(s, talk.jid, m), m.mentioned);
  return [attachment(m), styledText(m, (text) => (pattern ? text.split(pattern).map((part, n) => (n % 2 ? h('span.at.you', null, part) : part)) : [text]))];
};

/** @type {(picture: {width?: number, height?: number}) => {width: number, height: number}} */
const displaySize = ({ width, height }) => {
  if (!width || !height) return { width: pictureSide, height: pictureSide * 3 / 4 };
  const scale = Math.min(1, pictureSide / width, pictureSide / height);
  return { width: Math.max(64, Math.round(width * scale)), height: Math.max(48, Math.round(height * scale)) };
};

/** @type {(m: Message) => string} How a file can be shown inline: 'image', 'video', 'audio' or ''. */
const mediaType = ({ file }) => {
  if (!file?.kind || file.lost || !(file.near || file.preview)) return '';
  return visible.test(file.kind) ? 'image' : /^(video|audio)\//.exec(file.kind)?.[1] ?? '';
};

/** @type {(m: Message) => unknown} */
const attachment = (m) => {
  const { file } = m;
  if (!file) return null;
  const label = file.name || nameOf(file.url), type = mediaType(m), sending = m.state === 'sending';
  /** @type {(detail: string) => Node[]} */
  const caption = (detail) => [icon(glyph(file)), h('span', null, h('b.clip', null, label), h('small', null, detail))];
  if (file.sent !== undefined) {
    return [
      file.preview && h('img', { src: file.preview, alt: label, ...displaySize(file) }),
      h('div.file', null, caption(sending ? tr`${size(file.sent) || '0 KB'} of ${size(file.size)}` : size(file.size)),
        sending && h('button.tool', { type: 'button', 'data-do': 'stop', 'aria-label': tr`Stop sending ${label}`, title: tr`Stop` }, icon('close'))),
      sending && h('progress', { max: file.size, value: file.sent, 'aria-label': label }),
    ];
  }
  if (type === 'image') {
    const image = h('img', { src: file.near, alt: label, ...displaySize(file), loading: 'lazy' });
    return h('a', { href: file.near, ...newTab, 'data-do': 'view', 'data-name': label }, image);
  }
  if (type) return h(type, { src: file.near, controls: true, preload: 'metadata', 'aria-label': label, ...(type === 'video' && displaySize(file)) });
  const detail = [file.kind && about(file), (!file.near || !file.kind) && new URL(file.url).host].filter(Boolean).join(', '); // a name must not hide the host
  return h('a.file', { href: file.near ?? file.url, ...newTab }, caption(detail), icon('down'));
};

/** @type {(file: {kind?: string}) => string} */
export const glyph = ({ kind }) => (kind?.startsWith('image/') ? 'picture' : 'report');

/** @type {(url: string) => string} */
export const nameOf = (url) => {
  try { return decodeURIComponent(new URL(url).pathname.split('/').pop() ?? '') || tr`File`; } catch { return tr`File`; }
};

/** @type {(emoji: string) => Node | string} */
const emojiView = (emoji) => (Object.hasOwn(reactionIcons, emoji) ? icon(reactionIcons[emoji]) : emoji);

/** @type {(actions: string[][]) => Node | false} */
const actionBar = (actions) => actions.length > 0 && h('span.acts',
  { role: 'group', 'aria-label': reacting ? tr`React` : tr`Message actions`, 'aria-live': 'off' },
  reacting && quickReactions.map((emoji) => h('button.tool', { type: 'button', 'data-do': 'mark', 'data-with': emoji, 'aria-label': emoji },
    emojiView(emoji))),
  (reacting ? [['react-any', tr`More emoji`, 'plus']] : actions).map(([action, label, symbol]) => (
    h('button.tool', { type: 'button', 'data-do': action, 'aria-label': label, title: label }, icon(symbol)))));

/** @type {(reactions: Reaction[]) => Node | false} */
const reactionBar = (reactions) => reactions.length > 0 && h('div.marks', null, reactions.map(({ emoji, names, own }) => {
  const more = names.length - namesInTooltip, title = [...names.slice(0, namesInTooltip), ...more > 0 ? [tr`${more} more`] : []].join(', ');
  return h('button', { type: 'button', 'data-do': 'mark', 'data-with': emoji, 'aria-pressed': String(own), 'aria-label': `${emoji} ${names.length}`, title },
    emojiView(emoji), names.length > 1 && h('span', null, String(names.length)));
}));

/** @type {(s: any, m: Message, newest: boolean) => Node | false} */
const deliveryState = (s, m, newest) => {
  if (m.call) return m.state === 'failed' && h('p.far', null, tr`The call could not be placed`);
  if (m.state === 'failed') {
    return h('p.far', null, h('span.state.bad', null, icon('bad'), h('b', null, tr`Not sent: ${m.problem}`)), ' ', h('span.nowrap', null,
      h('button.link', { type: 'button', 'data-do': 'retry' }, tr`Try again`), tr` or `,
      h('button.link', { type: 'button', 'data-do': 'drop' }, tr`remove it`)));
  }
  if (!newest) return false;
  if (isPending(s, m)) return h('p.far', null, icon('away'), tr`Pending, will be sent automatically`);
  if (m.state === 'read') return h('p.far', null, tr`Read ${clock(m.when ?? 0)}`);
  return m.state === 'delivered' && h('p.far', null, tr`Delivered`);
};
