import { render } from 'preact';
import { useLayoutEffect, useRef, useState } from 'preact/hooks';
import { keepLink } from '../sso.js';
import { tr } from '../texts.ts';
import { action, Field } from './dialog.tsx';
import { Icon } from './icon.tsx';
import { domains, lastName, logIn, loginPrompt, methods } from './login.ts';

function hint(redirected?: boolean): string {
  if (redirected) return tr`Your account is on this server. Log in here, and bookmark this page.`;
  if (!methods.password) return '';
  return domains.length > 1 ? tr`Use your full chat address (JID), such as anna@${domains[0]}.` : tr`Use your username and password for ${domains[0] ?? location.hostname}.`;
}

function LoginForm({ problem, redirected }: { problem?: string, redirected?: boolean }) {
  const form = useRef<HTMLFormElement>(null);
  const [busy, setBusy] = useState(false);
  const find = (selector: string) => form.current?.querySelector<HTMLInputElement>(selector);

  useLayoutEffect(() => { ((lastName.value && find('#pass')) || find('#sso, #name'))?.focus(); }, []);
  useLayoutEffect(() => { document.title = tr`Log in · Muster chat`; });

  async function submit(data: FormData) {
    setBusy(true);
    await logIn(String(data.get('name')).trim(), String(data.get('password')), data.has('stay'));
    setBusy(false);
    find('#pass')?.select();
  }

  return (
    <form ref={form} data-do="enter" onSubmit={action((e) => submit(new FormData(e.currentTarget)))}>
      <header>
        <p class="brand"><Icon name="tally" />Muster</p>
        <h1>{tr`Log in to chat`}</h1>
        <p class="mute" id="why">{hint(redirected)}</p>
      </header>
      {methods.sso && <a class="button main" id="sso" href="/sso/login?for=chat" onClick={keepLink}>{tr`Log in with single sign-on`}</a>}
      {methods.password && <>
        <Field id="name" name="name" label={tr`Username`} defaultValue={lastName.value} autocomplete="username" autocapitalize="none" spellcheck={false} required />
        <Field id="pass" name="password" label={tr`Password`} type="password" autocomplete="current-password" required />
        {methods.stay && <label class="check"><input type="checkbox" name="stay" /><span>{tr`Stay logged in on this device`}</span></label>}
      </>}
      <p class="notice bad" id="refused" role="alert" hidden={!problem}>{problem}</p>
      {methods.password && <button class={methods.sso ? 'button' : 'button main'} disabled={busy}>{tr`Log in`}</button>}
    </form>
  );
}

/** Shows the login page while there is a prompt. The form is removed afterwards, and the password with it. */
export function mountLoginForm(): void {
  const page = document.querySelector('#door') as HTMLElement;
  loginPrompt.subscribe((prompt) => {
    page.hidden = !prompt;
    render(prompt && <LoginForm {...prompt} />, page.querySelector('.login') as HTMLElement);
  });
}
