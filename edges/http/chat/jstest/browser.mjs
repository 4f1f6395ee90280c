// The browser globals that the page's modules use. Import this before them.

import { existsSync, readFileSync } from 'node:fs';
import { createRequire } from 'node:module';

const { JSDOM } = createRequire(new URL('../../../../.cache/chat/', import.meta.url))('jsdom');
const { window } = new JSDOM('<html data-domains="example.test" data-nodes="">', { url: 'https://example.test/chat/' });
for (const name of ['window', 'document', 'location', 'history', 'navigator', 'localStorage', 'sessionStorage', 'DOMParser', 'XMLSerializer', 'Node', 'NodeFilter',
  'Element', 'HTMLElement', 'HTMLFormElement', 'FormData']) {
  Object.defineProperty(globalThis, name, { value: window[name], configurable: true, writable: true });
}

// jsdom has no layout and no modal dialogs.
globalThis.ResizeObserver = class { observe() {} disconnect() {} };
globalThis.requestAnimationFrame = (callback) => setTimeout(callback);
globalThis.cancelAnimationFrame = clearTimeout;
window.Element.prototype.scrollIntoView = () => {};
window.document.execCommand = () => false;
globalThis.matchMedia = () => ({ matches: false, addEventListener() {} });
Object.assign(window.HTMLDialogElement.prototype, {
  showModal() { this.open = true; },
  close() {
    if (!this.open) return;
    this.open = false;
    setTimeout(() => this.dispatchEvent(new window.Event('close')));
  },
});

// The catalogs, which the page loads from beside its script.
globalThis.fetch = async (url) => {
  const file = new URL(`../static/locales/${String(url).split('/').pop()}`, import.meta.url);
  return existsSync(file) ? new Response(readFileSync(file)) : new Response('', { status: 404 });
};
