// The owner of the open conversation, which the URL's fragment names. Only the user's own action changes it.

import { effect } from '@preact/signals';
import { linkPrefix } from '../message-references.ts';
import { isXMPPLink } from '../xmpp-uri.ts';
import { currentSession, useSession } from './session.ts';
import type { Conversation } from '../model.d.ts';

export interface Route {
  talk: Conversation | null;
  /** The caller goes on to scroll to a message. */
  jumping: boolean;
  /** A room that the URL names and the user has not joined. */
  unjoined?: string;
}

const listeners: ((route: Route) => void)[] = [];
let openLink: ((fragment: string) => void) | undefined;
let userActions = 0;
let postponed = false; // until the bookmarks are loaded

export const link = (jid: string): string => `#${encodeURIComponent(jid)}`;

/** Calls a listener each time a conversation, or none, is opened. Returns a function that removes it. */
export function onRoute(listener: (route: Route) => void): () => void {
  listeners.push(listener);
  return () => { listeners.splice(listeners.indexOf(listener), 1); };
}

function fragment(): string {
  try { return decodeURIComponent(location.hash.slice(1)); } catch { return ''; }
}

/** Sets the function that opens links to messages, and xmpp: links. */
export function onMessageLink(open: (fragment: string) => void): void { openLink = open; }

/** The open conversation stays until the linked message is found. */
function followMessageLink(open: Conversation | null) {
  const target = isXMPPLink(fragment()) ? fragment() : location.hash;
  history.replaceState(null, '', open ? link(open.jid) : location.pathname + location.search);
  openLink?.(target);
}

/** Opens the conversation that the URL names. */
export function route(jumping = false): void {
  const s = currentSession.peek();
  let jid = fragment(), unjoined: string | undefined;
  if (!s || jid === 'write' || jid === 'talk') return; // targets of the skip link
  if (location.hash.startsWith(linkPrefix) || isXMPPLink(jid)) {
    postponed = !s.ready;
    if (s.ready) followMessageLink(s.open);
    return;
  }

  if (s.open) Object.assign(s.open, { fresh: undefined, found: undefined });
  postponed = false;
  const undecided = !s.ready && jid.includes('@') && !jid.endsWith(`@${s.domain}`) && !s.talks.all.has(jid); // it may be a peer cluster's room
  if (undecided || (s.rooms.has(jid) && !s.rooms.at(jid))) {
    if (s.ready) unjoined = jid; else postponed = true;
    jid = '';
  }
  const valid = /^[^@\s]+@[^@\s]+$/.test(jid) || s.talks.all.has(jid);
  const talk: Conversation | null = valid ? s.talks.get(jid, !!s.rooms.at(jid)) : null;
  s.open = talk;
  if (talk) {
    talk.since ??= 0;
    s.preferences.opened(talk.jid);
    s.rooms.opened(talk.jid);
  }
  for (const listener of [...listeners]) listener({ talk, jumping, unjoined });
  s.changed();
}

/** Opens a conversation in direct response to the user. After an await, use deferOpen. */
export function openConversation(jid: string, { jumping = false } = {}): void {
  userActions++;
  if (location.hash !== link(jid)) history.pushState(null, '', link(jid));
  route(jumping);
}

/** Shows the open conversation under its new JID, or none, without a history entry. */
export function replaceConversation(jid?: string): void {
  history.replaceState(null, '', jid ? link(jid) : location.pathname + location.search);
  route();
}

/**
 * Call this when the user starts a slow action, such as a join. The returned function opens a conversation and returns
 * true, unless the user has since opened one, written in one, or started another such action.
 */
export function deferOpen({ jumping = false } = {}): (jid: string) => boolean {
  const s = currentSession.peek(), actions = ++userActions, { hash } = location;
  return (jid) => {
    const wanted = s === currentSession.peek() && actions === userActions && hash === location.hash;
    if (wanted) openConversation(jid, { jumping });
    return wanted;
  };
}

export function startRouter(): void {
  const countWithin = (selector: string) => ({ target }: Event) => { if (target instanceof Element && target.closest(selector)) userActions++; };
  window.addEventListener('hashchange', () => { userActions++; route(); });
  document.addEventListener('click', countWithin('a[href^="#"]'), true); // a link to the open conversation changes no URL
  document.addEventListener('input', countWithin('#write'), true);
  effect(() => { if (currentSession.value && useSession().ready && postponed) queueMicrotask(route); });
}
