// Single sign-on. After a SAML login the browser holds an HttpOnly cookie, for which the node returns a bearer token.

async function post(path) {
  const response = await fetch(`/sso/chat/${path}`, { method: 'POST' });
  if (!response.ok) throw new Error(`HTTP ${response.status}`);
  return response.json();
}

/** Returns {jid, token, session} of this browser's session; undefined if it has none. */
export const ssoSession = () => post('session').then((s) => (s.token ? s : undefined));

const linkKey = 'muster.link';

/** Keeps the URL's fragment in this tab, because the way through the identity provider drops it. */
export function keepLink() {
  try { sessionStorage.setItem(linkKey, location.hash); } catch { /* storage is blocked, so the chat opens without the link */ }
}

/** Puts the kept fragment back into the URL, once. */
export function restoreLink() {
  try {
    const kept = sessionStorage.getItem(linkKey);
    sessionStorage.removeItem(linkKey);
    if (kept && !location.hash) history.replaceState(null, '', kept);
  } catch { /* as above */ }
}

/** Ends the session, and goes on to the identity provider's logout if it has one. */
export async function ssoLogOut() {
  const { url } = await post('logout');
  if (url) location.assign(url);
}
