// The web chat's entry point: mounts the panes, and logs in if the browser has a token or a single sign-on session.

import './views/talk-actions.ts';
import { loadLanguage, tr } from './texts.ts';
import { Announcements } from './views/announcements.tsx';
import { startCard } from './views/card-state.ts';
import { Card } from './views/card.tsx';
import { attempt, startDialogs } from './views/dialog.tsx';
import { offerToJoin } from './views/join-room.tsx';
import { startKeyboard } from './views/keyboard.ts';
import { mountLoginForm } from './views/login-form.tsx';
import { startLogin } from './views/login.ts';
import { openMessageLink } from './views/message-links.tsx';
import { mount } from './views/mount.tsx';
import { Progress } from './views/progress.tsx';
import { onMessageLink, onRoute, startRouter } from './views/router.ts';
import { currentSession } from './views/session.ts';
import { Sidebar } from './views/sidebar.tsx';
import { applyTheme } from './views/theme.ts';
import { UpgradeOffer } from './views/upgrade-offer.tsx';

applyTheme();
currentSession.subscribe((s) => { (document.querySelector('#chat') as HTMLElement).hidden = !s; });
startRouter();
onRoute(({ unjoined }) => { if (unjoined) offerToJoin(unjoined); });
onMessageLink((fragment) => attempt(() => openMessageLink(fragment)));
startCard();
startDialogs();
startKeyboard();
mount('.skip', () => tr`Skip to the conversation`);
mount('.announcements', Announcements);
mount('#upgrade', UpgradeOffer);
mount('nav.list', Sidebar);
mount('.card-side', Card);
mount('#progress', Progress);
await loadLanguage();
mountLoginForm();
startLogin();
