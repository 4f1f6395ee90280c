// The privacy switches and alert choices. They are one item of the status node, so all of the user's browsers share them.

import { statusNode } from './status.js';
import { child, ns, xml } from './xml.js';

interface Choices { receipts: boolean, typing: boolean, sound: boolean, notify: string }

interface Session {
  settings: Partial<Choices>;
  shared: { get(key: string): Partial<Choices> | undefined };
  publish(node: string, id: string, content: unknown): Promise<unknown>;
  set(changes: object): void;
  settingsChanged(before: Partial<Choices>, loaded: boolean): void;
  changed(): void;
}

/** Each is the least private value. */
const defaults: Choices = { receipts: true, typing: true, sound: true, notify: 'all' };
const names = Object.keys(defaults) as (keyof Choices)[];

/** What applies until the account's choices are known. It reveals nothing to others. */
export const unloadedSettings = { ...defaults, receipts: undefined, typing: undefined };

function read(item?: Element): Choices {
  const el = child(item, 'settings', ns.chat), on = (name: string) => el?.getAttribute(name) !== 'false';
  return { receipts: on('receipts'), typing: on('typing'), sound: on('sound'), notify: el?.getAttribute('notify') === 'never' ? 'never' : 'all' };
}

export class AccountSettings {
  loaded = false;

  readonly #session: Session;
  #stored = defaults;
  #writes: Promise<unknown> = Promise.resolve();

  constructor(session: unknown) { this.#session = session as Session; }

  /** Takes the item of an event or, with all, of the whole node. */
  take(item: Element | undefined, all: boolean): void {
    if (!item && !all) return;

    this.loaded = true;
    this.#apply(read(item), all);
    if (all && Object.keys(this.#inherited()).length) this.change({}).catch(() => {}); // the next login repeats it
  }

  /** The item is replaced as a whole, so each change waits for the previous one. */
  change(changes: Partial<Choices>): Promise<void> {
    const done = this.#writes.then(() => this.#store({ ...this.#stored, ...this.#inherited(), ...changes }));
    this.#writes = done.catch(() => this.#session.changed()); // the control shows the stored value again
    return done;
  }

  /** The more private choices that this browser has from release 1.9 or earlier. */
  #inherited(): Partial<Choices> {
    const local = this.#session.shared.get('settings') ?? {};
    return Object.fromEntries(names.filter((name) => (local[name] ?? defaults[name]) !== defaults[name]).map((name) => [name, local[name]]));
  }

  async #store(choices: Choices) {
    const attributes = names.map((name) => xml` ${name}='${String(choices[name])}'`);
    await this.#session.publish(statusNode, 'settings', xml`<settings xmlns='${ns.chat}'${attributes}/>`);

    const before = { ...this.#session.settings };
    this.#session.set(Object.fromEntries(Object.keys(this.#inherited()).map((name) => [name, undefined])));
    this.#apply(choices, false, before);
  }

  #apply(choices: Choices, loaded: boolean, before = { ...this.#session.settings }) {
    this.#stored = choices;
    Object.assign(this.#session.settings, choices, this.#inherited());
    this.#session.settingsChanged(before, loaded);
  }
}
