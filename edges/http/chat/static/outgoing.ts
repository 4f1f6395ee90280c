// The content of a text message, for write() in message.js. New and edited messages are both built here, because a
// correction replaces the whole message in other clients and in the archive (XEP-0308).

import { mentionElements, roomMembers } from './mentions.js';
import { referenceID } from './message-facts.ts';
import type { Conversation, Session } from './model.d.ts';
import { permitted } from './owner.js';
import { summary } from './summary.ts';
import type { Message } from './timeline.js';
import { groupsNamespace } from './user-groups.ts';
import { child, children, ns, parse, serialize, textOf, xml } from './xml.js';

/** original is the message that is being edited. asks: for acknowledgement. confirmed: the mention of a large group. */
interface Context { repliesTo?: Message, original?: Message, asks?: boolean, confirmed?: boolean }

/** The elements that do not depend on the text. */
const keptElements = new Set(['thread', 'subject', 'spoiler', 'unstyled', 'file-sharing']);

/** The part of a stanza's body between two positions, which count code points. */
function bodyPart(el: Element | undefined, start: string | null, end: string | null): string {
  return [...textOf(el, 'body', ns.client)].slice(Number(start), Number(end)).join('');
}

/** The text that a reply quotes for clients without XEP-0461. */
function quoteIn({ el }: Message): string {
  const range = child(children(el, 'fallback', ns.fallback).find((f) => f.getAttribute('for') === ns.reply), 'body');
  return range ? bodyPart(el, range.getAttribute('start'), range.getAttribute('end')).replace(/^> ?/gm, '').trimEnd() : '';
}

function replyOf(s: Session, talk: Conversation, { repliesTo, original }: Context) {
  if (repliesTo) return { id: referenceID(talk, repliesTo), to: repliesTo.from ?? s.me, text: summary(repliesTo) };
  if (!original?.reply) return undefined;

  const quoted = talk.find(original.reply.id);
  return { ...original.reply, text: quoted ? summary(quoted) : quoteIn(original) };
}

/** The original's mentions that are still in the text and were not found again, such as those of users who have left. */
function keptMentions(el: Element | undefined, text: string, offset: number, found: unknown): Element[] {
  const taken = children(parse(String(xml`<x>${found}</x>`))).map((mention) => Number(mention.getAttribute('begin')));

  return [...children(el, 'reference'), ...children(el, 'mention')].flatMap((mention) => {
    if (!mention.hasAttribute('begin')) return mention;

    const name = bodyPart(el, mention.getAttribute('begin'), mention.getAttribute('end'));
    const at = text.indexOf(name), begin = offset + [...text.slice(0, at)].length;
    const continued = /^[\p{sc=Latin}\d]/u.test(text.slice(at + name.length));
    if (!name || at < 0 || continued || taken.includes(begin)) return [];

    const moved = mention.cloneNode(true);
    moved.setAttribute('begin', begin);
    moved.setAttribute('end', begin + [...name].length);
    return moved;
  });
}

export function outgoing(s: Session, talk: Conversation, text: string, context: Context) {
  const room = s.rooms.at(talk.jid), el = context.original?.el;
  const mentions = room && mentionElements(text, roomMembers(s, room), permitted(room, 'mentionAll'));

  function extra(offset: number) {
    const found = mentions?.(offset);
    const kept = children(el).filter(({ localName, namespaceURI }) => keptElements.has(localName) || namespaceURI === ns.oob);
    const flags = [context.asks && xml`<request xmlns='${ns.acknowledge}'/>`, context.confirmed && xml`<confirmed xmlns='${groupsNamespace}'/>`];
    return [found, flags, [...kept, ...keptMentions(el, text, offset, found)].map(serialize)];
  }

  return { text, extra, reply: replyOf(s, talk, context) };
}
