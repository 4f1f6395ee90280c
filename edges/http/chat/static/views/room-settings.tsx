// The dialogs that create a MUC room, and change its configuration and topic.

import { configuration, configure, destroy } from '../owner.js';
import { tr } from '../texts.ts';
import { Dialog, Field, Form, action, confirmAction, openDialog } from './dialog.tsx';
import { deferOpen } from './router.ts';
import { session } from './session.ts';

/** A field that is undefined is not offered. */
interface Configuration { name: string, description?: string, password?: string, closed?: boolean, mentionAll?: string, pin?: string }

function read(data: FormData, offered: Configuration): Configuration {
  const text = (key: string) => data.get(key)?.toString().trim();
  return {
    name: text('name') ?? '', description: text('description'), password: text('password'), mentionAll: text('mentionAll'), pin: text('pin'),
    closed: offered.closed === undefined ? undefined : data.has('closed'),
  };
}

function Permission({ name, label, value }: { name: string, label: string, value?: string }) {
  if (!value) return null;
  const choices = { moderators: tr`Moderators`, participants: tr`All participants`, none: tr`Nobody` };
  return (
    <div class="field">
      <label for={`room-${name}`}>{label}</label>
      <select id={`room-${name}`} name={name} ref={(select) => { if (select && !select.dataset.set) select.value = select.dataset.set = value; }}>
        {Object.entries(choices).map(([key, text]) => <option key={key} value={key}>{text}</option>)}
      </select>
    </div>
  );
}

function Fields({ name, description, password, closed, mentionAll, pin }: Configuration) {
  return (
    <>
      <Field id="room-name" label={tr`Name`} name="name" defaultValue={name} maxLength={80} required pattern=".*\S.*" />
      {description !== undefined && <Field id="room-description" label={tr`Description`} name="description" defaultValue={description} />}
      {password !== undefined && <Field id="room-secret" label={tr`Room password (optional)`} name="password" defaultValue={password} autocapitalize="none" spellcheck={false} />}
      {closed !== undefined && (
        <label class="check">
          <input type="checkbox" name="closed" defaultChecked={closed} />
          <span>{tr`Invite-only`}<small class="note-line">{tr`Only members can join. The room is not listed in the directory.`}</small></span>
        </label>
      )}
      <Permission name="mentionAll" label={tr`Who can use @all and @here`} value={mentionAll} />
      <Permission name="pin" label={tr`Who can pin messages`} value={pin} />
    </>
  );
}

export function newRoom(suggestedName: string): void {
  const offered = { name: suggestedName, password: '', closed: false };
  async function create(data: FormData) {
    const { name, closed, password } = read(data, offered), open = deferOpen();
    const jid = await session().rooms.make(name, { closed, password });
    close();
    open(jid);
  }
  const close = openDialog(<Dialog title={tr`New room`}><Form data-do="create-room" submit={tr`Create room`} onSubmit={create}><Fields {...offered} /></Form></Dialog>);
}

/** A group chat can only be named, which makes it a room, or deleted. */
export async function roomSettings(jid: string): Promise<void> {
  const s = session(), groupChat = s.rooms.isGroupChat(jid);
  const stored: Configuration = groupChat ? { name: '' } : await configuration(s, jid);
  const offered = groupChat ? stored : { ...stored, name: stored.name || s.name(jid) };

  /** Saves only the edited settings, so that another owner's changes stay. An invite-only room is unlisted. */
  async function save(data: FormData) {
    const edited: Partial<Configuration> = Object.fromEntries(Object.entries(read(data, offered)).filter(([key, value]) => value !== offered[key as keyof Configuration]));
    await configure(s, jid, { ...edited, listed: edited.closed === undefined ? undefined : !edited.closed });
    const room = s.rooms.at(jid);
    if (!room) return;
    Object.assign(room, { name: edited.name ?? room.name, title: edited.name ?? room.title, password: edited.password ?? room.password });
    s.changed();
    await s.rooms.save(jid);
  }

  const label = groupChat ? tr`Delete group chat` : tr`Delete room`;
  const remove = () => confirmAction({
    title: tr`Delete ${s.name(jid)}?`, label, name: 'delete-room-now', run: () => destroy(s, jid),
    text: groupChat ? tr`The group chat and its messages are deleted for all members. This cannot be undone.` : tr`The room and its message history are deleted for all members. This cannot be undone.`,
  });
  openDialog(
    <Dialog title={groupChat ? tr`Group chat settings` : tr`Room settings`}>
      <Form data-do="configure-room" submit={tr`Save`} onSubmit={save} buttons={<button type="button" class="button danger" data-do="delete-room" onClick={action(remove)}>{label}</button>}>
        {groupChat && <p class="mute">{tr`A name makes this group chat an invite-only room, with the same members and messages.`}</p>}
        <Fields {...offered} />
      </Form>
    </Dialog>,
  );
}

export function editTopic(jid: string): void {
  const { rooms } = session();
  openDialog(
    <Dialog title={tr`Room topic`}>
      <Form data-do="set-topic" submit={tr`Set topic`} onSubmit={(data) => rooms.setTopic(jid, String(data.get('topic')).trim())}>
        <Field id="topic-text" label={tr`Topic`} name="topic" defaultValue={rooms.at(jid).topic} maxLength={300} />
      </Form>
    </Dialog>,
  );
}
