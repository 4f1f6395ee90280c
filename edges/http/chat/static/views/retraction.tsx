// The dialog that deletes one of the user's messages, and its file, for everyone.

import { useLayoutEffect, useRef, useState } from 'preact/hooks';
import { otherUses, uploadTime, withdraw } from '../file-deletion.ts';
import { fileName } from '../file-labels.ts';
import { referenceID } from '../message-facts.ts';
import type { Conversation, Session } from '../model.d.ts';
import { tr } from '../texts.ts';
import type { Message } from '../timeline.js';
import { action, CloseButton, closeDialog, Dialog, errorText } from './dialog.tsx';

/** Why the user has to decide again. next is what another click on "Delete for everyone" does. */
interface Obstacle { text: string, next?: () => Promise<Obstacle | void> }

export function RetractionDialog({ s, talk, m }: { s: Session, talk: Conversation, m: Message }) {
  const [obstacle, setObstacle] = useState<Obstacle>();
  const [busy, setBusy] = useState(false);
  const buttons = useRef<HTMLDivElement>(null); // null once the dialog is closed
  const { file } = m;
  useLayoutEffect(() => { if (obstacle) buttons.current?.querySelector('button')?.focus(); }, [obstacle]);

  function retract() {
    if (buttons.current) closeDialog();
    s.talks.say(talk, { retracts: referenceID(talk, m) });
  }

  async function deleteBoth() {
    await withdraw(s, file.url);
    retract();
  }

  async function checkAndDelete(): Promise<Obstacle | void> {
    const uploaded = file ? await uploadTime(s, file.url) : 'gone';
    if (!buttons.current) return undefined;
    if (uploaded === 'gone') return retract();
    if (uploaded === 'foreign') return { text: tr`You cannot delete this file, because you did not upload it to this server. Its link will keep working.` };

    const { jids, complete } = await otherUses(s, talk, m, uploaded);
    const names = jids.map((jid) => s.name(jid)).join('; ');
    if (!buttons.current) return undefined;
    if (names) return { text: tr`You also shared this file in other messages, which would lose it: ${names}.`, next: deleteBoth };
    if (!complete) return { text: tr`Not all conversations could be checked for other messages with this file.`, next: deleteBoth };
    return deleteBoth();
  }

  const next = obstacle ? obstacle.next : checkAndDelete;
  async function run({ detail: clicks }: MouseEvent) {
    if (busy || clicks > 1) return; // a double click must not skip the second question

    setBusy(true);
    try {
      setObstacle(await next?.() ?? undefined);
    } catch (error) {
      const text = tr`The file may still be downloadable, because its deletion failed: ${errorText(error)}`;
      if (!buttons.current) throw new Error(text, { cause: error });
      setObstacle({ text, next: checkAndDelete });
    }
    setBusy(false);
  }

  return (
    <Dialog title={tr`Delete this message for everyone?`}>
      <p class="excerpt">{file ? fileName(file) : m.text}</p>
      <p class="mute">{tr`This cannot be undone. Recipients may have read it, and some clients keep showing it.`}</p>
      {file && next && <p class="mute">{tr`If you uploaded the file, its link stops working wherever it was shared. Downloaded and forwarded copies stay.`}</p>}
      <p class="notice" role="alert" hidden={!obstacle}>{obstacle?.text}</p>
      <div class="actions" ref={buttons}>
        <CloseButton label={tr`Cancel`} />
        {obstacle && <button type="button" class="button" data-do="retract-only" disabled={busy} onClick={action(retract)}>{tr`Delete only the message`}</button>}
        {next && <button type="button" class="button danger" data-do="retract-now" aria-disabled={busy} onClick={action(run)}>{tr`Delete for everyone`}</button>}
      </div>
    </Dialog>
  );
}
