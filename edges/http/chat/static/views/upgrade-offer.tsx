import { useEffect, useMemo } from 'preact/hooks';
import { compositionOf } from '../composition.ts';
import type { Session } from '../model.d.ts';
import { tr } from '../texts.ts';
import { UpgradeCheck } from '../upgrade.ts';
import { action, confirmAction } from './dialog.tsx';
import { reloadPage } from './login.ts';
import { session } from './session.ts';

const checkInterval = 120_000; // ms; up to twice that, so that the pages of a failed node do not ask at once

function hasUnstoredWork(s: Session): boolean {
  const compositions = [...s.talks.all.values()].map((talk) => compositionOf(s, talk));
  return s.calls.engaged || s.uploads.all.size > 0 || s.uploads.refused.size > 0
    || compositions.some(({ edit, reply, attachments }) => edit.value || reply.value || attachments.value.length);
}

function reload() {
  if (!hasUnstoredWork(session())) { reloadPage(); return; }

  confirmAction({
    title: tr`Reload now?`,
    text: tr`Reloading ends calls and discards unsent files, unfinished edits and the quote of a reply. Drafts and pending messages are kept.`,
    label: tr`Reload`,
    name: 'reload-now',
    run: reloadPage,
  });
}

/** Offers to reload the page once all nodes are upgraded. */
export function UpgradeOffer() {
  const check = useMemo(() => new UpgradeCheck(session().stream, new URL('.', import.meta.url).pathname), []);
  useEffect(() => {
    const run = () => { if (document.visibilityState === 'visible') void check.run(); };
    const timer = setInterval(run, checkInterval * (1 + Math.random()));
    document.addEventListener('visibilitychange', run);
    return () => {
      clearInterval(timer);
      document.removeEventListener('visibilitychange', run);
    };
  }, []);

  return check.available.value && (
    <div class="upgrade-offer">
      <span>{tr`A new version of the chat is available.`}</span>
      <button type="button" class="button small" data-do="reload" onClick={action(reload)}>{tr`Reload`}</button>
    </div>
  );
}
