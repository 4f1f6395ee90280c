// The dialog in which a room's owners create, list and revoke its incoming webhooks.

import { exactly } from '../format.ts';
import { tr } from '../texts.ts';
import { CloseButton, Dialog, Field, Form, action, confirmAction, openDialog } from './dialog.tsx';
import { session } from './session.ts';

export async function manageWebhooks(room: string): Promise<void> {
  const s = session();
  const { id: ids = [], name: names, account, last_used: used, problem } = await s.commands.submit('webhook.owner-list', { room });

  async function create(data: FormData) {
    const { url, warning } = await s.commands.submit('webhook.owner-create', { room, name: String(data.get('name')).trim() });
    showURL(location.origin + new URL(url[0]).pathname, !warning?.[0]); // the page's host may be a load balancer
  }
  const revoke = (i: number) => confirmAction({
    title: tr`Revoke ${names[i]}?`, text: tr`Its URL stops working. This cannot be undone.`, label: tr`Revoke`, name: 'revoke-webhook-now',
    run: async () => { await s.commands.submit('webhook.owner-revoke', { id: ids[i] }); await manageWebhooks(room); },
  });

  openDialog(
    <Dialog title={tr`Webhooks of ${s.name(room)}`}>
      <p class="mute">{tr`A webhook is a URL at which tools that support Slack or Mattermost can post to this room.`}</p>
      {ids.length > 0 && (
        <ul class="entries">
          {ids.map((id, i) => (
            <li key={id}>
              <span>
                <b class="clip">{names[i]}</b>
                {account[i] && <small class="clip">{s.name(account[i])}</small>}
                <small class="note-line">{used[i] ? tr`Last used ${exactly(Date.parse(used[i]))}` : tr`Never used`}</small>
                {problem[i] && <small class="note-line"><b>{tr`Refused: ${problem[i]}`}</b></small>}
              </span>
              <button type="button" class="button small" data-do="revoke-webhook" aria-label={tr`Revoke ${names[i]}`} onClick={action(() => revoke(i))}>{tr`Revoke`}</button>
            </li>
          ))}
        </ul>
      )}
      <Form data-do="create-webhook" submit={tr`Create webhook`} onSubmit={create}>
        <Field id="webhook-name" label={tr`Name of the new webhook`} name="name" maxLength={80} required autofocus />
      </Form>
    </Dialog>,
  );
}

function showURL(url: string, mentionsAll: boolean): void {
  openDialog(
    <Dialog title={tr`Webhook created`}>
      <p>{tr`Copy the URL now; it is not shown again. Anyone who has it can post to this room.`}</p>
      <Field id="webhook-url" label={tr`Webhook URL`} value={url} readOnly autofocus onFocus={(event) => event.currentTarget.select()} />
      <p class="mute">{tr`It stops working when your password changes or you no longer own the room.`}</p>
      {!mentionsAll && <p>{tr`This room allows no one to use @all, so the webhook cannot notify everybody.`}</p>}
      <div class="actions"><CloseButton label={tr`Done`} /></div>
    </Dialog>,
  );
}
