// The dialog that selects the microphone, camera and speaker of a call.

import { useLayoutEffect, useState } from 'preact/hooks';
import { tr } from '../texts.ts';
import { action, CloseButton, closeDialog, Dialog, openDialog } from './dialog.tsx';
import { useSession } from './session.ts';
import type { Session } from '../model.d.ts';

type Name = 'microphone' | 'camera' | 'speaker';

function DeviceField({ s, name, label, options }: { s: Session, name: Name, label: string, options: MediaDeviceInfo[] }) {
  if (!options.length) return null;
  const devices = s.calls.active?.devices;
  const inUse = (name === 'speaker' ? undefined : devices?.tracks[name]?.getSettings().deviceId) ?? s.settings[name];
  const choose = (id: string) => {
    s.set({ [name]: id });
    if (name === 'microphone' || (name === 'camera' && devices?.tracks.camera)) void devices?.start(name);
  };
  return (
    <div class="field call-devices">
      <label for={`call-${name}`}>{label}</label>
      <select id={`call-${name}`} name={name} value={(options.find((d) => d.deviceId === inUse) ?? options[0]).deviceId} onChange={action((e) => choose(e.currentTarget.value))}>
        {options.map((d, n) => <option key={d.deviceId} value={d.deviceId}>{d.label || `${label} ${n + 1}`}</option>)}
      </select>
    </div>
  );
}

function DeviceDialog({ initial }: { initial: MediaDeviceInfo[] }) {
  const s = useSession(), [all, setAll] = useState(initial);
  const ofKind = (kind: MediaDeviceKind) => all.filter((d) => d.kind === kind && d.deviceId);
  useLayoutEffect(() => {
    const update = async () => setAll(await navigator.mediaDevices.enumerateDevices());
    navigator.mediaDevices.addEventListener('devicechange', update);
    return () => navigator.mediaDevices.removeEventListener('devicechange', update);
  }, []);
  useLayoutEffect(() => { if (!s.calls.active) queueMicrotask(closeDialog); });
  return (
    <Dialog title={tr`Audio and video devices`}>
      <DeviceField s={s} name="microphone" label={tr`Microphone`} options={ofKind('audioinput')} />
      <DeviceField s={s} name="camera" label={tr`Camera`} options={ofKind('videoinput')} />
      <DeviceField s={s} name="speaker" label={tr`Speaker`} options={ofKind('audiooutput')} />
      <div class="actions"><CloseButton /></div>
    </Dialog>
  );
}

export async function chooseDevices(): Promise<void> {
  openDialog(<DeviceDialog initial={await navigator.mediaDevices.enumerateDevices()} />);
}
