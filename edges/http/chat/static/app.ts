// The web chat's entry point: mounts the panes, and logs in if the browser has a token or a single sign-on session.

import './room-actions.js';
import './talk-actions.js';
import { loadLanguage } from './texts.ts';
import { Announcements } from './views/announcements.tsx';
import { startCard } from './views/card-state.ts';
import { Card } from './views/card.tsx';
import { startDialogs } from './views/dialog.tsx';
import { startKeyboard } from './views/keyboard.ts';
import { mountLoginForm } from './views/login-form.tsx';
import { startLogin } from './views/login.ts';
import { mount } from './views/mount.tsx';
import { startRouter } from './views/router.ts';
import { currentSession } from './views/session.ts';
import { Sidebar } from './views/sidebar.tsx';
import { applyTheme } from './views/theme.ts';

applyTheme();
currentSession.subscribe((s) => { (document.querySelector('#chat') as HTMLElement).hidden = !s; });
startRouter();
startCard();
startDialogs();
startKeyboard();
mount('.announcements', Announcements);
mount('nav.list', Sidebar);
mount('.card-side', Card);
await loadLanguage();
mountLoginForm();
startLogin();
