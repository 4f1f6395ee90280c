// Import this before modules that mount panes into page.html.

import { loadPage } from './render.mjs';

loadPage();
document.getElementById('chat').hidden = false; // as after a login; a hidden element cannot take the focus
