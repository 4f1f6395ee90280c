// What the user can do with a message.

import { compositionOf } from '../composition.ts';
import { emojiKey } from '../emoji.ts';
import { authorName, isPinned, reactionsOf, referenceID } from '../message-facts.ts';
import { linkTo, referenceTo } from '../message-references.ts';
import { isAlias } from '../names.js';
import { outgoing } from '../outgoing.ts';
import { mayModerate, moderate, onlyReads, permitted } from '../owner.js';
import { setPinned } from '../pins.js';
import { save } from '../saved-messages.ts';
import { summary } from '../summary.ts';
import { tr } from '../texts.ts';
import type { Message } from '../timeline.js';
import { CloseButton, Dialog, Field, Form, openDialog } from './dialog.tsx';
import { pickEmoji } from './emoji-picker.tsx';
import { openFinder } from './finder-dialog.tsx';
import { ForwardPicker } from './forward.tsx';
import { fieldOf } from './message-field.ts';
import { LinkDialog } from './message-links.tsx';
import { selection, windowOf } from './message-window.ts';
import { showDone } from './progress.tsx';
import { RetractionDialog } from './retraction.tsx';
import type { Conversation, Session } from '../model.d.ts';

export interface Target { s: Session, talk: Conversation, m: Message }

export interface MessageAction {
  /** The data-do attribute of its button. */
  name: string;
  label: string;
  icon: string;
  /** The key that runs it on the focused message. */
  key?: string;
  run: (target: Target) => unknown;
}

/** Moves the focus from a button that may disappear to its message, where a dialog also returns it. */
function focusMessage({ s, talk, m }: Target) {
  const el = windowOf(s, talk).element(m.key);
  el?.focus({ preventScroll: true });
  selection.value = el?.matches(':focus-visible') ? { key: m.key } : undefined;
}

function compose({ s, talk, m }: Target, start: 'startReply' | 'startEdit') {
  selection.value = undefined;
  compositionOf(s, talk)[start](m);
  fieldOf(s, talk).focus();
}

export function toggleReaction(target: Target, emoji: string): void {
  const { s, talk, m } = target, own = m.reactions?.get('me') ?? [];
  const others = own.filter((other) => emojiKey(other) !== emojiKey(emoji));
  focusMessage(target);
  s.talks.say(talk, { reacts: { id: referenceID(talk, m), with: others.length < own.length ? others : [...own, emoji] } });
}

export function reactWithAny(target: Target): void {
  focusMessage(target);
  pickEmoji(target.s, (emoji) => toggleReaction(target, emoji));
}

function showReactions(target: Target) {
  focusMessage(target);
  openDialog(
    <Dialog title={tr`Who reacted`}>
      <ul class="entries reactors" tabIndex={0} aria-label={tr`Who reacted`}>
        {reactionsOf(target.s, target.talk, target.m).map(({ emoji, names }) => <li><b>{emoji}</b><span>{names.join(', ')}</span></li>)}
      </ul>
      <div class="actions"><CloseButton /></div>
    </Dialog>,
  );
}

function togglePin(target: Target) {
  const { s, talk, m } = target;
  focusMessage(target);
  return setPinned(s, talk.jid, m.sid ?? '', !isPinned(s, talk, m));
}

function confirmRetraction(target: Target) {
  focusMessage(target);
  openDialog(<RetractionDialog {...target} />);
}

function pickRecipient(target: Target) {
  focusMessage(target);
  openFinder(<ForwardPicker talk={target.talk} m={target.m} />);
}

async function saveMessage(target: Target) {
  focusMessage(target);
  await save(target.s, await referenceTo(target.talk, target.m));
  showDone(tr`Message saved`);
}

async function showLink(target: Target) {
  const { s, talk, m } = target;
  focusMessage(target);

  const url = await linkTo(s, talk, m);
  if (s.open === talk) openDialog(<LinkDialog url={url} />);
}

function confirmModeration(target: Target) {
  const { s, talk, m } = target;
  focusMessage(target);
  openDialog(
    <Dialog title={tr`Remove this message for everyone?`}>
      <Form submit={tr`Remove message`} data-do="moderate-now" onSubmit={(data) => moderate(s, talk.jid, m.sid ?? '', String(data.get('reason')).trim())}>
        <p class="excerpt"><b>{authorName(s, talk, m)}:</b> {summary(m)}</p>
        <Field id="moderation-reason" name="reason" label={tr`Reason (optional, shown in the room)`} maxLength={200} />
      </Form>
    </Dialog>,
  );
}

export function actionsOf({ s, talk, m }: Target): MessageAction[] {
  if (m.gone || m.update?.retracts || m.call || m.state === 'failed' || m.state === 'sending' || isAlias(talk.jid)) return [];
  const room = m.sid ? s.rooms.at(talk.jid) : undefined;
  const shareable = !m.notice && m.state !== 'waiting', writable = !s.rooms.at(talk.jid)?.problem && !onlyReads(s.rooms.at(talk.jid));
  const all: [offered: unknown, MessageAction][] = [
    [writable, { name: 'reply', label: tr`Reply`, icon: 'reply', key: 'r', run: (target) => compose(target, 'startReply') }],
    [writable, { name: 'react', label: tr`React`, icon: 'smile', key: 'e', run: () => { selection.value = { key: m.key, reacting: true }; } }],
    [reactionsOf(s, talk, m).length, { name: 'reactors', label: tr`Who reacted`, icon: 'people', run: showReactions }],
    [room?.pins && permitted(room, 'pin'), { name: 'pin', label: isPinned(s, talk, m) ? tr`Unpin` : tr`Pin`, icon: 'pin', key: 'p', run: togglePin }],
    [shareable, { name: 'forward', label: tr`Forward message`, icon: 'forward', run: pickRecipient }],
    [shareable, { name: 'save', label: tr`Save message`, icon: 'bookmark', run: saveMessage }],
    [shareable, { name: 'message-link', label: tr`Link to this message`, icon: 'link', run: showLink }],
    [writable && m.mine && !m.file && !m.notice && !m.forwarded, { name: 'edit', label: tr`Edit`, icon: 'pen', run: (target) => compose(target, 'startEdit') }],
    [m.mine, { name: 'retract', label: tr`Delete for everyone`, icon: 'undo', run: confirmRetraction }],
    [!m.mine && room && mayModerate(room), { name: 'moderate', label: tr`Remove message`, icon: 'undo', run: confirmModeration }],
  ];
  return all.filter(([offered]) => offered).map(([, offer]) => offer);
}

/** The message of a file that is not uploaded yet. */
type Upload = Message & { blob?: File };

export function resend({ s, talk, m }: Target): void {
  if ((m as Upload).blob) s.uploads.send(m); else s.talks.retry(talk, m, { ...outgoing(s, talk, m.text ?? '', { original: m }), forwarded: m.forwarded });
  s.changed();
}

/** Removes a message that was not sent. Its text returns to the draft. */
export function discard({ s, talk, m }: Target): void {
  const { blob, text } = m as Upload;
  if (blob) s.uploads.stop(m); else s.talks.drop(talk, m);
  if (!text || m.forwarded) return;
  s.talks.restoreDraft(talk.jid, text);
  fieldOf(s, talk).focus();
}
