// Announcements: messages from the server itself (XEP-0133). They are not archived, so the browser stores them until they are dismissed.

import { read, stamp } from './message.js';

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
