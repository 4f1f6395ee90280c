// What the cards of users and rooms share.

import type { ButtonHTMLAttributes } from 'preact';
import { fileName, glyph } from '../file-labels.ts';
import { near } from '../files.js';
import { briefly } from '../format.ts';
import { tr } from '../texts.ts';
import { chatActions, type ChatAction } from './chat-actions.ts';
import { action } from './dialog.tsx';
import { Icon } from './icon.tsx';
import { searchMessages } from './message-search.tsx';
import { useSession } from './session.ts';
import type { Conversation } from '../model.d.ts';

export function CardButton({ name, icon, run, children, ...rest }: { name: string, icon?: string, run: () => unknown } & ButtonHTMLAttributes<HTMLButtonElement>) {
  return <button class="button" data-do={name} onClick={action(run)} {...rest}>{icon && <Icon name={icon} />}{children}</button>;
}

/** Buttons for some of the actions in the menu of a conversation's row. */
export function ChatButtons({ jid, names }: { jid: string, names: ChatAction['name'][] }) {
  const actions = chatActions(useSession(), jid).filter(({ name }) => names.includes(name));
  return <>{actions.map(({ name, icon, label, run }) => <CardButton key={name} name={name} icon={icon} run={run}>{label}</CardButton>)}</>;
}

/** The latest files of a conversation, as far as it is loaded, and the way to all of them. */
export function Files({ talk }: { talk: Conversation }) {
  const s = useSession();
  const latest = talk.messages.filter((m) => m.file?.url && !m.gone).slice(-5).reverse();
  return (
    <section aria-labelledby="sent" data-key="files">
      <h3 id="sent">{tr`Files`}</h3>
      <ul class="ways">{latest.map(({ key, file, time }) => file?.url && (
        <li key={key}>
          <a href={near(file.url, s) ?? file.url} target="_blank" rel="noopener noreferrer">
            <Icon name={glyph(file)} /><span class="clip">{fileName(file)}</span><small>{briefly(time)}</small>
          </a>
        </li>
      ))}</ul>
      <CardButton name="all-files" icon="search" run={() => searchMessages({ conversation: talk.jid, files: true })}>{tr`All files`}</CardButton>
    </section>
  );
}
