// Messages: read from stanzas, written as stanzas. Nothing here knows where they are shown.

import { callName, readCall } from './call-log.js';
import { isFile, kindOf } from './files.js';
import { readMentions } from './mentions.js';
import { noticeFor } from './notices.js';
import { child, children, ns, textOf, xml } from './xml.js';

export const bare = (jid) => (jid ?? '').split('/')[0];
export const resource = (jid) => (jid ?? '').split('/').slice(1).join('/');
export const local = (jid) => unescape(bare(jid).split('@')[0]);
const unescape = (text) => text.replace(/\\(20|22|26|27|2f|3a|3c|3e|40|5c)/g, (_, hex) => String.fromCharCode(parseInt(hex, 16))); // XEP-0106

/** What a message stanza says about itself and about others. */
export function read(el) {
  const m = { id: el.getAttribute('id') ?? '', origin: child(el, 'origin-id', ns.sid)?.getAttribute('id'), from: el.getAttribute('from'), to: el.getAttribute('to'), type: el.getAttribute('type') ?? 'normal' };
  for (const c of el.children) {
    const id = c.getAttribute('id');
    switch (`${c.namespaceURI} ${c.localName}`) {
      case `${ns.client} body`: m.text ??= c.textContent; break;
      case `${ns.client} subject`: m.subject = c.textContent; break;
      case `${ns.states} ${c.localName}`: m.chatState = c.localName; break;
      case `${ns.receipts} request`: m.wantsReceipt = true; break;
      case `${ns.receipts} received`: m.received = id; break;
      case `${ns.markers} markable`: m.markable = true; break;
      case `${ns.markers} displayed`: m.displayed = id; break;
      case `${ns.reply} reply`: m.reply = { id, to: c.getAttribute('to') }; break;
      case `${ns.original} original`: m.forwarded = { from: c.getAttribute('from') ?? undefined, name: c.getAttribute('name') ?? '', stamp: c.getAttribute('stamp') ?? '' }; break;
      case `${ns.correct} replace`: m.replaces = id; break;
      case `${ns.retract} retract`: m.retracts = id; m.moderated = !!child(c, 'moderated') && m.type === 'groupchat' && !resource(m.from); m.moderation = m.moderated ? moderation(c) : undefined; break;
      case `${ns.retract} retracted`: m.gone = m.tombstone = true; m.moderation = m.type === 'groupchat' ? moderation(c) : undefined; break;
      case `${ns.reactions} reactions`: m.reacts = { id, with: [...new Set(children(c, 'reaction').map((r) => r.textContent).filter((r) => r.length < 32))] }; break;
      case `${ns.oob} x`: m.file = { ...m.file, url: textOf(c, 'url') }; break;
      case `${ns.sfs} file-sharing`: m.file = { ...describe(child(c, 'file', ns.file)), ...m.file }; break;
      case 'urn:xmpp:styling:0 unstyled': m.unstyled = true; break;
      case `${ns.occupant} occupant-id`: m.occupant = id; break;
      case `${ns.acknowledge} request`: m.request = id ?? undefined; break;
      case 'urn:muster:bot:0 bot': m.bot = true; break;
      case `${ns.invite} x`: m.invites = true; break;
    }
  }
  if (!m.gone) Object.assign(m, noticeFor(el));
  const call = !m.gone && !m.text && readCall(el); // a body is never hidden
  if (call) Object.assign(m, { call }, call.action === 'propose' && { notice: 'call', text: callName(call) });
  if (m.gone) Object.assign(m, { text: '', file: undefined });
  const quote = children(el, 'fallback', ns.fallback).find((f) => f.getAttribute('for') === (m.forwarded ? ns.original : ns.reply));
  if (quote && m.text !== undefined && !m.notice) m.text = without(m.text, child(quote, 'body'));
  if (m.type === 'groupchat') m.mentioned = readMentions(el);
  if (m.file && !safe(m.file.url)) m.file = undefined;
  if (!m.file && isFile(m.text?.trim())) m.file = { url: m.text.trim() };
  if (m.file) m.file.kind ||= kindOf(m.file.url);
  if (m.file && m.text?.trim() === m.file.url) m.text = '';
  if (m.file && m.text?.endsWith(`\n${m.file.url}`)) m.text = m.text.slice(0, -m.file.url.length - 1);
  return m;
}

const moderation = (el) => (child(el, 'moderated') ? { by: child(el, 'moderated').getAttribute('by') ?? '', reason: textOf(el, 'reason') } : undefined);

/** A message's ID in the archive of a user or room (XEP-0359). */
export const archiveID = (el, owner) => children(el, 'stanza-id', ns.sid).find((c) => c.getAttribute('by') === owner)?.getAttribute('id');

/** The invitation that a message to the user carries, through a room (XEP-0045) or directly (XEP-0249). */
export function invitationIn(el, me) {
  const from = bare(el.getAttribute('from') ?? me), sid = archiveID(el, me);
  if (from === me || ['error', 'groupchat'].includes(el.getAttribute('type'))) return undefined;
  const x = child(el, 'x', ns.mucUser), invite = child(x, 'invite'), direct = child(el, 'x', ns.invite);
  if (invite) return { sid, room: from, by: bare(invite.getAttribute('from')), reason: textOf(invite, 'reason'), password: textOf(x, 'password') || undefined };
  if (!direct) return undefined;
  return { sid, room: direct.getAttribute('jid'), by: from, reason: direct.getAttribute('reason'), password: direct.getAttribute('password') ?? undefined };
}

const safe = (url) => /^https?:\/\//i.test(url ?? '') && URL.canParse(url);

const describe = (file) => file && { name: textOf(file, 'name'), kind: textOf(file, 'media-type'), size: Number(textOf(file, 'size')) || undefined, width: Number(textOf(file, 'width')) || undefined, height: Number(textOf(file, 'height')) || undefined, ...thumbnailIn(file) };

const thumbnails = 'urn:xmpp:thumbs:1'; // XEP-0264

function thumbnailIn(file) {
  const url = child(file, 'thumbnail', thumbnails)?.getAttribute('uri');
  return safe(url) && { thumbnail: { url } };
}

const thumbnailElement = ({ url, kind, width, height }) => xml`<thumbnail xmlns='${thumbnails}' uri='${url}'${kind && xml` media-type='${kind}' width='${width}' height='${height}'`}/>`;

/** Takes out what repeats the quoted message for clients that do not know replies. Positions count characters, not units. */
function without(text, part) {
  if (!part?.hasAttribute('start')) return part ? '' : text;
  const all = [...text];
  return [...all.slice(0, Number(part.getAttribute('start'))), ...all.slice(Number(part.getAttribute('end')))].join('');
}

/** When a message was sent, if it says so. */
export const stamp = (el) => {
  const at = Date.parse(child(el, 'delay', ns.delay)?.getAttribute('stamp') ?? '');
  return Number.isNaN(at) ? undefined : at;
};

/** A message to a person or a room. what: text, reply {id, to, text}, replaces, retracts, reacts {id, with}, file, forwarded {from, name, stamp} with its heading, extra (XML, or a function of the text's offset). */
export function write(id, to, room, what) {
  const { reply, file, forwarded } = what;
  const quoted = what.heading ?? reply?.text;
  let { text } = what;
  let quote = '';
  if (quoted && text !== undefined) {
    quote = `${quoted.split('\n').map((line) => `> ${line}`).join('\n')}\n`;
    text = quote + text;
  }
  if (file) text = file.url;
  return xml`<message type='${room ? 'groupchat' : 'chat'}' to='${to}' id='${id}'>${[
    text !== undefined && xml`<body>${text}</body>`,
    xml`<origin-id xmlns='${ns.sid}' id='${id}'/>`,
    text !== undefined && !room && xml`<request xmlns='${ns.receipts}'/>`,
    text !== undefined && xml`<markable xmlns='${ns.markers}'/><active xmlns='${ns.states}'/>`,
    !room && resource(to) && xml`<x xmlns='${ns.mucUser}'/>`,
    reply && xml`<reply xmlns='${ns.reply}'${reply.to && xml` to='${reply.to}'`} id='${reply.id}'/>`,
    forwarded && xml`<original xmlns='${ns.original}'${forwarded.from && xml` from='${forwarded.from}'`} name='${forwarded.name}' stamp='${forwarded.stamp}'/>`,
    quote && xml`<fallback xmlns='${ns.fallback}' for='${forwarded ? ns.original : ns.reply}'><body start='0' end='${[...quote].length}'/></fallback>`,
    typeof what.extra === 'function' ? what.extra([...quote].length) : what.extra,
    what.replaces && xml`<replace xmlns='${ns.correct}' id='${what.replaces}'/>`,
    what.retracts && xml`<retract xmlns='${ns.retract}' id='${what.retracts}'/><fallback xmlns='${ns.fallback}' for='${ns.retract}'/><body>The sender retracted a message, but your client does not support retractions.</body><store xmlns='${ns.hints}'/>`,
    what.reacts && xml`<reactions xmlns='${ns.reactions}' id='${what.reacts.id}'>${what.reacts.with.map((r) => xml`<reaction>${r}</reaction>`)}</reactions><store xmlns='${ns.hints}'/>`,
    file && xml`<x xmlns='${ns.oob}'><url>${file.url}</url></x><file-sharing xmlns='${ns.sfs}' disposition='inline'><file xmlns='${ns.file}'><name>${file.name}</name>${file.kind && xml`<media-type>${file.kind}</media-type>`}${file.size !== undefined && xml`<size>${file.size}</size>`}${
      file.width && xml`<width>${file.width}</width><height>${file.height}</height>`}${file.thumbnail && thumbnailElement(file.thumbnail)}</file><sources><url-data xmlns='http://jabber.org/protocol/url-data' target='${file.url}'/></sources></file-sharing>`,
  ]}</message>`;
}
