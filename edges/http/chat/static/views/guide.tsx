// The short guide for employees.

import { emailOffered } from '../missed-email.ts';
import { tr } from '../texts.ts';
import { CloseButton, Dialog, openDialog } from './dialog.tsx';
import { PhoneDialog } from './phone-dialog.tsx';
import { showShortcuts } from './shortcuts.tsx';

export function Guide() {
  const topics = [
    [tr`Find a colleague`, tr`Search finds people, rooms and earlier messages. Search for your own name to keep notes.`],
    [tr`New conversation`, tr`Choose several people for a group chat. In a room, type @ and a name to alert that person.`],
    [tr`Message actions`, tr`Point at a message, or tap it, to reply, react, edit or delete. Drag or paste a file to send it.`],
    [tr`Presence`, tr`Select your name to set a status, an absence or quiet hours.`],
    [tr`Notifications`, `${tr`Turn on notifications in Settings. Mute a conversation in its menu.`} ${emailOffered() ? tr`If your account has an email address, you get an email about what you have missed.` : ''}`],
  ];
  return (
    <Dialog title={tr`Quick guide`}>
      {topics.map(([title, text]) => <section class="guide"><h3>{title}</h3><p class="mute">{text}</p></section>)}
      <div class="actions">
        <button type="button" class="button" data-do="on-phone" onClick={() => openDialog(<PhoneDialog />)}>{tr`Use on your phone`}</button>
        <button type="button" class="button" data-do="shortcuts" onClick={showShortcuts}>{tr`Keyboard shortcuts`}</button>
        <CloseButton />
      </div>
    </Dialog>
  );
}
