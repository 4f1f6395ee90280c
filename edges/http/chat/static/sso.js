// Single sign-on. After a SAML login the browser holds an HttpOnly cookie, for which the node returns a bearer token.

async function post(path) {
  const response = await fetch(`/sso/chat/${path}`, { method: 'POST' });
  if (!response.ok) throw new Error(`HTTP ${response.status}`);
  return response.json();
}

/** Returns {jid, token, session} of this browser's session; undefined if it has none. */
export const ssoSession = () => post('session').then((s) => (s.token ? s : undefined));

/** Ends the session, and goes on to the identity provider's logout if it has one. */
export async function ssoLogOut() {
  const { url } = await post('logout');
  if (url) location.assign(url);
}
