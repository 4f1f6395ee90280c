// Files that people send (XEP-0363): the server gives an address for each, the browser puts it there, and the message has the address.

import { child, ns, xml } from './xml.js';
import { drawThumbnail, thumbnailName } from './thumbnail.ts';
import { tr } from './texts.js';

const root = '/files/';
const page = document.documentElement.dataset;
const house = new Set([location.hostname, ...page.domains.split(' '), ...page.nodes.split(' ').map((n) => n.replace(/:\d+$/, '')), ...(page.files ?? '').split(' ')]);
const retryTime = 2000;

/**
 * The address of a file on a node that is there, undefined if it lies elsewhere: every node has every file. Pictures are shown from
 * here alone, since a stranger's server would learn who looked, and when.
 */
export function near(url, session) {
  try {
    const at = new URL(url);
    if (!house.has(at.hostname) || !at.pathname.startsWith(root)) return undefined;
    return `${new URL(session.stream.last ?? location.href).origin.replace(/^wss/, 'https')}${at.pathname}${at.search}`;
  } catch { return undefined; }
}

/** The way to a conversation or a room of this chat that a link leads to, undefined if it leads elsewhere. */
export function chatLink(url) {
  try {
    const at = new URL(url);
    return house.has(at.hostname) && at.pathname === '/chat/' && at.hash.length > 1 ? at.hash : undefined;
  } catch { return undefined; }
}

/** Whether a text is the address of a file here and nothing else, as some clients send it. */
export function isFile(text) {
  try {
    const at = new URL(text);
    return !/\s/.test(text) && at.protocol === 'https:' && house.has(at.hostname) && at.pathname.startsWith(root);
  } catch { return false; }
}

/** Pictures that browsers show. */
export const visible = /^image\/(png|jpe?g|gif|webp|avif|bmp)$/;

const endings = {
  image: 'png jpg jpeg gif webp avif', audio: 'mp3 ogg oga opus m4a wav aac flac', video: 'mp4 webm mov m4v ogv',
};
/** What a file is by its name, for those whose sender does not say it. */
export function kindOf(url) {
  const ending = /\.(\w+)$/.exec(new URL(url).pathname)?.[1].toLowerCase();
  const kind = ending && Object.keys(endings).find((k) => endings[k].split(' ').includes(ending));
  return kind ? `${kind}/${ending}` : ending === 'pdf' ? 'application/pdf' : undefined;
}

export class Uploads {
  constructor(session) {
    this.session = session;
    this.all = new Set(); // messages whose files are on their way
    this.refused = new Set(); // messages whose files were refused; a file cannot be stored across a reload
    this.last = Promise.resolve(); // they go one by one, in order
  }

  /** Sends a file, and then what is said about it: {text, reply}. Both stand in the conversation at once. reply is the file's own. */
  add(talk, file, about, forwarded, reply) {
    const m = { id: crypto.randomUUID(), from: this.session.me, mine: true, time: Date.now(), state: 'sending', talk, blob: file, about, forwarded, reply, text: about?.text, file: { name: file.name, kind: file.type || 'application/octet-stream', size: file.size, sent: 0 } };
    if (visible.test(file.type)) m.file.preview = URL.createObjectURL(file);
    m.measured = this.#measure(m);
    this.session.talks.unfinished.hold({ id: m.id, to: talk.jid, room: talk.room, file: file.name, text: forwarded ? undefined : about?.text });
    this.session.talks.show(talk, m);
    this.send(m);
  }

  async #measure(m) {
    const picture = m.file.preview && await createImageBitmap(m.blob).catch(() => null);
    if (!picture) return;
    Object.assign(m.file, { width: picture.width, height: picture.height });
    m.thumbnail = await drawThumbnail(m.blob, picture).catch(() => undefined);
    picture.close();
    this.session.changed();
  }

  send(m) {
    Object.assign(m, { state: 'sending', problem: undefined });
    this.refused.delete(m);
    this.all.add(m);
    this.last = this.last.then(() => this.#run(m));
  }

  async #run(m) {
    await m.measured;
    while (this.all.has(m)) {
      try {
        const url = await this.#transfer(m), thumbnail = await this.#transferThumbnail(m, url);
        if (!this.all.delete(m)) break; // it was stopped
        const { sent, preview, ...file } = m.file;
        this.#forget(m);
        this.session.talks.say(m.talk, { file: { ...file, url, thumbnail }, forwarded: m.forwarded, reply: m.reply });
        if (m.about) this.session.talks.say(m.talk, m.about);
      } catch (error) {
        if (error.passing || ['offline', 'timeout'].includes(error.condition)) { await new Promise((r) => { setTimeout(r, retryTime); }); continue; }
        if (this.all.delete(m)) this.refused.add(Object.assign(m, { state: 'failed', problem: error.message }));
      }
    }
    this.session.changed();
  }

  /** Uploads a picture's thumbnail. If that fails, as at the quota, the picture is sent without one. */
  async #transferThumbnail(m, pictureURL) {
    const name = m.thumbnail && this.all.has(m) && thumbnailName(pictureURL, m.thumbnail.blob.type);
    if (!name) return undefined;

    const { blob, width, height } = m.thumbnail;
    const url = await this.#transfer({ blob, file: { name, kind: blob.type, size: blob.size } }).catch(() => undefined);
    return url && { url, kind: blob.type, width, height };
  }

  /** Puts a file where the server wants it, and returns where it is found. One that broke off goes on where it stopped. */
  async #transfer(m) {
    if (m.slot) {
      const there = near(m.slot.put, this.session); // another node, if that which had the beginning is dead
      const at = await fetch(there, { method: 'HEAD', cache: 'no-store' }).catch(() => null);
      if (!at) throw Object.assign(new Error(tr`the connection was lost`), { passing: true });
      const from = Number(at.headers.get('Upload-Offset'));
      if (at.headers.get('Upload-Complete') !== '?1' && from) await this.#put(m, there, [], from);
      if (at.headers.get('Upload-Complete') === '?1' || from) return m.slot.get;
      m.slot = undefined; // the server that had a part of it is gone
    }
    const { name, kind, size: bytes } = m.file;
    const answer = await this.session.stream.get(xml`<request xmlns='${ns.upload}' filename='${name}' size='${bytes}' content-type='${kind}'/>`, this.session.services.upload.jid);
    const slot = child(answer, 'slot');
    const put = child(slot, 'put');
    const address = near(put.getAttribute('url'), this.session);
    if (address) m.slot = { put: put.getAttribute('url'), get: child(slot, 'get').getAttribute('url') };
    await this.#put(m, address ?? put.getAttribute('url'), [...put.children].map((h) => [h.getAttribute('name'), h.textContent]));
    return child(slot, 'get').getAttribute('url');
  }

  #put(m, url, headers, from = 0) {
    return new Promise((resolve, reject) => {
      const request = m.request = new XMLHttpRequest();
      m.file.sent = from;
      request.open(from ? 'PATCH' : 'PUT', url);
      if (from) request.setRequestHeader('Upload-Offset', String(from));
      request.setRequestHeader('Content-Type', m.file.kind);
      for (const [name, value] of headers) if (/^(authorization|cookie|expires)$/i.test(name)) request.setRequestHeader(name, value.replace(/[\r\n]/g, ''));
      request.upload.onprogress = ({ loaded }) => { m.file.sent = from + loaded; this.session.changed(); };
      request.onload = () => {
        if (request.status < 300) resolve();
        else reject(Object.assign(new Error(request.responseText.trim().slice(0, 200) || tr`the server rejected the file`), { passing: [409, 503].includes(request.status) }));
      };
      request.onerror = request.onabort = () => reject(Object.assign(new Error(tr`the connection was lost`), { passing: true }));
      request.send(from ? m.blob.slice(from) : m.blob);
    });
  }

  /** Stops sending a file, or forgets one that was not sent. */
  stop(m) {
    this.all.delete(m);
    this.refused.delete(m);
    m.request?.abort();
    this.#forget(m);
  }

  #forget(m) {
    if (m.file.preview) URL.revokeObjectURL(m.file.preview);
    this.session.talks.unfinished.release(m.id);
    this.session.talks.drop(m.talk, m);
  }
}
