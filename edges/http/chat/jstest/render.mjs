// Renders components in jsdom.

import './browser.mjs';

import { readFileSync } from 'node:fs';
import { h, render } from 'preact';

import { Session } from '../static/session.js';
import { currentSession, storeChanged } from '../static/views/session.ts';

/** Replaces the document's body with that of page.html. */
export function loadPage() {
  document.body.innerHTML = readFileSync(new URL('../page.html', import.meta.url), 'utf8');
}

/** Logs in a session without a connection. Its stream records what is sent, and answers no request. */
export function offlineSession(jid = 'me@example.test') {
  const s = new Session(jid, { place: 0 }, [], { changed: storeChanged });
  const request = (stanza) => new Promise(() => { s.stream.sent.push(String(stanza)); });
  s.stream = { online: true, sent: [], id: () => crypto.randomUUID(), send: request, get: request, set: request };
  currentSession.value = s;
  return s;
}

/** Renders a component into a new element of the document, and returns that element. */
export function show(component, props) {
  const container = document.body.appendChild(document.createElement('div'));
  render(h(component, props), container);
  return container;
}

/** Waits until changes of the store and of signals are rendered. */
export const rendered = () => new Promise((resolve) => { setTimeout(() => setTimeout(resolve)); });
