import { tr } from '../texts.ts';
import { action } from './dialog.tsx';
import { Icon } from './icon.tsx';
import { useSession } from './session.ts';

/** Says why there are no notifications; undefined if they are permitted. */
export const permissionProblem = (permission: NotificationPermission | 'unsupported'): string | undefined => ({
  granted: undefined,
  default: tr`Notifications are off. You may miss messages.`,
  denied: tr`Notifications are blocked. Allow them in your browser’s site settings.`,
  unsupported: tr`This browser does not support notifications.`,
}[permission]);

/** Warns while the browser may not display notifications. */
export function AlertBanner() {
  const s = useSession(), permission = s.alerts.permission.value, problem = permissionProblem(permission);
  if (!problem || s.settings.notify === 'never' || s.settings.alertBannerDismissed) return null;
  return (
    <section class="alert-banner" aria-label={tr`Notifications`}>
      <Icon name="bell" />
      <p>{problem}</p>
      <div class="row">
        {permission === 'default' && <button type="button" class="button small main" data-do="allow" onClick={action(() => s.alerts.requestPermission())}>{tr`Turn on notifications`}</button>}
        <button type="button" class="button small" data-do="dismiss-alert-banner" onClick={action(() => s.set({ alertBannerDismissed: true }))}>{tr`Dismiss`}</button>
      </div>
    </section>
  );
}
