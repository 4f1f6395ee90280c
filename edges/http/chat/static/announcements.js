// Announcements: messages from the server itself (XEP-0133). They are not archived, so the browser stores them until they are dismissed.

import { $, briefly, exactly, fill, h, icon, iso, put } from './dom.js';
import { read, stamp } from './message.js';
import { tr } from './texts.js';
import { linked } from './styled-text.js';

const maxStored = 20;

export class Announcements {
  constructor(session) {
    this.session = session;
    this.all = session.store.get('announcements') ?? []; // {id, subject, text, time}, newest first
  }

  /** Handles a message from one of the cluster's IM domains; false for any other. */
  take(el) {
    if (!document.documentElement.dataset.domains.split(' ').includes(el.getAttribute('from'))) return false;
    const { type, subject, text } = read(el);
    if (type === 'error' || !(text || subject)) return false;
    const id = el.getAttribute('id')?.startsWith('announcement-') ? el.getAttribute('id') : crypto.randomUUID();
    const seen = this.session.store.get('announcements-seen') ?? [];
    if (this.all.some((a) => a.id === id) || seen.includes(id)) return true; // a failover can repeat a stored one
    const announcement = { id, subject, text, time: stamp(el) ?? Date.now() };
    this.#store([announcement, ...this.all].slice(0, maxStored));
    this.session.on.announced(announcement);
    return true;
  }

  dismiss(id) {
    const { store } = this.session;
    store.set('announcements-seen', [id, ...store.get('announcements-seen') ?? []].slice(0, maxStored));
    this.#store(this.all.filter((a) => a.id !== id));
  }

  #store(all) {
    this.all = all;
    this.session.store.set('announcements', all.length ? all : undefined);
    this.session.changed();
  }
}

export function showAnnouncements({ announcements: { all } }) {
  put($('.announcements'), { hidden: !all.length });
  fill($('.announcements'), all.map((a) => h('div', { 'data-key': a.id, role: 'alert' }, icon('bell'),
    h('div', null, h('b', null, a.subject ? tr`Announcement: ${a.subject}` : tr`Announcement`), ' ', h('time', { datetime: iso(a.time), title: exactly(a.time) }, briefly(a.time)),
      a.text && h('p', null, linked(a.text))),
    h('button.button.small', { 'data-do': 'dismiss', 'data-id': a.id }, tr`Dismiss`))));
}
