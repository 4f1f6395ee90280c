// xmpp: links (RFC 5122, XEP-0147), which a browser hands to the page in its URL's fragment.

/** join: the JID is a room. body is text for the draft; a link never sends anything. */
export interface XMPPLink { jid: string, join: boolean, body: string }

const maxBody = 2000; // characters

export const isXMPPLink = (text: string): boolean => /^xmpp:/i.test(text);

/** Returns undefined if the link names no user or room. The account in xmpp://ACCOUNT/JID is ignored. */
export function readXMPPLink(text: string): XMPPLink | undefined {
  const [, path, query = ''] = /^xmpp:(?:\/\/[^/?#]*\/)?([^/?#]+)[^?#]*(?:\?([^#]*))?/i.exec(text) ?? [];
  const [verb, ...pairs] = query.split(';');
  try {
    const jid = decodeURIComponent(path ?? '').normalize('NFC').toLowerCase();
    const body = decodeURIComponent(pairs.find((pair) => pair.startsWith('body='))?.slice('body='.length) ?? '');
    const valid = /^[^@/\s"&':<>]+@[^@/\s"&'<>]+$/.test(jid) && body.length <= maxBody;
    return valid ? { jid, join: verb === 'join', body: verb === 'message' ? body : '' } : undefined;
  } catch {
    return undefined; // invalid percent-encoding
  }
}
