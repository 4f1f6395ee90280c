// The twelve keys of a telephone, and the field for a number.

import type { InputHTMLAttributes } from 'preact';
import { dialable, isName } from '../phone-numbers.ts';
import { tr } from '../texts.ts';

type FieldAttributes = Pick<InputHTMLAttributes<HTMLInputElement>,
  'inputMode' | 'name' | 'value' | 'required' | 'autofocus' | 'aria-describedby' | 'aria-invalid' | 'onInput' | 'onBeforeInput'>;

const letters: Record<string, string> = { 2: 'ABC', 3: 'DEF', 4: 'GHI', 5: 'JKL', 6: 'MNO', 7: 'PQRS', 8: 'TUV', 9: 'WXYZ' };

/** A click leaves the focus where it is, so that the user can go on typing. */
export function Keypad({ onKey }: { onKey: (key: string) => void }) {
  return (
    <div class="keypad" role="group" aria-label={tr`Keypad`}>
      {[...'123456789*0#'].map((key) => (
        <button type="button" class="button" data-key={key} onMouseDown={(e) => e.preventDefault()} onClick={() => onKey(key)}>
          {key}<small aria-hidden="true">{letters[key]}</small>
        </button>
      ))}
    </div>
  );
}

export function NumberField({ id, label, ...rest }: { id: string, label: string } & FieldAttributes) {
  return <div class="field number-field"><label for={id}>{label}</label><input id={id} type="text" inputMode="tel" dir="ltr" autocomplete="off" {...rest} /></div>;
}

export const invalidNumber = (text: string): string => (
  isName(text) ? tr`Choose a number from the list.` : tr`Enter a phone number. It can have digits, * and #, and start with +.`);

/** Returns the number in a field's text, or throws. */
export function requireNumber(text: string): string {
  const number = dialable(text);
  if (!number) throw new Error(invalidNumber(text));
  return number;
}
