// The XMPP store as the views see it: the types inferred from its JavaScript modules, and the fields that inference misses.
// A module that session.js imports declares the part of the session that it uses instead.

import type { Conversation } from './conversation.js';
import type { Session as InferredSession } from './session.js';
import type { Stream } from './stream.js';

/** A presence state: its icon, its CSS class, its name, and the line that includes the status message. */
export interface Presence { icon: string, look: string, word?: string, line?: string, told?: boolean, until?: number, deputy?: string, absent?: boolean, engaged?: boolean }

export type { Conversation };

export interface Session extends Omit<InferredSession, 'open' | 'services'> {
  me: string;
  domain: string;
  stay: boolean;
  token?: string;
  agent: string;
  place: number;
  /** When the session first came online. */
  since?: number;
  /** It lacks send(), whose failure a caller could ignore. */
  stream: Omit<Stream, 'send'> & { nodes: string[], requests: Map<string, unknown> };
  /** The open conversation. Only router.ts changes it. */
  open: Conversation | null;
  /** Whether the open conversation's newest message is out of view. */
  up?: boolean;
  services: { rooms: string, otherRooms: string[], peerRooms: string[], passwords?: boolean, upload?: { jid: string, max: number } };
  log: { moved?: { at: number, took: number } };
}
