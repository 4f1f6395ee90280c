// Renders message text. The styling directives of XEP-0393 are hidden where they cannot mean anything else. A copied text has them.

import type { ComponentChildren } from 'preact';
import { chatLink } from '../files.js';
import { disguisedHost, isPlainlyStyled, parseLinks, parseStyling, type Block, type Span } from '../styling.js';
import { meetingHandlers } from './meeting-link.ts';

const tags: Record<string, 'strong' | 'em' | 's' | 'code'> = { '*': 'strong', _: 'em', '~': 's', '`': 'code' };
const maxListLevel = 3;

function renderSpans(spans: Span[], mentions?: RegExp): ComponentChildren {
  return spans.map((span, at) => {
    if (typeof span === 'string') return mentions ? span.split(mentions).map((part, n) => (n % 2 ? <span class="at you">{part}</span> : part)) : span;
    if ('directive' in span) {
      const Tag = tags[span.directive], hidden = isPlainlyStyled(span, spans[at + 1]);
      const sign = () => <span class={hidden ? 'sign directive' : 'sign'} aria-hidden={hidden || undefined}>{span.directive}</span>;
      return <Tag>{sign()}{renderSpans(span.spans, Tag === 'code' ? undefined : mentions)}{sign()}</Tag>;
    }
    const local = chatLink(span.href), host = disguisedHost(span.href);
    const target = local ? { href: local } : { href: span.href, target: '_blank', rel: 'noopener noreferrer', ...meetingHandlers(span.href) };
    return <a {...target} dir="ltr">{span.text}{host ? <b>{` [${host}]`}</b> : null}</a>;
  });
}

function renderBlocks(blocks: Block[], mentions?: RegExp): ComponentChildren {
  return blocks.map((block) => {
    if (block.type === 'code') return <pre>{block.caption ? <span class="sign">{`${block.caption}\n`}</span> : null}{block.text}</pre>;
    if (block.type === 'quote') return <blockquote>{renderBlocks(block.blocks, mentions)}</blockquote>;
    if (block.type === 'paragraph') return <p>{block.lines.map((line, n) => [n ? '\n' : null, renderSpans(line, mentions)])}</p>;
    // The markers are the sender's: automatic numbering would change them, and a bullet would replace a minus sign.
    const List = /\d/.test(block.items[0].marker) ? 'ol' : 'ul';
    return (
      <List>
        {block.items.map(({ indent, marker, spans }) => (
          <li data-level={Math.min(maxListLevel, Math.ceil(indent.length / 2))}><span class="list-marker">{`${marker} `}</span>{renderSpans(spans, mentions)}</li>
        ))}
      </List>
    );
  });
}

/** `mentions` captures the words that address the user. */
export function StyledText({ text = '', unstyled, mentions }: { text?: string, unstyled?: boolean, mentions?: RegExp }) {
  return <>{renderBlocks(unstyled ? [{ type: 'paragraph', lines: [parseLinks(text)] }] : parseStyling(text), mentions)}</>;
}

/** Text with links, but without styling. */
export function Linked({ text }: { text: string }) {
  return <>{renderSpans(parseLinks(text))}</>;
}
