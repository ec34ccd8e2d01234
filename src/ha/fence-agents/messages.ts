// The messages about fence agents. They may take either network.

import type { HostId } from '../../model/ids.ts';
import type { Message } from '../../peer/typed-peer.ts';

export interface Proposal {
  /** The host to be switched off. */
  readonly host: HostId;
  /** The hosts that are asked, with the one that asks. */
  readonly side: readonly HostId[];
  /** The agent is run next, so whoever agrees is bound by that. */
  readonly isFinal: boolean;
}

/** `heard` is a veto. `unsure` does not count. */
export type Opinion = 'silent' | 'heard' | 'unsure';

export interface CheckResult {
  /** Null: the agent has not answered. */
  readonly power: 'on' | 'off' | null;
  readonly problem: string | null;
}

export interface Messages {
  'fence.agree': Message<Proposal, Opinion>;
  'fence.ping': Message<null, true>;
  /** Runs the agent without changing anything. */
  'fence.check': Message<{ readonly host: HostId }, CheckResult>;
}
