// The formatting toolbar of the composer.

import { useMemo } from 'preact/hooks';
import { formats, modifier, type Format } from '../formats.ts';
import { linkText } from '../formatting.js';
import { tongue, tr } from '../texts.ts';
import { action, closeDialog, Dialog, Field, Form, openDialog } from './dialog.tsx';
import { Tool } from './icon.tsx';
import type { MessageField } from './message-field.ts';
import { moveFocus } from './move-focus.ts';
import { showShortcuts } from './shortcuts.tsx';

function askForLink(field: MessageField) {
  const insert = (data: FormData) => {
    const [label, url] = ['label', 'url'].map((name) => String(data.get(name)).trim());
    closeDialog(); // the field cannot take the focus before
    field.resume();
    field.insert(linkText(label, (/^(?:[a-z]+:\/\/|[^/]+@)/i.test(url) ? url : `https://${url}`).replaceAll(' ', '%20')));
  };
  openDialog(
    <Dialog title={tr`Insert link`}>
      <Form submit={tr`Insert link`} data-do="insert-link" onSubmit={insert}>
        <Field id="link-url" name="url" label="URL" inputMode="url" required autofocus />
        <Field id="link-label" name="label" label={tr`Text (optional)`} defaultValue={field.value.slice(field.selectionStart, field.selectionEnd).replaceAll('\n', ' ')} />
        <p class="mute">{tr`Recipients always see the URL.`}</p>
      </Form>
    </Dialog>,
  );
}

export function applyFormat(field: MessageField, { edit }: Format): void {
  if (edit) field.apply(edit(field)); else askForLink(field);
}

export function Toolbar({ field }: { field: MessageField }) {
  return useMemo(() => (
    <div role="toolbar" aria-label={tr`Formatting`} onKeyDown={moveFocus}>
      {Object.entries(formats).map(([name, format], n) => (
        <Tool key={name} icon={name} label={format.label()} title={`${format.label()} (${modifier}+${format.keys})`} tabIndex={n ? -1 : 0}
          data-do="format" data-with={name} onClick={action(() => applyFormat(field, format))} />
      ))}
      <Tool icon="keyboard" label={tr`Keyboard shortcuts`} tabIndex={-1} data-do="shortcuts" onClick={action(showShortcuts)} />
    </div>
  ), [field, tongue()]);
}
