import { briefly, exactly, iso } from '../format.ts';
import { tr } from '../texts.ts';
import { PendingRequests } from './acknowledgements.tsx';
import { Icon } from './icon.tsx';
import { useContainer } from './mount.tsx';
import { useSession } from './session.ts';
import { Linked } from './styled-text.tsx';

interface Announcement { id: string, subject?: string, text?: string, time: number }

export function Announcements() {
  const s = useSession(), { announcements } = s;
  const all: Announcement[] = announcements.all;
  useContainer({ hidden: !all.length && !s.acknowledgements.pending().length, ariaLabel: tr`Announcements` });
  return <><PendingRequests s={s} />{all.map(({ id, subject, text, time }) => (
    <div key={id} data-key={id} role="alert">
      <Icon name="bell" />
      <div>
        <b>{subject ? tr`Announcement: ${subject}` : tr`Announcement`}</b> <time dateTime={iso(time)} title={exactly(time)}>{briefly(time)}</time>
        {text && <p><Linked text={text} /></p>}
      </div>
      <button class="button small" data-do="dismiss" data-id={id} onClick={() => announcements.dismiss(id)}>{tr`Dismiss`}</button>
    </div>
  ))}</>;
}
