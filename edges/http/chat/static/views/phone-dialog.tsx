// How to get the web chat onto a phone: a QR code on a computer, and the next step on the phone itself.

import { signal } from '@preact/signals';
import { tr } from '../texts.ts';
import { action, CloseButton, Dialog } from './dialog.tsx';

/** Chromium's offer to install the page. It can be used once. */
const installPrompt = signal<Event & { prompt(): Promise<unknown> }>();

export function awaitInstallPrompt(): void {
  window.addEventListener('beforeinstallprompt', (e) => { installPrompt.value = e as typeof installPrompt.value; });
}

/** An iPad says that it is a Mac. */
const isIOS = (): boolean => /iPhone|iPad/.test(navigator.userAgent) || (navigator.userAgent.includes('Macintosh') && navigator.maxTouchPoints > 1);
const isAndroid = (): boolean => navigator.userAgent.includes('Android');
export const needsInstallation = (): boolean => (isIOS() || isAndroid()) && !matchMedia('(display-mode: standalone)').matches;

function install() {
  const offer = installPrompt.value;
  installPrompt.value = undefined;
  return offer?.prompt();
}

export function PhoneDialog() {
  const onComputer = !isIOS() && !isAndroid(), address = `${location.origin}/chat/`;
  return (
    <Dialog title={tr`Use on your phone`}>
      {onComputer && <figure class="qr-code"><img src="/chat/qr-code.svg" width={200} height={200} alt={tr`QR code of the chat’s address`} /><figcaption>{address}</figcaption></figure>}
      <ol class="instructions">
        {onComputer && <li>{tr`Scan the code with your phone’s camera. It contains only this address.`}</li>}
        {!isIOS() && <li>{tr`Android: in Chrome’s menu, choose “Add to Home screen”, and then “Install”.`}</li>}
        {!isAndroid() && <li>{tr`iPhone and iPad: in Safari, choose “Share”, and then “Add to Home Screen”.`}</li>}
        <li>{tr`Open Muster from the home screen, log in, and choose to stay logged in.`}</li>
        <li>{tr`Turn on notifications when the chat offers them.`}</li>
      </ol>
      {!('webPush' in document.documentElement.dataset) && <p class="note">{tr`On this server, notifications arrive only while the chat is open.`}</p>}
      <div class="actions">
        {!onComputer && installPrompt.value && <button type="button" class="button main" data-do="install" onClick={action(install)}>{tr`Install`}</button>}
        <CloseButton />
      </div>
    </Dialog>
  );
}
