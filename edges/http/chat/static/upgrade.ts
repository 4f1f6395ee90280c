// Finds out whether the cluster serves another version of the web chat than this page.
// An upgrade restarts every node, so a page that still has its first connection to its own node does not ask.

import { signal } from '@preact/signals';

interface Connection { online: boolean, node: string, nodes: string[], since?: number }

export class UpgradeCheck {
  readonly available = signal(false);
  /** The connection during which the cluster last gave a final answer. */
  #checked: { node: string, since?: number };

  /** files is the path of this page's files, which contains their version. */
  constructor(readonly stream: Connection, readonly files: string) { this.#checked = { node: stream.nodes[0] }; }

  /** Never rejects. After a failure and during a rolling upgrade, the next call asks again. */
  async run(): Promise<void> {
    const { online, node, since } = this.stream;
    const unchanged = node === this.#checked.node && since === this.#checked.since;
    if (!online || unchanged) return;

    const answer: { files?: string, upgrading?: boolean } | undefined = await fetch('/chat/version').then((r) => r.json()).catch(() => undefined);
    if (!answer?.files || answer.upgrading) return;

    this.#checked = { node, since };
    this.available.value = answer.files !== this.files;
  }
}
