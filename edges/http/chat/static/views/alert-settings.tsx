import { useEffect, useState } from 'preact/hooks';
import { emailOffered } from '../missed-email.ts';
import { tongue, tr } from '../texts.ts';
import { permissionProblem } from './alert-banner.tsx';
import { action, errorText } from './dialog.tsx';
import { useSession } from './session.ts';

/** The settings dialog's sections for notifications and for the automatic status. */
export function AlertSettings() {
  const s = useSession(), { alerts, settings } = s, permission = alerts.permission.value;
  const [result, setResult] = useState('');
  useEffect(() => { if (s.account.loaded) void s.push.sync(); }, [s, tongue()]);
  const test = () => alerts.test().then(
    () => setResult(tr`The test notification was sent. If you do not see it, check your system’s notification settings and its Do not disturb mode.`),
    (error) => setResult(tr`The browser refused the notification: ${errorText(error)}`));
  return (
    <>
      <section class="stack">
        <h3>{tr`Notifications`}</h3>
        {permission !== 'granted' && <p class="mute">{permissionProblem(permission)}</p>}
        {permission === 'default' && <div><button type="button" class="button" data-do="allow" onClick={action(() => alerts.requestPermission())}>{tr`Turn on notifications`}</button></div>}
        <label class="field">
          <span>{tr`Notify me`}</span>
          <select id="notify-all" value={settings.notify} disabled={!s.account.loaded} onChange={action((event) => s.account.change({ notify: event.currentTarget.value }))}>
            <option value="all">{tr`For direct messages, group chats and mentions`}</option>
            <option value="never">{tr`Never`}</option>
          </select>
        </label>
        <label class="check">
          <input type="checkbox" name="sound" checked={settings.sound} disabled={!s.account.loaded} onChange={action((event) => s.account.change({ sound: event.currentTarget.checked }))} />
          <span>{tr`Play a sound`}</span>
        </label>
        {permission === 'granted' && <div><button type="button" class="button" data-do="test-alert" onClick={action(test)}>{tr`Send a test notification`}</button></div>}
        <p class="note" id="push-note" role="status">{[s.push.note, result].filter(Boolean).join(' ')}</p>
      </section>
      {emailOffered() && <MissedEmail />}
      <IdleDetection />
    </>
  );
}

function MissedEmail() {
  const s = useSession(), { status } = s;
  useEffect(() => status.shareLanguage(), [status, tongue()]);
  const choices = [['15', tr`After 15 minutes`], ['60', tr`After 1 hour`], ['240', tr`After 4 hours`], ['never', tr`Never`]];
  const choose = (select: HTMLSelectElement) => status.setEmail(select.value).finally(() => s.changed()); // a failure restores the stored value
  return (
    <label class="field">
      <span>{tr`Email me about messages that I have missed`}</span>
      <select id="missed-email" value={status.email?.after} disabled={!status.email} onChange={action((event) => choose(event.currentTarget as HTMLSelectElement))}>
        {choices.map(([value, label]) => <option value={value}>{label}</option>)}
      </select>
      <small class="note">{tr`This needs an email address in your account.`}</small>
    </label>
  );
}

function IdleDetection() {
  const { attention } = useSession(), state = attention.detection.value;
  const texts = {
    granted: tr`You stay available while you work in other programs, and become away when you lock the screen.`,
    prompt: tr`You become away after 10 minutes without using the chat. With idle detection, you stay available while you work in other programs, and become away when you lock the screen.`,
    denied: tr`You become away after 10 minutes without using the chat. Idle detection is blocked in your browser’s site settings.`,
    unsupported: tr`You become away after 10 minutes without using the chat. This browser cannot detect work in other programs.`,
  };
  return (
    <section class="stack">
      <h3>{tr`Automatic status`}</h3>
      <p class="note" id="idle-note" role="status">{texts[state]}</p>
      {state === 'prompt' && <div><button type="button" class="button" data-do="detect-idle" onClick={action(() => attention.requestDetection())}>{tr`Turn on idle detection`}</button></div>}
    </section>
  );
}
