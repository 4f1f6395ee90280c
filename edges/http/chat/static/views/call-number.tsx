// Calls a telephone number from this computer or the desk phone.

import { emergencyNotice } from '../phone-call.ts';
import { dialable } from '../phone-numbers.ts';
import { tr } from '../texts.ts';
import { action, attempt, CloseButton, closeDialog, Dialog, openDialog, showProblem } from './dialog.tsx';
import { Icon } from './icon.tsx';
import { placeCall } from './place-call.ts';
import { useSession } from './session.ts';
import type { Session } from '../model.d.ts';

let dialing = false; // a double click places one call

export async function callFromDeskPhone(s: Session, number: string): Promise<void> {
  if (dialing) return;
  dialing = true;
  await attempt(async () => {
    await s.commands.callFromDeskPhone(number);
    showProblem(tr`Answer your desk phone when it rings. It then calls ${number}.`, tr`Calling your desk phone`);
  }, tr`The call could not be placed`);
  dialing = false;
}

export function callFromComputer(s: Session, number: string, name?: string): Promise<void> {
  closeDialog();
  return placeCall(s, s.calls.softphone.jidOf(number), false, name);
}

export const telURL = (number: string): string => `tel:${number.replace(/[^\d+*#]/g, '')}`;

function CallNumber({ number, name }: { number: string, name: string }) {
  const s = useSession();
  return (
    <Dialog title={tr`Call ${number}`}>
      {s.calls.softphone.refusesEmergency(dialable(number)) && <p class="notice bad">{emergencyNotice()}</p>}
      <div class="dial-buttons">
        <button type="button" class="button main" data-do="dial" disabled={!s.calls.lineFree} onClick={action(() => callFromComputer(s, dialable(number), name))}>
          <Icon name="phone" />{tr`Call from this computer`}
        </button>
        {s.commands.offers('callcontrol.call') && <button type="button" class="button" data-do="desk-call" onClick={action(() => callFromDeskPhone(s, number))}>{tr`Call from my desk phone`}</button>}
        <a class="button" href={telURL(number)}>{tr`Call with another app`}</a>
      </div>
      <div class="actions"><CloseButton label={tr`Cancel`} /></div>
    </Dialog>
  );
}

/** The click handler for a number's link, if the softphone can call it. Otherwise the link opens the system's phone app. */
export function offerCall(s: Session, number: string, name: string): ((event: Event) => void) | undefined {
  return s.calls.softphone.usable && dialable(number) ? action(() => openDialog(<CallNumber number={number} name={name} />)) : undefined;
}
