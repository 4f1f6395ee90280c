import { render } from 'preact';
import { tr } from '../texts.ts';
import { Icon, Tool } from './icon.tsx';

/** Shows an image as large as the window. */
export function showPicture(url: string, name: string): void {
  const dialog = document.querySelector('#picture') as HTMLDialogElement;
  const close = () => dialog.close();
  dialog.ariaLabel = name;
  dialog.onclose = () => { if (!dialog.open) render(null, dialog); };
  render(<>
    <img src={url} alt={name} onClick={close} />
    <div>
      <span class="clip">{name}</span>
      <a class="tool" href={url} download={name} target="_blank" rel="noopener noreferrer" aria-label={tr`Save`} title={tr`Save`}><Icon name="down" /></a>
      <Tool icon="close" label={tr`Close`} data-do="close-picture" autofocus onClick={close} />
    </div>
  </>, dialog);
  dialog.showModal();
}
