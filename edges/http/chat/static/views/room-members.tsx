// The dialog in which a room's owners and admins remove members and occupants.

import { removable, remove } from '../owner.js';
import { tr } from '../texts.ts';
import { CloseButton, Dialog, action, confirmAction, openDialog } from './dialog.tsx';
import { session, useSession } from './session.ts';

export async function manageMembers(jid: string): Promise<void> {
  const { rooms } = session(), room = rooms.at(jid);
  await Promise.all([rooms.loadMembers(room), room.list?.loadAll()]);
  openDialog(<Members jid={jid} />);
}

function Members({ jid }: { jid: string }) {
  const s = useSession(), room = s.rooms.at(jid);
  const all: { jid: string, name: string, affiliation: string }[] = room ? removable(s, room) : [];
  const words: Record<string, string> = { owner: tr`Owner`, admin: tr`Admin`, member: tr`Member` };
  const confirm = (member: string, name: string) => confirmAction({
    title: tr`Remove ${name} from this room?`, label: tr`Remove`, name: 'remove-member-now',
    text: room.closed ? tr`They need a new invitation to join again.` : tr`This room is not invite-only, so they can join again.`,
    run: async () => { await remove(s, room, member); openDialog(<Members jid={jid} />); },
  });
  return (
    <Dialog title={tr`Members of ${s.name(jid)}`}>
      {all.length ? (
        <ul class="entries">
          {all.map((member) => (
            <li key={member.jid}>
              <span><b class="clip">{member.name}</b><small class="clip">{words[member.affiliation] ?? tr`Guest`} · {member.jid}</small></span>
              <button type="button" class="button small" data-do="remove-member" data-jid={member.jid} aria-label={tr`Remove ${member.name}`}
                onClick={action(() => confirm(member.jid, member.name))}>{tr`Remove`}</button>
            </li>
          ))}
        </ul>
      ) : <p class="mute">{tr`This room has no members whom you can remove.`}</p>}
      <div class="actions"><CloseButton /></div>
    </Dialog>
  );
}
