// What the call panel adds for a telephone call: tones (DTMF) and transfer.

import { useLayoutEffect, useRef, useState } from 'preact/hooks';
import type { PhoneCall } from '../phone-call.ts';
import { tr } from '../texts.ts';
import { closeDialog, Dialog, Form, openDialog } from './dialog.tsx';
import { Keypad, NumberField, requireNumber } from './keypad.tsx';
import { useSession } from './session.ts';

/** Sends each key that is pressed, typed or pasted. The field shows what was sent, so it cannot be edited. */
export function Tones({ call }: { call: PhoneCall }) {
  const [sent, setSent] = useState(''), container = useRef<HTMLDivElement>(null);

  function send(text: string) {
    const tones = text.normalize('NFKC').replace(/[^\d*#,]/g, '');
    if (!tones) return;
    const refusal = tr`The phone system does not accept keypad tones in this call.`;
    if (call.devices.problem === refusal) call.devices.problem = ''; // the next party may accept them
    if (call.media?.sendTones(tones)) setSent((before) => before + tones);
    else call.devices.problem = refusal;
    call.session.changed();
  }

  function typed(event: InputEvent) {
    event.preventDefault();
    send(event.data ?? '');
  }

  useLayoutEffect(() => { if (!matchMedia('(pointer: coarse)').matches) container.current?.querySelector('input')?.focus(); }, []);
  useLayoutEffect(() => { container.current?.querySelector('input')?.scroll?.(Number.MAX_SAFE_INTEGER, 0); }, [sent]);
  return (
    <div ref={container} class="call-tones">
      <NumberField id="call-tones" label={tr`Keypad tones`} value={sent} onBeforeInput={typed} />
      <Keypad onKey={send} />
    </div>
  );
}

function TransferDialog({ call }: { call: PhoneCall }) {
  const s = useSession();
  useLayoutEffect(() => { if (call.ended) queueMicrotask(closeDialog); });
  return (
    <Dialog title={tr`Transfer the call`}>
      <Form submit={tr`Transfer`} onSubmit={(data) => call.transfer(s.calls.softphone.jidOf(requireNumber(String(data.get('number')))))}>
        <p>{tr`The other party is connected to this number, and your call ends.`}</p>
        <NumberField id="transfer-number" name="number" label={tr`Phone number`} required autofocus />
      </Form>
    </Dialog>
  );
}

export const offerTransfer = (call: PhoneCall): void => { openDialog(<TransferDialog call={call} />); };
