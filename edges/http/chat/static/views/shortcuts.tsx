// The dialog that lists all keyboard shortcuts.

import { formats, modifier } from '../formats.ts';
import { tr } from '../texts.ts';
import { CloseButton, Dialog, openDialog } from './dialog.tsx';

function Section({ title, rows }: { title: string, rows: string[][] }) {
  return <section><h3>{title}</h3><dl>{rows.map(([action, keys]) => <div><dt>{action}</dt><dd><kbd>{keys}</kbd></dd></div>)}</dl></section>;
}

export function showShortcuts(): void {
  openDialog(
    <Dialog title={tr`Keyboard shortcuts`}>
      <div class="shortcuts" tabIndex={0} role="group" aria-label={tr`Keyboard shortcuts`}>
        <Section title={tr`Navigation`} rows={[
          [tr`Search`, `${modifier}+K`], [tr`Switch conversation`, 'Alt+↑ ↓'], [tr`Next unread conversation`, 'Alt+Shift+↑ ↓'],
          [tr`Next or previous pane`, 'F6, Shift+F6'], [tr`Keyboard shortcuts`, `${modifier}+/`],
        ]} />
        <Section title={tr`Message field`} rows={[
          [tr`Send`, `Enter, ${modifier}+Enter`], [tr`New line`, 'Shift+Enter'], [tr`Edit your last message`, '↑'], [tr`Go to the messages`, 'Shift+Tab'],
          ...Object.values(formats).map(({ label, keys }) => [label(), `${modifier}+${keys}`]),
        ]} />
        <Section title={tr`Message actions`} rows={[
          [tr`Select a message`, '↑ ↓'], [tr`Reply`, 'R'], [tr`React`, 'E'], [tr`Pin`, 'P'], [tr`All actions`, 'Tab'], [tr`Message field`, 'Esc'],
        ]} />
      </div>
      <div class="actions"><CloseButton /></div>
    </Dialog>,
  );
}
