// Import this before modules that mount panes into page.html.

import { loadPage } from './render.mjs';

loadPage();
