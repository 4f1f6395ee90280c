// Announcements: messages from the server itself (XEP-0133). They are not archived, so the browser stores them until they are dismissed.

import { read, stamp } from './message.js';
import { child, ns } from './xml.js';

const maxStored = 20;

export class Announcements {
  constructor(session) {
    this.session = session;
    this.all = session.store.get('announcements') ?? []; // {id, subject, text, time, reminds}, newest first
  }

  /** Handles a message from one of the cluster's IM domains; false for any other. */
  take(el) {
    if (!document.documentElement.dataset.domains.split(' ').includes(el.getAttribute('from'))) return false;
    const { type, subject, text } = read(el);
    if (type === 'error' || !(text || subject)) return false;
    const id = el.getAttribute('id')?.startsWith('announcement-') ? el.getAttribute('id') : crypto.randomUUID();
    const reminder = child(el, 'reminder', ns.acknowledge);
    const reminds = reminder ? { room: reminder.getAttribute('room'), message: reminder.getAttribute('message') } : undefined;
    const seen = this.session.store.get('announcements-seen') ?? [];
    if (this.all.some((a) => a.id === id) || seen.includes(id)) return true; // a failover can repeat a stored one
    const announcement = { id, subject, text, time: stamp(el) ?? Date.now(), reminds };
    const others = this.all.filter((a) => !reminds || a.reminds?.message !== reminds.message);
    this.#store([announcement, ...others].slice(0, maxStored));
    this.session.on.announced(announcement);
    return true;
  }

  /** Drops the reminders of a room's messages, except of those that still await the user's acknowledgement. */
  settleReminders(room, awaited) {
    const open = this.all.filter(({ reminds }) => reminds?.room !== room || awaited.includes(reminds.message));
    if (open.length < this.all.length) this.#store(open);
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
