// The panel of a group call above the chat, and the band of a conversation that has one.

import type { ComponentChildren } from 'preact';
import { useLayoutEffect, useRef } from 'preact/hooks';
import { duration } from '../call-log.js';
import type { Call } from '../call.js';
import { participantsOf, unreachable, type GroupCall, type Member } from '../group-call.ts';
import type { Offer } from '../group-calls.ts';
import { groupChatWith } from '../group-chats.ts';
import { otherMembers } from '../group-chat-title.ts';
import { maxParticipants } from '../muji.ts';
import { mayInvite } from '../owner.js';
import { tr, trn } from '../texts.ts';
import { chooseDevices } from './call-device-dialog.tsx';
import { Video, Voice } from './call-media.tsx';
import { isMuted } from './chat-actions.ts';
import { action } from './dialog.tsx';
import { Face } from './face.tsx';
import { openFinder } from './finder-dialog.tsx';
import { useFocusFallback, useTick } from './hooks.ts';
import { Icon, Tool } from './icon.tsx';
import { postMeeting } from './meeting-link.ts';
import { UserPicker } from './new-conversation.tsx';
import { withProgress } from './progress.tsx';
import { deferOpen, link } from './router.ts';
import { useSession } from './session.ts';
import type { Conversation, Session } from '../model.d.ts';

const nameOf = (s: Session, room: string, nick: string): string => s.people.occupantName(`${room}/${nick}`);

/** The group call that rings. A muted group chat does not. */
export function ringingGroupCall(s: Session): Offer | undefined {
  const { ringing } = s.calls.group;
  return ringing && !isMuted(s, ringing.conversation) ? ringing : undefined;
}

/** Turns a one-to-one call into the call of a group chat. */
export function extendCall(s: Session, call: Call): void {
  async function extend(jids: string[]) {
    const open = deferOpen(), jid = await withProgress(tr`Starting the group chat …`, groupChatWith(s, [call.jid, ...jids]));
    open(jid);
    await s.calls.group.extend(call, jid);
  }

  openFinder(<UserPicker label={tr`Search for people to add`} note={tr`The call moves to a group chat with ${call.name}. Your earlier messages are not shared.`}
    exclude={[call.jid]} submit={() => tr`Add to the call`} onSubmit={extend} />);
}

function addToCall(s: Session, call: GroupCall) {
  const { room } = call.invite, groupChat = s.rooms.isGroupChat(room);
  const present = participantsOf(s.rooms.at(room)).map(({ jid }) => jid);

  async function add(jids: string[]) {
    const members = groupChat ? otherMembers(s, room) : [];
    await s.rooms.invite(room, jids.filter((jid) => !members.includes(jid)));
    await call.ring();
  }

  const note = groupChat ? tr`The people you add can read the earlier messages of this group chat.` : tr`The people you add are invited to this room.`;
  openFinder(<UserPicker label={tr`Search for people to add`} note={note} exclude={present} submit={() => tr`Add to the call`} onSubmit={add} />);
}

interface TileProps { name: string, jid: string, track?: MediaStreamTrack, muted?: boolean, flags: Record<string, boolean | undefined>, status?: string, children?: ComponentChildren }

function Tile({ name, jid, track, muted, flags, status, children }: TileProps) {
  const s = useSession(), classes = Object.keys(flags).filter((flag) => flags[flag]);
  return (
    <li class={['call-tile', ...classes].join(' ')} data-name={name}>
      <Video class="call-video" label={name} track={track} />
      {!track && <Face jid={jid} name={flags.own ? s.name(jid) : name} picture={s.people.picture(jid)} />}
      <p>
        <span class="clip">{name}</span>
        {muted && <span class="call-muted" title={tr`Microphone muted`}><Icon name="mic-off" /><span class="sr">{tr`Microphone muted`}</span></span>}
        {flags.speaking && <span class="sr">{tr`Speaking`}</span>}
      </p>
      {status && <small>{status}</small>}
      {children}
    </li>
  );
}

function linkStatus(member: Member): string | undefined {
  if (unreachable(member)) return tr`No connection`;
  if (!member.link?.established) return tr`Connecting`;
  return member.link.poor ? tr`Poor connection` : undefined;
}

function MemberTile({ call, member }: { call: GroupCall, member: Member }) {
  const s = useSession(), { occupant: { nick, jid }, link: peer } = member, { room } = call.invite;
  const track = peer?.established ? peer.media.remoteTrack('video') : undefined;
  const flags = { speaking: peer?.speaking, presenting: !!track && peer?.presenting, connected: peer?.media.connected };
  return (
    <Tile name={nameOf(s, room, nick)} jid={jid || `${room}/${nick}`} track={track} muted={peer?.media.peerMuted.audio} flags={flags} status={linkStatus(member)}>
      <Voice track={peer?.media.remoteTrack('audio')} speaker={s.settings.speaker} />
    </Tile>
  );
}

function Bar({ jid, status, children }: { jid: string, status: ComponentChildren, children: ComponentChildren }) {
  const s = useSession(), name = s.name(jid);
  return (
    <div class="call-bar" role="group" aria-label={name}>
      <Face jid={jid} name={name} room={!!s.rooms.at(jid)} picture={s.people.picture(jid)} />
      <div class="call-who"><a href={link(jid)}>{name}</a><p>{status}</p></div>
      <div class="call-controls">{children}</div>
    </div>
  );
}

/** A click can move another button under the pointer, so the rest of a double click is ignored. */
const button = (name: string, label: string, classes: string, run: () => unknown) => (
  <button type="button" key={name} class={`button ${classes}`} data-do={name} onClick={action((event: MouseEvent) => event.detail < 2 && run())}>{label}</button>);

function Ringing({ offer }: { offer: Offer }) {
  const s = useSession(), { group } = s.calls, caller = s.rooms.at(offer.conversation) ? s.people.occupantName(offer.m.from, offer.m) : s.name(offer.conversation);
  return (
    <section class="call group-call" aria-label={tr`Group call`} data-state="ringing">
      <Bar jid={offer.conversation} status={<span role="alert">{tr`${caller} invites you to a group call`}</span>}>
        {button('group-answer', tr`Answer`, 'main', () => group.answer(offer, false))}
        {offer.video && button('group-answer-video', tr`Answer with video`, '', () => group.answer(offer, true))}
        {button('group-decline', tr`Decline`, 'danger', () => group.decline(offer))}
      </Bar>
    </section>
  );
}

function Ended({ call }: { call: GroupCall }) {
  const s = useSession(), dismiss = () => { call.note = ''; s.changed(); };
  const meet = async () => { dismiss(); await postMeeting(s, s.talks.get(call.conversation)); };
  return (
    <section class="call group-call" aria-label={tr`Group call`} data-state="ended">
      <Bar jid={call.conversation} status={<span role="alert">{call.note}</span>}>
        {call.full && s.commands.offers('meeting.start') && button('group-meeting', tr`Start a meeting`, 'main', meet)}
        {button('group-dismiss', tr`Close`, '', dismiss)}
      </Bar>
    </section>
  );
}

function Controls({ call, panel }: { call: GroupCall, panel: HTMLElement | null }) {
  const s = useSession(), { devices } = call, { tracks } = devices, room = s.rooms.at(call.invite.room);
  const muted = devices.muted || !tracks.microphone, joined = call.state === 'joined';
  const canShare = s.calls.screenSharing && 'getDisplayMedia' in navigator.mediaDevices;
  const canAdd = call.invite.room === call.conversation && room && mayInvite(room) && call.members.size + 1 < maxParticipants;
  const tool = (name: string, label: string, icon: string, pressed: boolean | undefined, run: () => unknown) => (
    <Tool key={name} icon={icon} label={label} data-do={name} aria-pressed={pressed} onClick={action(run)} />);

  return <>
    {joined && [
      tool('group-mute', tr`Mute microphone`, muted ? 'mic-off' : 'mic', muted, () => devices.mute(!muted)),
      tool('group-camera', tr`Camera`, 'camera', !!tracks.camera, () => (tracks.camera ? devices.stop('camera') : devices.start('camera'))),
      (canShare || !!tracks.screen) && tool('group-screen', tr`Share screen`, 'screen', !!tracks.screen, () => (tracks.screen ? devices.stop('screen') : call.shareScreen())),
      canAdd && tool('group-add', tr`Add person`, 'add-people', undefined, () => addToCall(s, call)),
      tool('group-devices', tr`Audio and video devices`, 'sliders', undefined, chooseDevices),
      document.fullscreenEnabled
        && tool('group-fullscreen', tr`Full screen`, 'expand', !!document.fullscreenElement, () => (document.fullscreenElement ? document.exitFullscreen() : panel?.requestFullscreen())),
    ]}
    {button('group-leave', tr`Leave call`, 'danger main', () => s.calls.group.leave())}
  </>;
}

function activity(call: GroupCall): string {
  if (call.state !== 'joined') return tr`Starting the call…`;
  if (call.devices.tracks.screen) return tr`You are sharing your screen`;
  return call.members.size ? trn(call.members.size + 1, '{} person in the call', '{} people in the call') : tr`Waiting for others to join…`;
}

function Joined({ call }: { call: GroupCall }) {
  const s = useSession(), panel = useRef<HTMLElement>(null), { since, devices } = call, members = [...call.members.values()];
  const camera = devices.tracks.screen ? undefined : devices.tracks.camera;
  const video = !!camera || members.some(({ link: peer }) => peer?.established && peer.media.remoteTrack('video'));
  const focus = () => panel.current?.querySelector('a')?.focus();

  useTick(since ? 1000 - (Date.now() - since) % 1000 : undefined);
  useFocusFallback(panel, focus);
  useLayoutEffect(() => { if (document.activeElement === document.body) focus(); }, []); // the button that began the call is gone

  const status = <><span role="status">{activity(call)}</span>{since > 0 && <span role="timer">{` · ${duration(Date.now() - since)}`}</span>}</>;
  return (
    <section ref={panel} class="call group-call" aria-label={tr`Group call`} data-state={call.state}>
      <ul class={video ? 'call-tiles with-video' : 'call-tiles'} data-count={members.length + 1} hidden={!since}>
        {members.map((member) => <MemberTile key={member.occupant.nick} call={call} member={member} />)}
        <Tile name={tr`You`} jid={s.me} track={camera} muted={devices.muted || !devices.tracks.microphone} flags={{ own: true }} />
      </ul>
      <Bar jid={call.conversation} status={status}><Controls call={call} panel={panel.current} /></Bar>
      <p class="call-problem" role="alert">{devices.problem || null}</p>
    </section>
  );
}

export function GroupCallPanel() {
  const s = useSession(), { latest } = s.calls.group, offer = ringingGroupCall(s);
  if (latest && !latest.ended) return <Joined call={latest} />;
  if (offer) return <Ringing offer={offer} />;
  return latest?.note ? <Ended call={latest} /> : null;
}

/** The buttons in a room's header that start its call. */
export function GroupCallButtons({ s, talk: { jid } }: { s: Session, talk: Conversation }) {
  const { group } = s.calls, room = s.rooms.at(jid);
  if (!room || !group.canJoin(jid) || participantsOf(room).length) return null;
  return <>
    <Tool icon="phone" label={tr`Voice call`} data-do="group-voice" onClick={action(() => group.start(jid, false))} />
    <Tool icon="camera" label={tr`Video call`} data-do="group-video" onClick={action(() => group.start(jid, true))} />
  </>;
}

/** Shows who is in a conversation's call. */
export function GroupCallBand({ s, talk: { jid } }: { s: Session, talk: Conversation }) {
  const { group } = s.calls, room = s.rooms.at(jid), elsewhere = group.elsewhere(jid);
  const names = participantsOf(room?.here ? room : undefined).map(({ nick }) => nameOf(s, jid, nick));
  if ((!names.length && !elsewhere) || group.active?.conversation === jid) return null;

  const join = () => (names.length || !elsewhere ? group.start(jid, false) : group.answer(elsewhere, false));
  return (
    <p class="band call-band" role="status">
      <Icon name="phone" />
      <span>{names.length ? tr`In the call: ${names.join(', ')}` : tr`Group call`}</span>
      {group.canJoin(jid) && button('group-join', tr`Join`, 'small main', join)}
    </p>
  );
}
