import type { ButtonHTMLAttributes } from 'preact';

/** A decorative icon from the symbols in page.html. */
export function Icon({ name, class: classes = '' }: { name: string, class?: string }) {
  return <svg class={`i ${classes}`.trim()} aria-hidden="true"><use href={`#i-${name}`} /></svg>;
}

/** A button that shows only an icon. */
export function Tool({ icon, label, class: classes = '', ...rest }: { icon: string, label: string, class?: string } & ButtonHTMLAttributes<HTMLButtonElement>) {
  return <button type="button" class={`tool ${classes}`.trim()} aria-label={label} title={label} {...rest}><Icon name={icon} /></button>;
}

/** The activity indicator. */
export function Strokes() {
  return <svg class="strokes" viewBox="0 0 16 16" aria-hidden="true">{['M4 3v10', 'M6.7 3v10', 'M9.4 3v10', 'M12.1 3v10', 'M2 11.2 14 4.8'].map((d) => <path d={d} />)}</svg>;
}
