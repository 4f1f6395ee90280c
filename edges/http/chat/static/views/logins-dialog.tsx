// The dialog in which the user sees and ends the account's logins.

import { useEffect, useState } from 'preact/hooks';
import { exactly } from '../format.ts';
import { endLogin, endOtherLogins, listLogins, type Login } from '../logins.ts';
import { tr } from '../texts.ts';
import { action, CloseButton, confirmAction, Dialog, errorText, openDialog } from './dialog.tsx';
import { useSession } from './session.ts';

function activity({ current, connected, lastActive }: Login): string {
  if (current) return tr`This device`;
  if (connected) return tr`Connected`;
  return lastActive ? tr`Last active ${exactly(lastActive)}` : tr`Not connected`;
}

function confirmEnd(title: string, name: string, ended: Login[], end: () => Promise<unknown>) {
  const text = ended.some(({ hasPassword }) => hasPassword)
    ? tr`Sessions and notifications end, but a client that has stored your password can log in again. To prevent that, change your password.`
    : tr`Sessions and notifications end, and logging in again requires your password. If a lost device has stored the password, change it too.`;

  async function run() {
    await end();
    openDialog(<LoginsDialog />);
  }

  confirmAction({ title, text, name, label: tr`Log out`, run });
}

export function LoginsDialog() {
  const s = useSession();
  const [list, setList] = useState<{ logins: Login[], incomplete: boolean }>();
  const [problem, setProblem] = useState('');
  useEffect(() => { listLogins(s).then(setList, (error) => setProblem(errorText(error))); }, [s]);

  const others = list?.logins.filter(({ current }) => !current) ?? [];
  const endOne = (login: Login) => confirmEnd(tr`Log out ${login.client}?`, 'end-login-now', [login], () => endLogin(s, login));
  const endOthers = () => confirmEnd(tr`Log out all other devices?`, 'end-other-logins-now', others, () => endOtherLogins(s));
  return (
    <Dialog title={tr`Your logins`}>
      <ul class="entries" id="logins">
        {list?.logins.map((login) => (
          <li key={login.ids[0]}>
            <span>
              <b class="break">{login.client}</b>
              <small class="note-line">{[activity(login), login.address].filter(Boolean).join(' · ')}</small>
            </span>
            {!login.current && (
              <button type="button" class="button small" data-do="end-login" aria-label={tr`Log out ${login.client}?`} onClick={action(() => endOne(login))}>{tr`Log out`}</button>
            )}
          </li>
        ))}
        {!list && <li class="mute">{problem || tr`Loading …`}</li>}
      </ul>
      {list?.incomplete && <p class="notice warn">{tr`A server did not respond, so logins may be missing from this list.`}</p>}
      <div class="actions">
        {list && <button type="button" class="button" data-do="end-other-logins" onClick={action(endOthers)}>{tr`Log out all others`}</button>}
        <CloseButton />
      </div>
    </Dialog>
  );
}
