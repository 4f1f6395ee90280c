import { registerHooks } from 'node:module';

import { load, resolve } from './loader.mjs';

registerHooks({ load, resolve });
