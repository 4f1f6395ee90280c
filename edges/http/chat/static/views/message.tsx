// One message of the list.

import type { VNode } from 'preact';
import { useLayoutEffect, useMemo, useRef } from 'preact/hooks';
import { isMissed } from '../call-log.js';
import { near } from '../files.js';
import { clock, exactly, iso } from '../format.ts';
import { mentionPattern, ownIdentity } from '../mentions.js';
import { authorName, isPending, isPinned, pendingText, pendingUpdateText, reactionsOf, type Reaction } from '../message-facts.ts';
import { originalOf } from '../quotes.ts';
import { summary } from '../summary.ts';
import { tr } from '../texts.ts';
import type { Message } from '../timeline.js';
import { RequestState } from './acknowledgements.tsx';
import { Attachment, mediaType, type SharedFile } from './attachment.tsx';
import { Boundary } from './boundary.tsx';
import { action } from './dialog.tsx';
import { Icon, Tool } from './icon.tsx';
import { actionsOf, discard, reactWithAny, resend, toggleReaction, type MessageAction, type Target } from './message-actions.tsx';
import { selection, windowOf } from './message-window.ts';
import { moveFocus } from './move-focus.ts';
import { link } from './router.ts';
import { StyledText } from './styled-text.tsx';

const namesInTooltip = 10;
const reactionIcons = new Map([['👍', 'thumb'], ['❤️', 'heart'], ['✅', 'check']]);
const quickReactions = ['👍', '❤️', '✅', '😂', '😮', '🙏'];
const onlyEmoji = /^(?:\p{Extended_Pictographic}(?:\p{Emoji_Modifier}|\uFE0F|\u200D)*){1,3}$/u;

/** Everything that a message displays, as plain data. `latest`: it is the user's latest message, which shows its delivery state. */
function describe(target: Target, latest: boolean) {
  const { s, talk, m } = target, quoted = m.reply && !m.gone ? originalOf(s, talk, m) : undefined, selected = selection.value?.key === m.key ? selection.value : undefined;
  const file: SharedFile | undefined = m.file && { ...m.file, near: m.file.url && near(m.file.url, s), nearThumbnail: m.file.thumbnail && near(m.file.thumbnail.url, s) };
  const waits = !m.call && (isPending(s, m) || (m.state === 'sending' && (!s.stream.online || !!s.stream.stalled)));
  return {
    key: m.key, text: m.text, unstyled: m.unstyled, time: m.time, file,
    notice: noticeOf(target),
    call: m.call && !m.gone && { video: m.call.media.includes('video'), missed: isMissed(m) },
    mentions: m.mentions ? mentionPattern(ownIdentity(s, talk.jid, m), m.mentioned) : undefined,
    quote: quoted && { key: quoted.key, author: authorName(s, talk, quoted), text: summary(quoted) },
    reply: !!m.reply && !m.gone,
    forwardedFrom: m.gone ? undefined : m.forwarded?.name,
    edited: !!m.edited && !m.gone,
    pinned: isPinned(s, talk, m),
    request: m.request && !m.gone ? s.acknowledgements.get(talk.jid, m.request) : undefined,
    found: m.key === talk.found,
    reactions: reactionsOf(s, talk, m),
    actions: selected ? actionsOf(target) : [],
    reacting: !!selected?.reacting,
    sending: m.state === 'sending',
    problem: m.state === 'failed' ? m.problem ?? '' : undefined,
    delivery: latest && !m.call && !m.update ? m.state : undefined,
    pending: (latest && waits && !m.update?.retracts ? pendingText(s, talk.jid) : undefined) ?? pendingUpdateText(s, m),
    readAt: m.when,
  };
}

interface Props { target: Target, view: ReturnType<typeof describe> }

/** The text that replaces a message's content. */
function noticeOf({ s, talk, m }: Target): string | undefined {
  if (m.moderation) return m.moderation.reason ? tr`A moderator removed this message. Reason: ${m.moderation.reason}` : tr`A moderator removed this message.`;
  if (m.gone) return m.mine ? tr`You deleted this message.` : tr`${authorName(s, talk, m)} deleted this message.`;
  return m.notice && !m.call ? m.text : undefined;
}

function Quote({ target: { s, talk }, view: { quote } }: Props) {
  if (!quote) return <blockquote>{quote === null ? tr`Reply to a message that is no longer available` : tr`Reply to an earlier message`}</blockquote>;

  return (
    <blockquote>
      <cite>{quote.author}</cite>
      <a class="clip" href={link(talk.jid)} data-do="show" data-id={quote.key} onClick={action(() => windowOf(s, talk).jump(quote.key))}>{quote.text || tr`Deleted message`}</a>
    </blockquote>
  );
}

function content({ target, view: { notice, call, file, text, unstyled, mentions, sending } }: Props) {
  if (notice) return <p class="mute">{notice}</p>;
  if (call) return <p class={call.missed ? 'call-entry missed' : 'call-entry'}><Icon name={call.video ? 'camera' : 'phone'} />{text}</p>;
  const loaded = (facts: Partial<SharedFile>) => { Object.assign(target.m.file ?? {}, facts); target.s.changed(); };
  return <>
    {file && <Attachment file={file} sending={sending} onStop={() => discard(target)} onLoaded={loaded} />}
    <StyledText text={text} unstyled={unstyled} mentions={mentions} />
  </>;
}

function emojiView(emoji: string) {
  const icon = reactionIcons.get(emoji);
  return icon ? <Icon name={icon} /> : emoji;
}

function ActionBar({ target, actions, reacting }: { target: Target, actions: MessageAction[], reacting: boolean }) {
  const bar = useRef<HTMLSpanElement>(null);
  useLayoutEffect(() => { if (reacting) bar.current?.querySelector('button')?.focus({ preventScroll: true }); }, [reacting]);
  return (
    <span ref={bar} class="acts" role="group" aria-label={reacting ? tr`React` : tr`Message actions`} aria-live="off" onKeyDown={moveFocus}>
      {reacting ? <>
        {quickReactions.map((emoji) => (
          <button type="button" class="tool" data-do="mark" data-with={emoji} aria-label={emoji} onClick={action(() => toggleReaction(target, emoji))}>{emojiView(emoji)}</button>
        ))}
        <Tool icon="plus" label={tr`More emoji`} data-do="react-any" onClick={action(() => reactWithAny(target))} />
      </> : actions.map(({ name, label, icon, run }) => <Tool key={name} icon={icon} label={label} data-do={name} onClick={action(() => run(target))} />)}
    </span>
  );
}

function Reactions({ target, reactions }: { target: Target, reactions: Reaction[] }) {
  return (
    <div class="marks">
      {reactions.map(({ emoji, names, own }) => {
        const more = names.length - namesInTooltip, title = [...names.slice(0, namesInTooltip), ...more > 0 ? [tr`${more} more`] : []].join(', ');
        return (
          <button type="button" key={emoji} data-do="mark" data-with={emoji} aria-pressed={own} aria-label={`${emoji} ${names.length}`} title={title}
            onClick={action(() => toggleReaction(target, emoji))}>
            {emojiView(emoji)}{names.length > 1 && <span>{names.length}</span>}
          </button>
        );
      })}
    </div>
  );
}

function deliveryState({ target, view: { call, problem, delivery, pending, readAt } }: Props) {
  if (problem !== undefined) {
    return call ? <p class="far">{tr`The call could not be placed`}</p> : (
      <p class="far">
        <span class="state bad"><Icon name="bad" /><b>{tr`Not sent: ${problem}`}</b></span>{' '}
        <span class="nowrap">
          <button type="button" class="link" data-do="retry" onClick={action(() => resend(target))}>{tr`Try again`}</button>
          <button type="button" class="link" data-do="drop" onClick={action(() => discard(target))}>{tr`Remove`}</button>
        </span>
      </p>
    );
  }
  if (pending) return <p class="far queued"><Icon name="away" />{pending}</p>;
  if (delivery === 'read') return <p class="far">{tr`Read ${clock(readAt ?? 0)}`}</p>;
  return delivery === 'delivered' && <p class="far">{tr`Delivered`}</p>;
}

function Body({ target, view }: Props) {
  const { key, time, edited, pinned, actions, reactions } = view, media = mediaType(view.file);
  const shortcut = (e: KeyboardEvent) => {
    const offer = e.target === e.currentTarget && !e.ctrlKey && !e.metaKey && !e.altKey && actionsOf(target).find((a) => a.key === e.key.toLowerCase());
    if (offer) action(() => offer.run(target))(e);
  };
  return (
    <li class={`msg${view.found ? ' found-here' : ''}${view.request?.state === 'pending' ? ' awaited' : ''}`} data-key={key} tabIndex={-1} onKeyDown={shortcut}>
      <div class={media === 'image' || media === 'video' ? 'say shot' : onlyEmoji.test(view.text ?? '') ? 'say large' : 'say'}>
        {view.reply && <Quote target={target} view={view} />}
        {view.forwardedFrom !== undefined && <p class="forwarded"><Icon name="forward" />{tr`Forwarded from ${view.forwardedFrom}`}</p>}
        {content({ target, view })}
        {actions.length > 0 && <ActionBar target={target} actions={actions} reacting={view.reacting} />}
      </div>
      <time dateTime={iso(time)} title={exactly(time)} class={edited || pinned ? 'annotated' : undefined}>
        {clock(time)}{edited && <> {tr`edited`}</>}{pinned && <span class="pinned"> <Icon name="pin" />{tr`Pinned`}</span>}
      </time>
      {reactions.length > 0 && <Reactions target={target} reactions={reactions} />}
      {view.request && <RequestState s={target.s} request={view.request} />}
      {deliveryState({ target, view })}
    </li>
  );
}

/** Describes the message again, so that the error is thrown inside the message's own boundary. */
const Undescribed = ({ target, latest }: { target: Target, latest: boolean }) => <Body target={target} view={describe(target, latest)} />;

/**
 * Returns a function that renders a message. The store changes messages in place, so the description decides: while it
 * stays the same, so does the node, and Preact calls none of its components.
 */
export function useMessageItems(): (target: Target, latest: boolean) => VNode {
  const cache = useMemo(() => new WeakMap<Message, { signature: string, node: VNode }>(), []);

  return (target, latest) => {
    const { m } = target, confined = (subject: unknown, body: VNode) => <Boundary key={m.key} as="li" subject={subject}>{body}</Boundary>;
    try {
      const view = describe(target, latest), signature = JSON.stringify([view, view.mentions?.source]), known = cache.get(m);
      if (known?.signature === signature) return known.node;

      const node = confined(signature, <Body target={target} view={view} />);
      cache.set(m, { signature, node });
      return node;
    } catch {
      return confined(m.el, <Undescribed target={target} latest={latest} />);
    }
  };
}
