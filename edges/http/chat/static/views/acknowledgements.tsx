// What readers and authors see of requests for acknowledgement.

import { useEffect, useState } from 'preact/hooks';
import { toCSV, type Reader, type Request } from '../acknowledgements.ts';
import { compareNames } from '../names.js';
import { tr, trn } from '../texts.ts';
import { action, CloseButton, Dialog, errorText, openDialog } from './dialog.tsx';
import { Icon } from './icon.tsx';
import { showMessage } from './message-window.ts';
import { useSession } from './session.ts';
import type { Session } from '../model.d.ts';

const listedReaders = 200; // the export has all

const progress = ({ asked, acknowledged }: Request) => tr`${acknowledged} of ${asked} acknowledged`;

function download(readers: Reader[]) {
  const link = document.createElement('a');
  link.href = URL.createObjectURL(new Blob([toCSV([[tr`Name`, 'JID'], ...readers.map(({ name, jid }) => [name, jid])])], { type: 'text/csv' }));
  link.download = 'not-acknowledged.csv';
  link.click();
  setTimeout(() => URL.revokeObjectURL(link.href), 60_000);
}

function MissingDialog({ request }: { request: Request }) {
  const { acknowledgements } = useSession(), current = acknowledgements.get(request.room, request.id) ?? request;
  const [list, setList] = useState<{ readers?: Reader[], note?: string }>({ note: tr`Loading …` });
  const [outcome, setOutcome] = useState('');
  const { readers = [], note } = list;

  async function load() {
    const all = await acknowledgements.missing(request);
    setList(all ? { readers: all.sort((a, b) => compareNames(a.name, b.name)) } : { note: tr`Only moderators see names in this room.` });
    return all;
  }
  useEffect(() => { load().catch((error) => setList({ note: errorText(error) })); }, []);

  async function remind() {
    const count = await acknowledgements.remind(request);
    setOutcome(count ? trn(count, '{} user was reminded.', '{} users were reminded.') : tr`Nobody was reminded. A user gets one reminder per quarter of an hour.`);
  }

  const complete = current.acknowledged === current.asked;
  return (
    <Dialog title={progress(current)}>
      {complete ? <p>{tr`Everyone has acknowledged this message.`}</p> : (
        <ul class="entries" id="missing" tabIndex={0} aria-label={tr`Not acknowledged yet`}>
          <li class="mute">{note ?? tr`Not acknowledged yet`}</li>
          {readers.slice(0, listedReaders).map(({ jid, name }) => <li key={jid}><span><b class="clip">{name}</b><small class="clip">{jid}</small></span></li>)}
          {readers.length > listedReaders && <li class="mute">{tr`${readers.length - listedReaders} more`}</li>}
        </ul>
      )}
      <p role="status">{outcome}</p>
      <div class="actions">
        {!complete && readers.length > 0 && <button type="button" class="button" data-do="export-missing" onClick={action(async () => download(await load() ?? []))}>{tr`Export as CSV`}</button>}
        {!complete && <button type="button" class="button" data-do="remind" onClick={action(remind)}>{tr`Remind them`}</button>}
        <CloseButton />
      </div>
    </Dialog>
  );
}

/** The line below a message. */
export function RequestState({ s, request }: { s: Session, request: Request }) {
  return (
    <p class="far request">
      {request.state === 'pending' && (
        <button type="button" class="button small main" data-do="acknowledge" onClick={action(() => s.acknowledgements.acknowledge(request))}><Icon name="check" />{tr`I have read this`}</button>
      )}
      {request.state === 'acknowledged' && <span><Icon name="check" />{tr`You acknowledged this`}</span>}
      {request.asked !== undefined && <button type="button" class="link" data-do="missing" onClick={action(() => openDialog(<MissingDialog request={request} />))}>{progress(request)}</button>}
    </p>
  );
}

/** It stays at the top of the page until the user has acknowledged. */
export function PendingRequests({ s }: { s: Session }) {
  const all = s.acknowledgements.pending(), next = all.find(({ room }) => room === s.open?.jid) ?? all[0];
  return next ? (
    <div class="pending-requests" role="status">
      <Icon name="check" />
      <div>{all.length > 1 ? trn(all.length, '{} message awaits your acknowledgement.', '{} messages await your acknowledgement.') : tr`A message in ${s.name(next.room)} awaits your acknowledgement.`}</div>
      <button type="button" class="button small" data-do="show-request" onClick={action(() => showMessage(next.room, next.message))}>{tr`Show message`}</button>
    </div>
  ) : null;
}
