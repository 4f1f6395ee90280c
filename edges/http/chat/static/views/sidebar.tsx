import { useLayoutEffect, useState } from 'preact/hooks';
import { isUnread, listedChats } from '../chat-order.ts';
import { tr, trn } from '../texts.ts';
import { AlertBanner } from './alert-banner.tsx';
import { isMuted, markAllRead } from './chat-actions.ts';
import { ChatList } from './chat-list.tsx';
import { ContactList } from './contact-list.tsx';
import { DialPadButton } from './dial-pad.tsx';
import { action, openDialog } from './dialog.tsx';
import { DutiesButton } from './duties.tsx';
import { Face } from './face.tsx';
import { openSearch } from './finder.tsx';
import { Guide } from './guide.tsx';
import { Icon, Tool } from './icon.tsx';
import { MentionsButton } from './mentions-dialog.tsx';
import { useContainer } from './mount.tsx';
import { newConversation } from './new-conversation.tsx';
import { ownPresence } from './person.tsx';
import { PersonalDirectoryButton } from './personal-directory.tsx';
import { needsInstallation, PhoneDialog } from './phone-dialog.tsx';
import { Requests } from './requests.tsx';
import { openDirectory } from './room-directory.tsx';
import { SavedButton } from './saved-messages.tsx';
import { useSession } from './session.ts';
import { SettingsDialog } from './settings-dialog.tsx';
import { StatusDialog } from './status-dialog.tsx';
import { toggleTheme } from './theme.ts';
import { pauseText, usePause } from './use-pause.ts';
import { useVisibleRanges } from './visible-rows.tsx';

type Tab = 'chats' | 'contacts';

function Tabs({ selected, unread, onSelect }: { selected: Tab, unread: number, onSelect: (tab: Tab) => void }) {
  function navigate(e: KeyboardEvent) {
    if (e.altKey || (e.key !== 'ArrowLeft' && e.key !== 'ArrowRight')) return;
    const other = selected === 'chats' ? 'contacts' : 'chats';
    onSelect(other);
    document.getElementById(`tab-${other}`)?.focus();
  }

  const attributes = (tab: Tab) => ({ id: `tab-${tab}`, 'aria-selected': tab === selected, 'aria-controls': 'list-body', tabIndex: tab === selected ? 0 : -1, onClick: () => onSelect(tab) });
  return (
    <div class="list-tabs" role="tablist" onKeyDown={navigate}>
      <button role="tab" {...attributes('chats')}>
        {tr`Chats`}
        {unread > 0 && <span class="count"><span aria-hidden="true">{unread}</span><span class="sr">{trn(unread, '{} unread chat', '{} unread chats')}</span></span>}
      </button>
      <button role="tab" {...attributes('contacts')}>{tr`Contacts`}</button>
    </div>
  );
}

function Lists() {
  const s = useSession(), ranges = useVisibleRanges('.list-body'), chats = listedChats(s);
  const [tab, setTab] = useState<Tab>('chats');
  const unreadChats = [...chats.favorite, ...chats.recent].filter((jid) => isUnread(s, jid)), unread = unreadChats.filter((jid) => !isMuted(s, jid)).length;

  useLayoutEffect(() => { (document.querySelector('.list-body') as HTMLElement).scrollTop = 0; }, [tab]);
  useLayoutEffect(() => {
    const displayed = [...document.querySelectorAll<HTMLElement>('.talks [aria-posinset]')].map((li) => li.dataset.key ?? '');
    s.people.temporary.watch('list', [...s.open ? [s.open.jid] : [], ...s.people.awaited.waiting, ...displayed]);
  });

  return <>
    <Tabs selected={tab} unread={unread} onSelect={setTab} />
    {tab === 'chats' && (
      <div class="read-all">
        <button type="button" class="link" data-do="read-everything" disabled={!unreadChats.length} onClick={action(() => markAllRead(s, unreadChats))}>{tr`Mark all as read`}</button>
      </div>
    )}
    <div class="list-body" id="list-body" role="tabpanel" aria-labelledby={`tab-${tab}`} tabIndex={-1}>
      <Requests />
      {tab === 'chats' ? <ChatList {...chats} ranges={ranges} /> : <ContactList ranges={ranges} />}
      {tab === 'contacts' && s.ready && <PersonalDirectoryButton />}
    </div>
  </>;
}

function OwnStatus() {
  const s = useSession(), name = s.name(s.me), state = s.stream.online ? ownPresence(s) : undefined;
  const { quiet, silentInCalls, silentInMeetings } = s.status.alertChoices, mayPause = quiet.length > 0 || silentInCalls || silentInMeetings;
  const pause = usePause(s, s.me, state && mayPause ? JSON.stringify([s.status.alertChoices, state.line]) : undefined);
  return (
    <footer class="me">
      <button data-do="presence" aria-haspopup="dialog" onClick={() => openDialog(<StatusDialog />)}>
        <Face jid={s.me} name={name} state={state} picture={s.people.picture(s.me)} />
        <span>
          <b class="clip">{name}</b>
          <small class="clip">{state ? state.line ?? state.word : tr`Not connected`}</small>
          {pause && <small class="paused">{pauseText(pause)}</small>}
        </span>
      </button>
      <Tool icon="theme" label={tr`Switch light or dark theme`} data-do="theme" onClick={toggleTheme} />
      <Tool icon="sliders" label={tr`Settings`} data-do="settings" onClick={() => openDialog(<SettingsDialog />)} />
    </footer>
  );
}

/** On a phone's browser, leads to the installation once. */
function InstallationButton() {
  const s = useSession();
  const open = () => { s.set({ installationSeen: true }); openDialog(<PhoneDialog />); };
  return <div class="rooms"><button data-do="installation" aria-haspopup="dialog" onClick={open}><Icon name="down" />{tr`Add to your home screen`}</button></div>;
}

function PageTitle() {
  const s = useSession(), unread = s.alerts.count;
  const title = `${unread ? `(${unread}) ` : ''}${s.open ? `${s.name(s.open.jid)} · Muster` : tr`Muster chat`}`;
  useLayoutEffect(() => { document.title = title; }, [title]);
  return null;
}

export function Sidebar() {
  const s = useSession();
  useContainer({ ariaLabel: tr`Conversations and contacts` });
  return <>
    <PageTitle />
    <header>
      <a class="brand" href="#"><Icon name="tally" />Muster <small id="house">{s.domain.split('.')[0]}</small></a>
      <Tool icon="help" label={tr`Quick guide`} data-do="guide" aria-haspopup="dialog" onClick={() => openDialog(<Guide />)} />
      <Tool icon="pen" label={tr`New conversation`} data-do="new-conversation" onClick={action(newConversation)} />
    </header>
    <button class="jump" data-do="leap" onClick={action(openSearch)}><Icon name="search" />{tr`Search`}<kbd>Ctrl K</kbd></button>
    <Lists />
    {s.ready && <div class="rooms"><button data-do="directory" aria-haspopup="dialog" onClick={action(openDirectory)}><Icon name="people" />{tr`Room directory`}</button></div>}
    {s.ready && <div class="rooms"><MentionsButton /></div>}
    {s.ready && <SavedButton />}
    {s.ready && <DutiesButton />}
    {s.ready && needsInstallation() && !s.settings.installationSeen && <InstallationButton />}
    <DialPadButton />
    <AlertBanner />
    <OwnStatus />
  </>;
}
