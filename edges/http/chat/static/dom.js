// Elements from data. Data becomes text and attributes, never markup; what is there already is changed, not replaced,
// so that focus, selection and scrolling stay.

import { faceColor, initials } from './views/face.tsx';

export * from './format.ts';

const svg = 'http://www.w3.org/2000/svg';

/** Makes an element: h('button.tool', {title: 'Send'}, icon('send')). Properties that are undefined, null or false are left out. */
export function h(tag, props, ...children) {
  const [name, ...classes] = tag.split('.');
  const el = document.createElement(name);
  if (classes.length) el.className = classes.join(' ');
  for (const [key, value] of Object.entries(props ?? {})) {
    if (value === undefined || value === null || value === false) continue;
    if (key === 'class') el.className = [el.className, value].filter(Boolean).join(' ');
    else el.setAttribute(key, value === true ? '' : value);
  }
  for (const c of children.flat(3)) if (c !== undefined && c !== null && c !== false && c !== '') el.append(c); // too many for one call in a long message
  return el;
}

export function icon(name, classes = '') {
  const el = document.createElementNS(svg, 'svg');
  el.setAttribute('class', `i ${classes}`.trim());
  el.setAttribute('aria-hidden', 'true');
  const use = document.createElementNS(svg, 'use');
  use.setAttribute('href', `#i-${name}`);
  el.append(use);
  return el;
}

export const strokes = () => document.querySelector('#strokes').content.firstElementChild.cloneNode(true);

const made = new WeakMap(); // element → what it was made from

/** A child for fill() that is made only if what it shows has changed: from is all of that, make() returns the element. */
export const part = (key, from, make) => ({ key, from: JSON.stringify(from), make: () => { const el = make(); el.dataset.key = key; return el; } });

/** Makes an element's children what they shall be. Those with the same data-key stay the same elements. */
export function fill(parent, fresh) {
  fresh = [fresh].flat(3).filter((c) => c !== undefined && c !== null && c !== false && c !== '').map((c) => (typeof c === 'object' ? c : document.createTextNode(String(c))));
  if (!fresh.length && !parent.firstChild) return;
  const keys = new Set(fresh.map(keyOf).filter(Boolean));
  const old = new Map();
  for (const c of [...parent.childNodes]) {
    const key = keyOf(c);
    if (key && keys.has(key)) old.set(key, c);
    else if (key) c.remove();
  }
  let at = parent.firstChild;
  for (const node of fresh) {
    const key = keyOf(node);
    const match = key ? old.get(key) : at && !keyOf(at) && at.nodeName === node.nodeName ? at : undefined;
    if (!match) {
      const el = node.make?.() ?? node;
      parent.insertBefore(el, at);
      if (node.make) made.set(el, node.from);
      continue;
    }
    if (match === at) at = at.nextSibling; else parent.insertBefore(match, at);
    if (!node.make) sync(match, node);
    else if (made.get(match) !== node.from) { sync(match, node.make()); made.set(match, node.from); }
  }
  while (at) { const next = at.nextSibling; at.remove(); at = next; }
}

export const keyOf = (node) => (node.make ? node.key : node.getAttribute?.('data-key') ?? undefined);

function sync(old, fresh) {
  if (old.isEqualNode(fresh)) return;
  if (old.nodeType !== Node.ELEMENT_NODE) { old.data = fresh.data; return; }
  for (const { name } of [...old.attributes]) if (!fresh.hasAttribute(name)) old.removeAttribute(name);
  for (const { name, value } of fresh.attributes) if (old.getAttribute(name) !== value) old.setAttribute(name, value);
  fill(old, [...fresh.childNodes]);
}

export const $ = (selector, from = document) => from.querySelector(selector);

/** Sets properties of an element that differ: browsers lay out a page anew also for those that do not. */
export function put(el, props) { for (const [name, value] of Object.entries(props)) if (el[name] !== value) el[name] = value; }

/** Handles the arrow keys, Home and End in a row or grid of buttons. If it has a single tab stop, that follows the focus. */
export function moveFocus(e) {
  const all = [...e.target.parentElement.children].filter((el) => el.offsetParent), at = all.indexOf(e.target);
  const columns = all.filter((el) => el.offsetTop === all[0].offsetTop).length;
  const next = all[{ ArrowLeft: (at || all.length) - 1, ArrowRight: (at + 1) % all.length, ArrowUp: at - columns, ArrowDown: at + columns, Home: 0, End: all.length - 1 }[e.key]];
  if (!next || e.altKey) return;
  e.preventDefault();
  if (next.tabIndex < 0) for (const el of all) el.tabIndex = el === next ? 0 : -1;
  next.focus();
}

/**
 * The face of a person (round) or a room (square), with the shape of a presence at its edge.
 * @param {string} jid
 * @param {string} name
 * @param {{room?: boolean, state?: {icon: string, look: string}, classes?: string, picture?: string}} [options]
 */
export function face(jid, name, { room, state, classes = '', picture } = {}) {
  return h('span.face', { class: `${faceColor(jid)} ${room ? 'room' : ''} ${classes}`.trim(), 'aria-hidden': 'true' },
    picture ? h('img', { src: picture, alt: '' }) : initials(name), state && icon(state.icon, `mark ${state.look}`));
}
