// Picks the conversation to which a message is forwarded, and asks before sending it.

import { useState } from 'preact/hooks';
import { forward } from '../forwarding.ts';
import type { Conversation } from '../model.d.ts';
import { isAlias } from '../names.js';
import { isPhone } from '../phone-numbers.ts';
import { summary } from '../summary.ts';
import { tr } from '../texts.ts';
import type { Message } from '../timeline.js';
import { action, CloseButton, closeDialog, Dialog, openDialog } from './dialog.tsx';
import { Face } from './face.tsx';
import { closeFinder, Combobox, type Option } from './finder-dialog.tsx';
import { withProgress } from './progress.tsx';
import { deferOpen } from './router.ts';
import { useSession } from './session.ts';
import { fits, UserResult, useUserResults } from './user-results.tsx';

interface Props { talk: Conversation, m: Message }

function Confirmation({ talk, m, jid }: Props & { jid: string }) {
  const s = useSession();

  async function send() {
    const open = deferOpen();
    closeDialog();
    await withProgress(tr`Forwarding …`, forward(s, talk, m, s.talks.get(jid, !!s.rooms.at(jid))));
    open(jid);
  }

  return (
    <Dialog title={tr`Forward to ${s.name(jid)}?`}>
      <p class="excerpt">{summary(m)}</p>
      <div class="actions">
        <CloseButton label={tr`Cancel`} />
        <button type="button" class="button main" data-do="forward-now" autofocus onClick={action(send)}>{tr`Forward message`}</button>
      </div>
    </Dialog>
  );
}

export function ForwardPicker(props: Props) {
  const s = useSession();
  const [text, setText] = useState('');
  const words = text.trim(), results = useUserResults(words, { withSelf: true });

  const users = new Map(results.users.map((user) => [user.jid, user]));
  const recent = s.talks.recent().map(({ jid }) => jid).filter((jid) => fits(words, s.name(jid), jid));
  const writable = (jid: string) => (s.rooms.has(jid) ? s.rooms.joined(jid) : !jid.includes('/') && !isAlias(jid) && !isPhone(jid));
  const all = [...new Set([...recent, ...users.keys(), ...results.typedJID ? [results.typedJID] : []])].filter(writable);

  const option = (jid: string): Option => ({
    key: jid,
    name: 'forward-to',
    jid,
    content: s.rooms.at(jid)
      ? <><Face jid={jid} name={s.name(jid)} room /><span><b>{s.name(jid)}</b></span><small>{s.rooms.isGroupChat(jid) ? tr`Group chat` : tr`Room`}</small></>
      : <UserResult user={users.get(jid) ?? { jid }} />,
    run() {
      if (!s.rooms.at(jid)) s.people.lookup.request(jid);
      closeFinder();
      openDialog(<Confirmation {...props} jid={jid} />);
    },
  });
  const options = [...all.slice(0, results.limit).map(option), ...results.showMore(all.length)];
  return <Combobox label={tr`Forward to a user or room`} value={text} onInput={setText} options={options} status={results.status} />;
}
