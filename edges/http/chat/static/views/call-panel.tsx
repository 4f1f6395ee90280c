// The call panel above the chat, and the call buttons of a conversation.

import { signal } from '@preact/signals';
import type { RefObject } from 'preact';
import { useLayoutEffect, useRef } from 'preact/hooks';
import { duration } from '../call-log.js';
import type { Call } from '../call.js';
import { closeCallNotification, notifyCall } from './notify.ts';
import { PhoneCall } from '../phone-call.ts';
import { isPhone } from '../phone-numbers.ts';
import { playTone } from '../ringtone.js';
import { tr } from '../texts.ts';
import { chooseDevices } from './call-device-dialog.tsx';
import { action } from './dialog.tsx';
import { Face } from './face.tsx';
import { useFocusFallback, useTick } from './hooks.ts';
import { Tool } from './icon.tsx';
import { offerTransfer, Tones } from './phone-controls.tsx';
import { link } from './router.ts';
import { useSession } from './session.ts';
import type { Conversation, Session } from '../model.d.ts';

/** The call that the user has just placed. Its button disappears, so the panel takes the focus. */
const placed = signal<Call>();
/** The call whose keypad is open. */
const keypad = signal<Call>();

export function placeCall(s: Session, jid: string, video: boolean, name?: string): Promise<void> {
  const placing = s.calls.place(jid, video, name);
  placed.value = s.calls.latest;
  return placing;
}

export function CallButtons({ s, talk: { jid, room } }: { s: Session, talk: Conversation }) {
  if (room || s.calls.active || !s.calls.canCall(jid)) return null;
  const place = (video: boolean) => action(() => placeCall(s, jid, video));
  return <>
    <Tool icon="phone" label={tr`Voice call`} data-do="call-voice" onClick={place(false)} />
    {!isPhone(jid) && <Tool icon="camera" label={tr`Video call`} data-do="call-video" onClick={place(true)} />}
  </>;
}

function activity(call: Call): string {
  if (call.devices.tracks.screen) return tr`You are sharing your screen`;
  if (!(call instanceof PhoneCall)) return tr`In a call`;
  return call.transferring ? tr`Transferring…` : call.held ? tr`On hold` : call.peerHeld ? tr`The other party has put you on hold` : tr`In a call`;
}

const status = (call: Call): string => ({
  starting: tr`Starting the call…`,
  calling: call.alerting ? tr`Ringing…` : tr`Calling…`,
  ringing: call.answering ? tr`Starting the call…` : call.video ? tr`Incoming video call` : tr`Incoming voice call`,
  connecting: tr`Connecting`,
  connected: [activity(call), call.media?.peerMuted.audio && tr`Their microphone is muted`].filter(Boolean).join(' · '),
  reconnecting: tr`Reconnecting…`,
  ended: call.note,
})[call.phase];

function controls(s: Session, call: Call, panel: RefObject<HTMLElement | null>) {
  const { state, devices } = call, { tracks } = devices;
  const inCall = (run: () => unknown) => action(() => !call.ended && run());
  const button = (name: string, label: string, classes: string, run: () => unknown) => (
    <button type="button" key={name} class={`button ${classes}`} data-do={name} onClick={inCall(run)}>{label}</button>);
  const tool = (name: string, label: string, icon: string, pressed: boolean | undefined, run: () => unknown) => (
    <Tool key={name} icon={icon} label={label} data-do={name} aria-pressed={pressed} onClick={inCall(run)} />);

  if (state === 'ended') {
    const dismiss = action(() => { call.note = ''; s.changed(); });
    return [<button type="button" key="call-dismiss" class="button" data-do="call-dismiss" onClick={dismiss}>{tr`Close`}</button>];
  }
  const hangUp = button('call-end', tr`Hang up`, 'danger main', () => call.hangUp());
  if (state === 'starting') return [hangUp];
  if (state === 'ringing') {
    return [
      button('call-answer', tr`Answer`, 'main', () => call.answer(false)),
      call.video && button('call-answer-video', tr`Answer with video`, '', () => call.answer(true)),
      button('call-end', tr`Decline`, 'danger', () => call.hangUp()),
    ];
  }
  const muted = !tracks.microphone?.enabled, fullscreen = !!document.fullscreenElement;
  const canShare = call.since > 0 && s.calls.screenSharing && 'getDisplayMedia' in navigator.mediaDevices;
  const mute = tool('call-mute', tr`Mute microphone`, muted ? 'mic-off' : 'mic', muted, () => devices.mute(!!tracks.microphone?.enabled));
  const settings = tool('call-devices', tr`Audio and video devices`, 'sliders', undefined, chooseDevices);
  if (call instanceof PhoneCall) {
    return [
      mute,
      call.takesTones && tool('call-keypad', tr`Keypad`, 'keypad', keypad.value === call, () => { keypad.value = keypad.value === call ? undefined : call; }),
      call.since > 0 && tool('call-hold', tr`Hold`, 'hold', call.held, () => call.hold(!call.held)),
      call.since > 0 && !call.transferring && tool('call-transfer', tr`Transfer`, 'transfer', undefined, () => offerTransfer(call)),
      settings,
      hangUp,
    ];
  }
  return [
    mute,
    tool('call-camera', tr`Camera`, 'camera', !!tracks.camera, () => (tracks.camera ? devices.stop('camera') : devices.start('camera'))),
    (canShare || !!tracks.screen)
      && tool('call-screen', tr`Share screen`, 'screen', !!tracks.screen, () => (tracks.screen ? devices.stop('screen') : call.shareScreen())),
    settings,
    document.fullscreenEnabled && (fullscreen || !!call.media?.remoteTrack('video'))
      && tool('call-fullscreen', tr`Full screen`, 'expand', fullscreen, () => (document.fullscreenElement ? document.exitFullscreen() : panel.current?.requestFullscreen())),
    hangUp,
  ];
}

function useTrack<E extends HTMLMediaElement>(track: MediaStreamTrack | undefined) {
  const element = useRef<E>(null);
  useLayoutEffect(() => { if (element.current) element.current.srcObject = track ? new MediaStream([track]) : null; }, [track]);
  return element;
}

function Video({ track, class: classes, label }: { track?: MediaStreamTrack, class: string, label: string }) {
  return <video ref={useTrack<HTMLVideoElement>(track)} class={classes} aria-label={label} hidden={!track} autoplay playsInline muted />;
}

/** Plays the other user's voice. An unplugged speaker falls back to the default one. */
function Voice({ track, speaker = '' }: { track?: MediaStreamTrack, speaker?: string }) {
  const audio = useTrack<HTMLAudioElement>(track);
  useLayoutEffect(() => {
    if (!track) return undefined;
    const select = () => { audio.current?.setSinkId?.(speaker).catch(() => audio.current?.setSinkId('')).catch(() => {}); };
    select();
    navigator.mediaDevices.addEventListener('devicechange', select);
    return () => navigator.mediaDevices.removeEventListener('devicechange', select);
  }, [track, speaker]);
  return <audio ref={audio} hidden={!track} autoplay />;
}

/** Shows a notification while a call rings, and another if it is missed. */
function useCallAlert(s: Session, ringing: Call | undefined) {
  useLayoutEffect(() => {
    if (!ringing) return undefined;
    const { jid, id } = ringing;
    notifyCall(ringing, 'ringing', status(ringing));
    return () => {
      const entry = s.talks.all.get(jid)?.messages.findLast((m) => m.call?.id === id);
      if (entry?.outcome === 'missed') notifyCall(ringing, 'missed', entry.text ?? ''); else closeCallNotification(jid);
    };
  }, [ringing]);
}

export function CallPanel() {
  const s = useSession(), call: Call | undefined = s.calls.latest, panel = useRef<HTMLElement>(null);
  const active = call?.ended ? undefined : call, shown = active ?? (call?.note ? call : undefined);
  const ringing = active?.state === 'ringing' && !active.answering ? active : undefined;
  const tone = ringing ? 'incoming' : active?.ringback ? 'outgoing' : undefined;
  const remote = active?.media?.remoteTrack('video'), camera = active?.devices.tracks.screen ? undefined : active?.devices.tracks.camera;
  const focus = () => (panel.current?.querySelector('a') ?? document.querySelector<HTMLElement>('#text'))?.focus();

  useCallAlert(s, ringing);
  useTick(active?.since ? 1000 - (Date.now() - active.since) % 1000 : undefined);
  useFocusFallback(panel, focus);
  useLayoutEffect(() => { if (call && placed.value === call) focus(); }, [placed.value]);
  useLayoutEffect(() => { playTone(tone); return () => playTone(undefined); }, [tone]);
  useLayoutEffect(() => { if (!active && panel.current && document.fullscreenElement === panel.current) void document.exitFullscreen(); }, [active]);

  return <>
    <p class="sr" id="call-alert" role="alert">{ringing && `${status(ringing)}: ${ringing.name}`}</p>
    <section ref={panel} class="call" aria-label={tr`Call`} data-state={call?.phase ?? 'ended'} hidden={!shown}>
      <div class="call-stage" hidden={!remote && !camera}>
        <Video class="call-remote" label={tr`The other user’s video`} track={remote} />
        <Video class="call-self" label={tr`Your camera`} track={camera} />
      </div>
      <div class="call-bar">
        {shown && <>
          <Face jid={shown.jid} name={shown.name} picture={s.people.picture(shown.jid)} />
          <div class="call-who">
            <a href={link(shown.jid)}>{shown.name}</a>
            <p><span role="status">{status(shown)}</span>{!!active?.since && <span role="timer">{` · ${duration(Date.now() - active.since)}`}</span>}</p>
          </div>
          <div class="call-controls">{controls(s, shown, panel)}</div>
        </>}
      </div>
      {active instanceof PhoneCall && active.takesTones && keypad.value === active && <Tones call={active} />}
      <p class="call-problem" role="alert">{active?.devices.problem || null}</p>
      <Voice track={active?.media?.remoteTrack('audio')} speaker={s.settings.speaker} />
    </section>
  </>;
}
