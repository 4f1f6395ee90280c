// The call panel above the chat, and the call buttons of a conversation.

import { signal } from '@preact/signals';
import type { ComponentChildren, RefObject } from 'preact';
import { useLayoutEffect, useRef } from 'preact/hooks';
import { duration, forwardedBy } from '../call-log.js';
import type { Call } from '../call.js';
import { closeCallNotification, notifyCall } from './notify.ts';
import { PhoneCall } from '../phone-call.ts';
import { isPhone } from '../phone-numbers.ts';
import { tr } from '../texts.ts';
import { chooseDevices } from './call-device-dialog.tsx';
import { Video, Voice } from './call-media.tsx';
import { useCallTone } from './call-tone.ts';
import { action } from './dialog.tsx';
import { Face } from './face.tsx';
import { extendCall, GroupCallButtons, GroupCallPanel, ringingGroupCall } from './group-call-panel.tsx';
import { useFocusFallback, useTick } from './hooks.ts';
import { Tool } from './icon.tsx';
import { offerTransfer, Tones } from './phone-controls.tsx';
import { placeCall, placed } from './place-call.ts';
import { link } from './router.ts';
import { useSession } from './session.ts';
import type { Conversation, Session } from '../model.d.ts';

/** The call whose keypad is open. */
const keypad = signal<Call>();

export function CallButtons({ s, talk }: { s: Session, talk: Conversation }) {
  const { jid, room } = talk;
  if (room) return <GroupCallButtons s={s} talk={talk} />;
  if (!s.calls.hasRoomFor(jid) || !s.calls.canCall(jid)) return null;
  const place = (video: boolean) => action(() => placeCall(s, jid, video));
  return <>
    <Tool icon="phone" label={tr`Voice call`} data-do="call-voice" onClick={place(false)} />
    {!isPhone(jid) && <Tool icon="camera" label={tr`Video call`} data-do="call-video" onClick={place(true)} />}
  </>;
}

function activity(call: Call): string {
  if (call.devices.tracks.screen) return tr`You are sharing your screen`;
  if (call instanceof PhoneCall && call.transferring) return tr`Transferring…`;
  return call.held ? tr`On hold` : call.peerHeld ? tr`The other party has put you on hold` : tr`In a call`;
}

const status = (call: Call): string => ({
  starting: tr`Starting the call…`,
  calling: call.alerting ? tr`Ringing…` : tr`Calling…`,
  ringing: call.answering ? tr`Starting the call…` : call.video ? tr`Incoming video call` : tr`Incoming voice call`,
  connecting: tr`Connecting`,
  connected: [activity(call), call.media?.peerMuted.audio && !call.peerHeld && tr`Their microphone is muted`].filter(Boolean).join(' · '),
  reconnecting: tr`Reconnecting…`,
  ended: call.note,
})[call.phase];

/** A click can move another call's button under the pointer, so the rest of a double click is ignored. */
const singleClick = (handle: (event: Event) => void) => (event: MouseEvent) => { if (event.detail < 2) handle(event); };

function controls(s: Session, call: Call, panel: RefObject<HTMLElement | null>) {
  const { state, devices } = call, { tracks } = devices, { active } = s.calls;
  const inCall = (run: () => unknown) => action(() => !call.ended && run());
  const button = (name: string, label: string, classes: string, run: () => unknown) => (
    <button type="button" key={name} class={`button ${classes}`} data-do={name} onClick={singleClick(inCall(run))}>{label}</button>);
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
      button('call-answer', call === active || active?.held ? tr`Answer` : tr`Hold and answer`, 'main', () => s.calls.answer(call, false)),
      call.video && button('call-answer-video', tr`Answer with video`, '', () => s.calls.answer(call, true)),
      button('call-end', tr`Decline`, 'danger', () => call.hangUp()),
    ];
  }
  if (call !== active) {
    const consultation = s.calls.live.find((c): c is PhoneCall => c instanceof PhoneCall && c.since > 0 && !!c.consultsFor?.transferable);
    return [
      consultation && button('call-complete', tr`Complete transfer`, 'main', () => consultation.consultsFor?.transfer(consultation)),
      !!active?.since && button('call-swap', tr`Swap`, '', () => s.calls.switchTo(call)),
      button('call-end', tr`Hang up`, 'danger', () => call.hangUp()),
    ];
  }
  const muted = devices.muted || !tracks.microphone, fullscreen = !!document.fullscreenElement;
  const canShare = call.since > 0 && s.calls.screenSharing && 'getDisplayMedia' in navigator.mediaDevices;
  const mute = tool('call-mute', tr`Mute microphone`, muted ? 'mic-off' : 'mic', muted, () => devices.mute(!muted));
  const settings = tool('call-devices', tr`Audio and video devices`, 'sliders', undefined, chooseDevices);
  const hold = tool('call-hold', tr`Hold`, 'hold', call.held, () => s.calls.hold(call, !call.held));
  if (call instanceof PhoneCall) {
    return [
      mute,
      call.takesTones && tool('call-keypad', tr`Keypad`, 'keypad', keypad.value === call, () => { keypad.value = keypad.value === call ? undefined : call; }),
      call.since > 0 && hold,
      call.transferable && tool('call-transfer', tr`Transfer`, 'transfer', undefined, () => offerTransfer(call)),
      settings,
      hangUp,
    ];
  }
  if (call.held) return [mute, hold, settings, hangUp];
  return [
    mute,
    tool('call-camera', tr`Camera`, 'camera', !!tracks.camera, () => (tracks.camera ? devices.stop('camera') : devices.start('camera'))),
    (canShare || !!tracks.screen)
      && tool('call-screen', tr`Share screen`, 'screen', !!tracks.screen, () => (tracks.screen ? devices.stop('screen') : call.shareScreen())),
    call.since > 0 && s.calls.live.length === 1 && !s.calls.group.active && tool('call-add', tr`Add person`, 'add-people', undefined, () => extendCall(s, call)),
    settings,
    document.fullscreenEnabled && (fullscreen || !!call.media?.remoteTrack('video'))
      && tool('call-fullscreen', tr`Full screen`, 'expand', fullscreen, () => (document.fullscreenElement ? document.exitFullscreen() : panel.current?.requestFullscreen())),
    hangUp,
  ];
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

function CallBar({ call, second, children }: { call: Call, second?: boolean, children: ComponentChildren }) {
  const s = useSession(), since = call.ended ? 0 : call.since, forwarded = forwardedBy(s.calls.softphone.entry(call.jid, call.id)?.call);
  useTick(since ? 1000 - (Date.now() - since) % 1000 : undefined);
  return (
    <div class={second ? 'call-bar call-second' : 'call-bar'} role="group" aria-label={call.name} data-phase={call.phase}>
      <Face jid={call.jid} name={call.name} picture={s.people.picture(call.jid)} />
      <div class="call-who">
        <a href={link(call.jid)}>{call.name}</a>
        {forwarded && <p>{forwarded}</p>}
        <p><span role="status">{status(call)}</span>{since > 0 && <span role="timer">{` · ${duration(Date.now() - since)}`}</span>}</p>
      </div>
      <div key={call.id} class="call-controls">{children}</div>
    </div>
  );
}

export function CallPanel() {
  const s = useSession(), { latest: call, active, listed } = s.calls, panel = useRef<HTMLElement>(null);
  const shown = listed.at(0), second = listed.at(1), heard = active?.held ? undefined : active;
  const ringing = s.calls.ringing?.answering ? undefined : s.calls.ringing;
  const remote = heard?.media?.remoteTrack('video'), camera = active?.devices.tracks.screen ? undefined : active?.devices.tracks.camera;
  const focus = () => (panel.current?.querySelector('a') ?? document.querySelector<HTMLElement>('#text'))?.focus();

  useCallAlert(s, ringing);
  useCallTone(s, ringing ?? ringingGroupCall(s));
  useFocusFallback(panel, focus);
  useLayoutEffect(() => { if (call && placed.value === call) focus(); }, [placed.value]);
  useLayoutEffect(() => { if (!active && panel.current && document.fullscreenElement === panel.current) void document.exitFullscreen(); }, [active]);

  return <>
    <p class="sr" id="call-alert" role="alert">{ringing && `${status(ringing)}: ${ringing.name}`}</p>
    <section ref={panel} class="call" aria-label={tr`Call`} data-state={call?.phase ?? 'ended'} hidden={!shown}>
      <div class="call-stage" hidden={!remote && !camera}>
        <Video class="call-remote" label={tr`The other user’s video`} track={remote} />
        <Video class="call-self" label={tr`Your camera`} track={camera} />
      </div>
      {shown && <CallBar call={shown}>{controls(s, shown, panel)}</CallBar>}
      {active instanceof PhoneCall && active.takesTones && keypad.value === active && <Tones key={active.id} call={active} />}
      <p class="call-problem" role="alert">{active?.devices.problem || null}</p>
      {second && <>
        <CallBar call={second} second>{controls(s, second, panel)}</CallBar>
        <p class="call-problem" role="alert">{(!second.ended && second.devices.problem) || null}</p>
      </>}
      <Voice track={heard?.media?.remoteTrack('audio')} speaker={s.settings.speaker} />
    </section>
    <GroupCallPanel />
  </>;
}
