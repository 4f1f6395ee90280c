// Starts and ends the session: by password, stored token or single sign-on.

import { signal } from '@preact/signals';
import { shuffled } from '../dialer.ts';
import { leaveHandover, takeHandover } from '../handover.ts';
import { noteLogin } from '../idle-timeout.ts';
import { alertEvents } from './notify.ts';
import { forgetPage, keepPage } from '../offline.js';
import { Session as StoreSession } from '../session.js';
import { restoreLink, ssoLogOut, ssoSession } from '../sso.js';
import { forget, forgetOthers, kept, loggedOut } from '../store.js';
import { talkEvents } from './talk-actions.ts';
import { tr } from '../texts.ts';
import { unsubscribe } from '../web-push.js';
import { showProblem } from './dialog.tsx';
import { actionPending } from './progress.tsx';
import { replaceConversation, route } from './router.ts';
import { currentSession, storeChanged } from './session.ts';
import type { Session } from '../model.d.ts';
import { applyTheme } from './theme.ts';

interface Refusal { condition?: string, text?: string, message?: string, home?: string, jid?: string, withToken?: boolean, ended?: boolean }
interface Credentials { stay: boolean, password?: string, bearer?: string, sso?: string, login?: unknown, formerPlace?: number }

const { dataset } = document.documentElement;
export const domains = (dataset.domains ?? '').split(' ').filter(Boolean);
export const methods = { sso: 'sso' in dataset, password: 'passwordLogin' in dataset, stay: !('shared' in dataset) };

/** What the login form shows; null while it is hidden. redirected: another cluster sent the user here. */
export const loginPrompt = signal<{ problem?: string, redirected?: boolean } | null>(null);

/** The name in the login form. It stays when a session expires. */
export const lastName = signal('');

const endedByUser = 'the login was ended from another device';

let singleSignOn = false;
let reloading = false;

function socketURLs(): string[] {
  const hosts = (dataset.nodes ?? '').split(' ').filter(Boolean), url = (host: string) => `wss://${host}/xmpp-websocket`;
  return [...new Set([url(location.host), dataset.socket ?? '', ...shuffled(hosts.map(url))])].filter(Boolean);
}

/** The JID for a typed name, escaped by XEP-0106. The domain may be omitted if the cluster has only one. */
export function jidOf(name: string): string {
  const at = name.lastIndexOf('@'), domain = name.slice(at + 1);
  const known = at > 0 && domains.includes(domain.toLowerCase());
  if (!known && domains.length !== 1) {
    throw new Error(at > 0 ? tr`This server serves ${domains.join(', ')}, not ${domain}.` : tr`Enter your full chat address (JID), such as ${name}@${domains[0]}.`);
  }
  const escaped = (known ? name.slice(0, at) : name).toLowerCase().replace(/^sips?:/, '').replace(/[ "&'/:<>@]/g, (c) => `\\${c.charCodeAt(0).toString(16)}`);
  return `${escaped}@${known ? domain.toLowerCase() : domains[0]}`;
}

/** The server's reasons are English. */
function endedText(reason = ''): string {
  const known = new Map([
    ['the password was changed', tr`You were logged out because your password was changed.`],
    [endedByUser, tr`You were logged out from another of your devices.`],
    ['the session was ended by an administrator', tr`You were logged out by an administrator.`],
    ['the account was disabled', tr`This account is disabled. Contact your administrator.`],
  ]);
  return known.get(reason) ?? (reason ? tr`You were logged out: ${reason}.` : tr`You were logged out.`);
}

function explain({ condition, text, message, withToken, ended }: Refusal): string | undefined {
  if (withToken || condition === 'credentials-expired') return tr`Your session on this device has expired. Please log in again.`;
  if (ended) return endedText(text);
  if (condition === 'not-authorized') return tr`Incorrect username or password.`;
  if (condition === 'account-disabled') return tr`This account is disabled. Contact your administrator.`;
  return text || message;
}

/** Shows the reason in the login form, or opens the web chat of the cluster that the server redirected the login to. */
function refused(refusal: Refusal) {
  if (refusal.home) location.assign(`https://${new URL(refusal.home).host}/chat/#login=${encodeURIComponent(refusal.jid ?? '')}`);
  currentSession.value = null;
  loginPrompt.value = { ...loginPrompt.value, problem: explain(refusal) };
}

function ended(reason: Refusal) {
  const s = currentSession.value;
  s?.push.end().catch(() => {});
  s?.alerts.clear().catch(() => {});

  const revoked = reason.condition === 'not-authorized' || reason.condition === 'credentials-expired' || reason.text === endedByUser;
  const storedIsOwn = !s || kept.get()?.token === s.token; // the tab that changes the password stores a new token
  if (revoked && storedIsOwn) kept.set(undefined);
  if (reason.text === endedByUser) s?.store.erase(); // the device may be lost
  refused(reason);
}

async function begin(jid: string, { stay, password, bearer, sso, login, formerPlace }: Credentials) {
  const events = { changed: storeChanged, closed: replaceConversation, ended, ...alertEvents, ...talkEvents };
  const s = await StoreSession.enter(jid, { stay, password, bearer, sso, login, formerPlace }, socketURLs(), events) as unknown as Session;
  singleSignOn = !!bearer;
  forgetOthers(jid);
  if (!login) noteLogin(jid, sso);
  if (stay) keepPage();
  loginPrompt.value = null;
  currentSession.value = s;
  route();
  return s;
}

export async function logIn(name: string, password: string, stay: boolean): Promise<void> {
  lastName.value = name;
  loginPrompt.value = { redirected: loginPrompt.value?.redirected };
  try {
    const s = await begin(jidOf(name), { password, stay });
    if (stay && !s.token) showProblem(tr`The server issued no login token for your account. You will need your password again when you reload this page.`, tr`Cannot stay logged in`);
  } catch (error) {
    refused(error as Refusal);
  }
}

async function resumeSingleSignOn(formerPlace?: number) {
  const found = await ssoSession();
  if (found) { await begin(found.jid, { bearer: found.token, sso: found.session, stay: false, formerPlace }); return; }
  loginPrompt.value = {};
  await unsubscribe().catch(() => {}); // the cookie ended with the browser, which another user may have opened
}

/** reason is shown in the login form. */
export async function logOut(reason?: string): Promise<void> {
  const s = currentSession.value;
  if (!s) return;
  currentSession.value = null;
  await Promise.all([s.leave(), unsubscribe().catch(() => {})]);
  forget();
  await forgetPage().catch(() => {});
  history.replaceState(null, '', location.pathname);
  applyTheme();
  lastName.value = '';
  loginPrompt.value = { problem: reason };
  if (singleSignOn) await ssoLogOut().catch(() => { loginPrompt.value = { problem: tr`The single sign-on session could not be ended. Close the browser to log out.` }; });
}

function wouldLoseData(s: Session): boolean {
  const inCall = s.calls.live.some((call) => call.since) || Boolean(s.calls.group.active);
  const textEndsWithTab = !s.stay && s.talks.unsent + s.talks.drafts > 0;
  return inCall || s.uploads.all.size > 0 || actionPending() || textEndsWithTab;
}

/** Reloads the page without the browser's question. Drafts and unsent messages are stored. */
export function reloadPage(): void {
  reloading = true;
  location.reload();
}

function unload() {
  const s = currentSession.value;
  if (!s) return;

  leaveHandover({ jid: s.store.jid, agent: s.agent, place: s.place, token: s.stay ? undefined : s.token });
  s.calls.leave();
  s.talks.markers.flush();
}

/** On a shared computer, the notifications of a stored login must end with it. */
async function forgetStoredLogin() {
  kept.set(undefined);
  await unsubscribe().catch(() => {});
}

export function startLogin(): void {
  window.addEventListener('storage', (e) => {
    const s = currentSession.value;
    if (s?.stay && loggedOut(e, s.store.jid)) void logOut();
  });
  for (const type of ['online', 'offline']) window.addEventListener(type, () => currentSession.value?.stream.hurry());
  window.addEventListener('pagehide', unload);
  window.addEventListener('pageshow', (e) => { if (e.persisted) takeHandover(); });
  window.addEventListener('beforeunload', (e) => { if (currentSession.value && !reloading && wouldLoseData(currentSession.value)) e.preventDefault(); });

  restoreLink();
  const former = takeHandover(), formerPlace = former?.place;
  if (!methods.stay && kept.get()) void forgetStoredLogin();
  const login = methods.password && kept.get();
  const redirected = new URLSearchParams(location.hash.slice(1)).get('login');
  if (redirected) {
    history.replaceState(null, '', location.pathname);
    lastName.value = redirected;
    loginPrompt.value = { redirected: true };
  } else if (methods.password && former?.token) begin(former.jid, { stay: false, login: former, formerPlace }).catch(refused);
  else if (login) begin(login.jid, { stay: true, login, formerPlace }).catch(refused);
  else if (methods.sso) resumeSingleSignOn(formerPlace).catch(refused);
  else loginPrompt.value = {};
}
