// The dialog that deletes one of the user's messages, and its file, for everyone.

import { useRef, useState } from 'preact/hooks';
import { downloadEnds } from '../file-deletion.ts';
import { fileName } from '../file-labels.ts';
import { near } from '../files.js';
import { referenceID } from '../message-facts.ts';
import type { Conversation, Session } from '../model.d.ts';
import { tr } from '../texts.ts';
import type { Message } from '../timeline.js';
import { action, CloseButton, closeDialog, Dialog } from './dialog.tsx';

export function RetractionDialog({ s, talk, m }: { s: Session, talk: Conversation, m: Message }) {
  const [busy, setBusy] = useState(false);
  const buttons = useRef<HTMLDivElement>(null); // null once the dialog is closed
  const { file } = m;

  async function retract() {
    if (busy) return;
    if (s.talks.withdraw(talk, m)) {
      closeDialog();
      return;
    }

    setBusy(true);
    const retraction = s.talks.say(talk, { retracts: referenceID(talk, m) });
    const pending = () => retraction.state === 'waiting' && !!near(file.url, s); // the message says so, and the download ends later
    const ended = !file || (!s.stream.online && pending()) || await downloadEnds(s, file.url);

    if (buttons.current) closeDialog();
    if (!ended && !pending()) throw new Error(tr`The file may still be downloadable, for example because another message shares it. An administrator of its server can delete it.`);
  }

  return (
    <Dialog title={tr`Delete this message for everyone?`}>
      <p class="excerpt">{file ? fileName(file) : m.text}</p>
      <p class="mute">{tr`This cannot be undone. Recipients may have read it, and some clients keep showing it.`}</p>
      {file && <p class="mute">{tr`If you uploaded the file, its link stops working wherever it was shared. Downloaded and forwarded copies stay.`}</p>}
      <div class="actions" ref={buttons}>
        <CloseButton label={busy ? tr`Close` : tr`Cancel`} />
        <button type="button" class="button danger" data-do="retract-now" aria-disabled={busy} onClick={action(retract, file && fileName(file))}>{tr`Delete for everyone`}</button>
      </div>
    </Dialog>
  );
}
