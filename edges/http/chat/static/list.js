export { summary } from './summary.ts';
export { link } from './views/router.ts';
