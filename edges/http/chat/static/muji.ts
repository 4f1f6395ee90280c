// The stanzas of a group call: Multiparty Jingle (XEP-0272) in room presence, and Call Invites (XEP-0482).

import { child, ns, xml } from './xml.js';

/** The server enforces it. */
export const maxParticipants = 8;

/** Dino 0.4 knows only this predecessor of XEP-0482, and later versions send both. */
const earlierInvites = 'urn:xmpp:call-message:1';
const earlierNames: Record<string, string> = { invite: 'propose', left: 'finish' };

export type Stage = 'preparing' | 'ready';
export type Step = 'invite' | 'accept' | 'reject' | 'retract' | 'left';

/** room is where the call takes place. Other clients create a room for each call. */
export interface Invite { id: string, room: string, video: boolean }

/** How far an occupant has joined the room's call. */
export function stageIn(presence: Element): Stage | undefined {
  const muji: Element | null = child(presence, 'muji', ns.muji);
  if (!muji) return undefined;
  return child(muji, 'preparing') ? 'preparing' : 'ready';
}

/** The child of a participant's presence. Each pair negotiates its codecs, so it names only those that all browsers have. */
export function mujiElement(stage: Stage): unknown {
  const content = (media: string, codec: unknown) => (
    xml`<content xmlns='${ns.jingle}' creator='initiator' name='${media}'><description xmlns='${ns.rtp}' media='${media}'>${codec}</description></content>`);
  const contents = [
    content('audio', xml`<payload-type id='111' name='opus' clockrate='48000' channels='2'/>`),
    content('video', xml`<payload-type id='96' name='VP8' clockrate='90000'/>`),
  ];
  return xml`<muji xmlns='${ns.muji}'>${stage === 'preparing' ? xml`<preparing/>` : contents}</muji>`;
}

/** The element of a step in a message, in either namespace. */
export function stepIn(message: Element | undefined, step: Step): Element | null {
  return child(message, step, ns.callInvites) ?? child(message, earlierNames[step] ?? step, earlierInvites);
}

export function readInvite(message: Element | undefined): Invite | undefined {
  const invite = stepIn(message, 'invite'), id = invite?.getAttribute('id');
  const room: string = child(invite, 'muji', ns.muji)?.getAttribute('room') ?? '';
  if (!invite || !id || !/^[^@/\s]+@[^@/\s]+$/.test(room)) return undefined;
  return { id, room: room.toLowerCase(), video: invite.getAttribute('video') === 'true' };
}

/** The children of a message with a step. */
export function stepElements(step: Step, { id, room, video }: Invite): unknown {
  const attributes = step === 'invite' && xml` video='${String(video)}' multi='true'`;
  const method = (step === 'invite' || step === 'accept') && xml`<muji xmlns='${ns.muji}' room='${room}'/>`;
  const element = (name: string, namespace: string) => xml`<${name} xmlns='${namespace}' id='${id}'${attributes}>${method}</${name}>`;
  return [element(step, ns.callInvites), element(earlierNames[step] ?? step, earlierInvites), xml`<store xmlns='${ns.hints}'/>`];
}
