// The account's logins (XEP-0494).

import { child, children, ns, textOf, xml } from './xml.js';
import type { Session } from './model.d.ts';

const namespace = 'urn:xmpp:cam:0';

/** ids has several entries for disconnected logins that look alike, as a browser leaves one behind at each login. */
export interface Login { ids: string[], client: string, address: string, lastActive?: number, connected: boolean, current: boolean, hasPassword: boolean }

function read(el: Element): Login {
  const agent = child(el, 'user-agent'), details = child(el, 'details', ns.chat);
  return {
    ids: [el.getAttribute('id') ?? ''],
    client: [textOf(agent, 'software'), textOf(agent, 'device')].filter(Boolean).join(' · '),
    address: details?.getAttribute('address') ?? '',
    lastActive: Date.parse(textOf(el, 'last-seen')) || undefined,
    connected: el.getAttribute('connected') === 'true',
    current: details?.getAttribute('current') === 'true',
    hasPassword: !!child(child(el, 'auth'), 'password'),
  };
}

/** incomplete: a node has not answered. */
export async function listLogins(s: Session): Promise<{ logins: Login[], incomplete: boolean }> {
  const list = child(await s.stream.get(xml`<list xmlns='${namespace}'/>`), 'clients');

  const logins: Login[] = [];
  for (const login of children(list, 'client').map(read)) {
    const alike = !login.connected && logins.find((other) => !other.connected && other.client === login.client && other.address === login.address);
    if (alike) alike.ids.push(...login.ids);
    else logins.push(login);
  }
  return { logins, incomplete: !!child(list, 'incomplete', ns.chat) };
}

export async function endLogin(s: Session, { ids }: Login): Promise<void> {
  for (const id of ids) {
    await s.stream.set(xml`<revoke xmlns='${namespace}' id='${id}'/>`).catch((error) => {
      const ended = error.condition === 'item-not-found' || child(error.element, 'password-reset-required', namespace);
      if (!ended) throw error;
    });
  }
}

export const endOtherLogins = (s: Session): Promise<unknown> => s.stream.set(xml`<revoke-others xmlns='${ns.chat}'/>`);
