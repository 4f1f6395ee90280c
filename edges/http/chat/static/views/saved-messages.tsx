// The list of the user's saved messages.

import { useEffect, useState } from 'preact/hooks';
import { exactly } from '../format.ts';
import { resolve, unavailableText, type Located, type Reference } from '../message-references.ts';
import { listSaved, savedID, unsave } from '../saved-messages.ts';
import { summary } from '../summary.ts';
import { tr } from '../texts.ts';
import { action, CloseButton, closeDialog, Dialog, errorText, openDialog } from './dialog.tsx';
import { Icon } from './icon.tsx';
import { openReference } from './message-links.tsx';
import { byline } from './message-search.tsx';
import { useSession } from './session.ts';

const pageSize = 20; // each entry costs an archive query

function Entry({ reference, onRemoved }: { reference: Reference, onRemoved: () => void }) {
  const s = useSession();
  const [found, setFound] = useState<Located | string>(tr`Loading …`);
  useEffect(() => {
    resolve(s, reference).then((located) => setFound(located ?? unavailableText()), () => setFound(tr`This message could not be loaded.`));
  }, []);

  function show() {
    closeDialog();
    return openReference(reference);
  }

  async function remove() {
    document.querySelector<HTMLElement>('#sheet [data-do=close]')?.focus(); // this button disappears
    await unsave(s, reference);
    onRemoved();
  }

  return (
    <li>
      <button type="button" class="pin" data-do="show-saved" onClick={action(show)}>
        {typeof found === 'string' ? <span class="mute">{found}</span>
          : <><small>{byline(s, found.jid, found.m)} · {exactly(found.m.time)}</small><span>{summary(found.m)}</span></>}
      </button>
      <button type="button" class="button small" data-do="unsave" onClick={action(remove)}>{tr`Remove`}</button>
    </li>
  );
}

function SavedDialog() {
  const s = useSession();
  const [all, setAll] = useState<Reference[]>();
  const [problem, setProblem] = useState('');
  const [limit, setLimit] = useState(pageSize);
  useEffect(() => { listSaved(s).then(setAll, (error) => setProblem(errorText(error))); }, []);

  const removed = (reference: Reference) => () => setAll((before) => before?.filter((other) => other !== reference));
  return (
    <Dialog title={tr`Saved messages`}>
      <ul class="entries" id="saved">
        {all?.slice(0, limit).map((reference) => <Entry key={savedID(reference)} reference={reference} onRemoved={removed(reference)} />)}
        {!all?.length && <li class="mute">{all ? tr`You have no saved messages.` : problem || tr`Loading …`}</li>}
      </ul>
      <div class="actions">
        {all && all.length > limit && <button type="button" class="button" onClick={() => setLimit(limit + pageSize)}>{tr`Show more`}</button>}
        <CloseButton />
      </div>
    </Dialog>
  );
}

export function SavedButton() {
  return (
    <div class="rooms">
      <button data-do="saved" aria-haspopup="dialog" onClick={() => openDialog(<SavedDialog />)}><Icon name="bookmark" />{tr`Saved messages`}</button>
    </div>
  );
}
