// What the call panel adds for a telephone call: tones (DTMF) and transfer.

import { useLayoutEffect, useRef, useState } from 'preact/hooks';
import { PhoneCall } from '../phone-call.ts';
import { dialable, isName } from '../phone-numbers.ts';
import { tr } from '../texts.ts';
import { callFromComputer } from './call-number.tsx';
import { Colleagues, type Destination } from './colleague-numbers.tsx';
import { action, closeDialog, Dialog, Form, openDialog } from './dialog.tsx';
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
  const s = useSession(), [{ number: text, name }, setTarget] = useState<Destination>({ number: '', name: '' });
  const other = s.calls.live.find((c): c is PhoneCall => c !== call && c instanceof PhoneCall && c.transferable);

  function pick(to: Destination) {
    setTarget(to);
    document.querySelector<HTMLElement>('#transfer-number')?.focus();
  }

  function consult() {
    const placing = callFromComputer(s, requireNumber(text), name), { active } = s.calls;
    if (active instanceof PhoneCall && active !== call) active.consultsFor = call;
    return placing;
  }

  function connect(to: PhoneCall) {
    closeDialog();
    return call.outgoing ? to.transfer(call) : call.transfer(to); // the target must be a number that the user may dial
  }

  useLayoutEffect(() => { if (call.ended) queueMicrotask(closeDialog); });
  const callFirst = s.calls.lineFree && <button type="button" class="button" data-do="consult" disabled={!dialable(text)} onClick={action(consult)}>{tr`Call first`}</button>;
  return (
    <Dialog title={tr`Transfer the call`}>
      <Form class="transfer" submit={tr`Transfer`} buttons={callFirst} onSubmit={() => call.transfer(s.calls.softphone.jidOf(requireNumber(text)))}>
        {other && (
          <div class="dial-buttons">
            <button type="button" class="button" data-do="connect-calls" onClick={action(() => connect(other))}>{tr`Connect ${call.name} with ${other.name}`}</button>
          </div>
        )}
        <p>{tr`The other party is connected to this number, and your call ends.`}</p>
        <NumberField id="transfer-number" label={tr`Name or phone number`} inputMode="text" value={text} required autofocus aria-describedby="transfer-name"
          onInput={(e) => setTarget({ number: e.currentTarget.value, name: '' })} />
        <p id="transfer-name" hidden={!name}>{name}</p>
        {isName(text) && <Colleagues words={text.trim()} onPick={pick} />}
      </Form>
    </Dialog>
  );
}

export const offerTransfer = (call: PhoneCall): void => { openDialog(<TransferDialog call={call} />); };
