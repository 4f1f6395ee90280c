// The dialog that selects and tests the microphone, camera, speaker and ringing device, before or during a call.

import type { ComponentChildren } from 'preact';
import { useLayoutEffect, useMemo, useState } from 'preact/hooks';
import { CallDevices } from '../call-devices.js';
import { tr } from '../texts.ts';
import { MicrophoneLevel, TestSound } from './device-tests.tsx';
import { action, CloseButton, closeDialog, Dialog, openDialog } from './dialog.tsx';
import { useSession } from './session.ts';

interface FieldProps {
  name: 'microphone' | 'camera' | 'speaker' | 'ringer';
  label: string;
  options: MediaDeviceInfo[];
  /** The track that is captured from this kind of device. */
  track?: MediaStreamTrack;
  onChosen?: () => void;
  children?: ComponentChildren;
}

function DeviceField({ name, label, options, track, onChosen, children }: FieldProps) {
  const s = useSession(), inUse = track?.getSettings().deviceId ?? s.settings[name];
  const standard = options.find((d) => d.deviceId === 'default'); // only Chromium lists it
  const choose = (id: string) => {
    s.set({ [name]: id });
    onChosen?.();
  };
  return (
    <div class="field call-devices">
      <label for={`call-${name}`}>{label}</label>
      <select id={`call-${name}`} name={name} value={(options.find((d) => d.deviceId === inUse) ?? standard)?.deviceId ?? ''} onChange={action((e) => choose(e.currentTarget.value))}>
        {!standard && <option value="">{tr`System default`}</option>}
        {options.map((d, n) => <option key={d.deviceId} value={d.deviceId}>{d.label || `${label} ${n + 1}`}</option>)}
      </select>
      {children}
    </div>
  );
}

function DeviceDialog({ initial }: { initial: MediaDeviceInfo[] }) {
  const s = useSession(), [all, setAll] = useState(initial);
  const [{ call, ringing }] = useState({ call: s.calls.active, ringing: s.calls.ringing }); // when the dialog opened
  const [group] = useState(s.calls.group.active), inCall = group ?? (call === ringing ? undefined : call);
  const devices = useMemo(() => inCall?.devices ?? new CallDevices(s.settings, () => s.changed()), []);
  const { microphone, camera } = devices.tracks;
  const ofKind = (kind: MediaDeviceKind) => all.filter((d) => d.kind === kind && d.deviceId);

  function reopenMicrophone() {
    const held = s.calls.live.filter((other) => other !== call && other.held).map((other) => other.devices);
    for (const each of [devices, ...held]) void each.start('microphone');
  }

  useLayoutEffect(() => {
    if (inCall) return undefined;
    void devices.start('microphone');
    return () => devices.release();
  }, []);
  useLayoutEffect(() => {
    const update = async () => setAll(await navigator.mediaDevices.enumerateDevices());
    if (microphone) void update(); // a browser names the devices only once it has granted one
    navigator.mediaDevices.addEventListener('devicechange', update);
    return () => navigator.mediaDevices.removeEventListener('devicechange', update);
  }, [microphone]);
  useLayoutEffect(() => { if (s.calls.active !== call || s.calls.ringing !== ringing || s.calls.group.active !== group) queueMicrotask(closeDialog); }); // it would cover a new call
  return (
    <Dialog title={tr`Audio and video devices`}>
      <DeviceField name="microphone" label={tr`Microphone`} options={ofKind('audioinput')} track={microphone} onChosen={reopenMicrophone}>
        <MicrophoneLevel track={microphone} />
      </DeviceField>
      <p class="notice bad" role="alert" hidden={!!microphone || !devices.problem}>{devices.problem}</p>
      {ofKind('videoinput').length > 0 && (
        <DeviceField name="camera" label={tr`Camera`} options={ofKind('videoinput')} track={camera} onChosen={() => camera && devices.start('camera')} />
      )}
      <DeviceField name="speaker" label={tr`Speaker`} options={ofKind('audiooutput')}>
        <TestSound tone="outgoing" device={s.settings.speaker} label={tr`Speaker`} />
      </DeviceField>
      <DeviceField name="ringer" label={tr`Ringing device`} options={ofKind('audiooutput')}>
        <TestSound tone="incoming" device={s.settings.ringer} label={tr`Ringing device`} />
      </DeviceField>
      <div class="actions"><CloseButton /></div>
    </Dialog>
  );
}

export async function chooseDevices(): Promise<void> {
  openDialog(<DeviceDialog initial={await navigator.mediaDevices.enumerateDevices()} />);
}

export function DevicesButton() {
  return <button type="button" class="button" data-do="devices" onClick={action(chooseDevices)}>{tr`Audio and video devices`}</button>;
}
