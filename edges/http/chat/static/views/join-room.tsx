// Joining and leaving MUC rooms.

import { leaveGroupChat } from '../group-chats.ts';
import { requireConnection } from '../stream.js';
import { tr } from '../texts.ts';
import { CloseButton, Dialog, Field, Form, action, closeDialog, confirmAction, openDialog, showProblem } from './dialog.tsx';
import { closeFinder } from './finder-dialog.tsx';
import { withProgress } from './progress.tsx';
import { deferOpen, replaceConversation } from './router.ts';
import { currentSession, session } from './session.ts';

/** Joins, opens and bookmarks a room. Returns false if the password is missing or wrong. */
async function join(jid: string, name: string | undefined, password: string | undefined, open: (jid: string) => void): Promise<boolean> {
  const s = session(), { rooms } = s, known = !!rooms.at(jid);
  if (!rooms.joined(jid)) {
    requireConnection(s.stream);
    const joining = rooms.enter(jid, { name: rooms.isGroupChat(jid) ? undefined : name, password, persistent: rooms.memberships.has(jid) || undefined });
    try {
      await withProgress(tr`Joining ${s.name(jid)} …`, joining);
    } catch (error) {
      if (!known) rooms.leave(jid);
      if ((error as { condition?: string }).condition !== 'not-authorized') throw error;
      return false;
    }
  }
  open(jid);
  await rooms.save(jid);
  return true;
}

/** Joins a room, and asks for its password if it has one. */
export async function joinRoom(jid: string, name?: string): Promise<void> {
  const s = session();
  closeFinder();
  closeDialog();
  if (await join(jid, name, s.rooms.invitations.get(jid)?.password, deferOpen()) || s !== currentSession.peek()) return;
  openDialog(<Password jid={jid} name={name} />);
}

function Password({ jid, name }: { jid: string, name?: string }) {
  async function submit(data: FormData) {
    const open = deferOpen();
    if (await join(jid, name, String(data.get('password')).trim(), () => { if (field?.isConnected) closeDialog(); open(jid); })) return;
    field?.select();
    throw new Error(tr`Incorrect room password.`);
  }
  let field: HTMLInputElement | undefined;
  return (
    <Dialog title={tr`Password for ${name || session().rooms.name(jid)}`}>
      <Form data-do="join-with-password" submit={tr`Join`} onSubmit={submit}>
        <p class="mute">{tr`This room requires a password.`}</p>
        <Field id="room-password" label={tr`Room password`} name="password" type="password" required autofocus onInput={(event) => { field = event.currentTarget; }} />
      </Form>
    </Dialog>
  );
}

/** Offers to join the room in the URL, unless this browser has seen its deletion. */
export function followRoomLink(jid: string): void {
  const s = session();
  if (s.store.get('deleted-room') !== jid) {
    offerToJoin(jid);
    return;
  }

  s.store.set('deleted-room', undefined);
  replaceConversation();
  showProblem(tr`This room was deleted.`, s.name(jid));
}

/** Asks before joining a room that a link names. */
export function offerToJoin(jid: string, afterwards?: () => unknown): void {
  openDialog(
    <Dialog title={tr`Join “${session().name(jid)}”?`}>
      <p>{tr`You have not joined this room. Its occupants will see you join.`}</p>
      <div class="actions">
        <CloseButton label={tr`Cancel`} />
        <button type="button" class="button main" data-do="join" data-jid={jid} onClick={action(() => joinRoom(jid).then(afterwards))}>{tr`Join`}</button>
      </div>
    </Dialog>,
  );
}

export function leaveRoom(jid: string): void {
  const s = session(), title = tr`Leave ${s.name(jid)}?`, name = 'leave-now';
  confirmAction(s.rooms.isGroupChat(jid)
    ? { title, name, label: tr`Leave group chat`, text: tr`You will no longer see its messages, unless a member adds you again.`, run: () => leaveGroupChat(s, jid) }
    : { title, name, label: tr`Leave room`, text: tr`You will stop receiving its messages on all your devices. If you are a member, you can join again from the room directory.`, run: () => s.rooms.quit(jid) });
}
