import { useEffect, useRef, useState } from 'preact/hooks';
import { callsSupported } from '../calls.js';
import { clock } from '../format.ts';
import { portraitSide } from '../session.js';
import { languages, speak, tongue, tr, trn } from '../texts.ts';
import { AlertSettings } from './alert-settings.tsx';
import { DevicesButton } from './call-device-dialog.tsx';
import { action, CloseButton, confirmAction, Dialog, Field, Form, openDialog } from './dialog.tsx';
import { Face } from './face.tsx';
import { Icon } from './icon.tsx';
import { logOut } from './login.ts';
import { LoginsDialog } from './logins-dialog.tsx';
import { PhoneDialog } from './phone-dialog.tsx';
import { showDone } from './progress.tsx';
import { useSession } from './session.ts';
import { LinkHandlerButton } from './xmpp-links.tsx';
import type { Session } from '../model.d.ts';

/** The middle of an image, as a square JPEG. */
async function crop(file: File): Promise<Blob> {
  const image = await createImageBitmap(file).catch(() => { throw new Error(tr`This file is not a supported image. Use JPEG, PNG, GIF or WebP.`); });
  const side = Math.min(image.width, image.height), canvas = new OffscreenCanvas(portraitSide, portraitSide);
  const context = canvas.getContext('2d') as OffscreenCanvasRenderingContext2D;
  context.fillStyle = 'white'; // JPEG has no transparency
  context.fillRect(0, 0, portraitSide, portraitSide);
  context.drawImage(image, (image.width - side) / 2, (image.height - side) / 2, side, side, 0, 0, portraitSide, portraitSide);
  return canvas.convertToBlob({ type: 'image/jpeg', quality: 0.85 });
}

function Profile() {
  const s = useSession(), picture = s.people.picture(s.me), input = useRef<HTMLInputElement>(null);

  async function publish(blob?: Blob) {
    await s.portray(blob);
    s.people.portrayed(s.me, blob);
  }

  async function chosen(field: HTMLInputElement) {
    const file = field.files?.[0];
    field.value = '';
    if (file) await publish(await crop(file));
  }

  return (
    <section class="portrait">
      <Face jid={s.me} name={s.name(s.me)} picture={picture} class="large" />
      <div>
        <b class="clip">{s.name(s.me)}</b>
        <div class="row">
          <button class="button small" data-do="portrait" onClick={() => input.current?.click()}>{picture ? tr`Change photo` : tr`Add profile photo`}</button>
          {picture && <button class="button small" data-do="no-portrait" onClick={action(() => publish())}>{tr`Remove photo`}</button>}
        </div>
        <input ref={input} type="file" id="portrait" accept="image/*" hidden aria-label={tr`Profile photo`} onChange={action((e) => chosen(e.currentTarget))} />
      </div>
    </section>
  );
}

function Switch({ setting, label, about }: { setting: 'receipts' | 'typing', label: string, about: string }) {
  const s = useSession();
  return (
    <label class="check">
      <input type="checkbox" name={setting} data-key={setting} checked={!!s.settings[setting]} disabled={!s.account.loaded}
        onChange={action((e) => s.account.change({ [setting]: e.currentTarget.checked }))} />
      <span>{label}<small class="note-line">{about}</small></span>
    </label>
  );
}

function Language() {
  return (
    <label class="field">
      <span><b>{tongue() === 'en' ? 'Language' : `${tr`Language`} · Language`}</b></span>
      <select id="language" onChange={action((e) => speak(e.currentTarget.value))}>
        {Object.entries(languages).map(([tag, name]) => <option value={tag} lang={tag} selected={tag === tongue()}>{name}</option>)}
      </select>
    </label>
  );
}

function Connection() {
  const s = useSession(), { moved } = s.log;
  return (
    <dl class="defs">
      <div>
        <dt>{tr`Connected`}</dt>
        <dd>{s.stream.online ? <span class="state ok"><Icon name="ok" /><span>{tr`Since ${clock(s.since ?? Date.now())}`}</span></span> : tr`Disconnected since ${clock(s.away ?? Date.now())}`}</dd>
      </div>
      {moved && (
        <div>
          <dt>{tr`Last failover`}</dt>
          <dd>{moved.took < 1500 ? tr`Another server took over at ${clock(moved.at)}, within a second. No message was lost.`
            : tr`Another server took over at ${clock(moved.at)}, within ${Math.round(moved.took / 1000)} seconds. No message was lost.`}</dd>
        </div>
      )}
      <div><dt>{tr`Chat address`}</dt><dd class="break">{s.me}</dd></div>
    </dl>
  );
}

function BlockedUsers() {
  const s = useSession();
  return s.blocking.all.size > 0 && (
    <section>
      <h3>{tr`Blocked users`}</h3>
      <ul class="entries">{[...s.blocking.all].sort().map((jid) => (
        <li key={jid} data-key={jid}>
          <span><b class="clip">{s.name(jid)}</b><small class="clip">{jid}</small></span>
          <button class="button small" data-do="unblock-listed" data-jid={jid} aria-label={`${tr`Unblock`}: ${s.name(jid)}`} onClick={action(() => s.blocking.set(jid, false))}>{tr`Unblock`}</button>
        </li>
      ))}</ul>
    </section>
  );
}

function PasswordDialog() {
  const s = useSession();

  async function save(data: FormData) {
    if (data.get('password') !== data.get('again')) throw new Error(tr`The passwords do not match.`);
    await s.setPassword(data.get('current'), data.get('password'));
    showDone(tr`Password changed`);
  }

  return (
    <Dialog title={tr`Change password`}>
      <Form data-do="set-password" submit={tr`Change password`} onSubmit={save}>
        <p class="mute">{tr`Your other devices will need the new password to log in.`}</p>
        <input type="text" name="username" value={s.me} autocomplete="username" hidden />{/* for password managers */}
        <Field id="current-password" name="current" label={tr`Current password`} type="password" autocomplete="current-password" required autofocus />
        <Field id="new-password" name="password" label={tr`New password`} type="password" autocomplete="new-password" required />
        <Field id="same-password" name="again" label={tr`Confirm new password`} type="password" autocomplete="new-password" required />
      </Form>
    </Dialog>
  );
}

function PasswordButton() {
  const s = useSession(), [changeable, setChangeable] = useState(false);
  useEffect(() => { s.canChangePassword().then(setChangeable, () => setChangeable(false)); }, [s, s.services.passwords]);
  if (!changeable) return null;

  return <section><button class="button" data-do="password" onClick={() => openDialog(<PasswordDialog />)}>{tr`Change password`}</button></section>;
}

function confirmLogOut(s: Session) {
  const unsent = s.talks.unsent + s.talks.drafts + s.takeover.unsentElsewhere;
  if (!unsent) return logOut();
  const text = trn(unsent, '{} message has not been sent. Logging out discards it.', '{} messages have not been sent. Logging out discards them.');
  return confirmAction({ title: tr`Unsent messages`, text, cancel: tr`Stay logged in`, label: tr`Log out anyway`, name: 'log-out-now', run: () => logOut() });
}

export function SettingsDialog() {
  const s = useSession();
  return (
    <Dialog title={tr`Settings`}>
      <Profile />
      <AlertSettings />
      {s.calls.enabled && callsSupported() && <section><DevicesButton /></section>}
      <section class="stack">
        <h3>{tr`Privacy`}</h3>
        <Switch setting="receipts" label={tr`Send delivery and read receipts`} about={tr`Senders see when you have read their messages`} />
        <Switch setting="typing" label={tr`Send typing notifications`} about={tr`Others see when you are typing`} />
      </section>
      <section><Language /></section>
      <section><button class="button" data-do="on-phone" onClick={() => openDialog(<PhoneDialog />)}>{tr`Use on your phone`}</button></section>
      <LinkHandlerButton />
      <section><h3>{tr`Connection`}</h3><Connection /></section>
      <section><button class="button" data-do="logins" onClick={() => openDialog(<LoginsDialog />)}>{tr`Your logins`}</button></section>
      <BlockedUsers />
      <PasswordButton />
      <div class="actions">
        <button class="button" data-do="log-out" onClick={action(() => confirmLogOut(s))}><Icon name="leave" />{tr`Log out`}</button>
        <CloseButton label={tr`Done`} main />
      </div>
    </Dialog>
  );
}
