// What a daemon sends to its keeper, as lines of JSON on the keeper's socket. The keeper answers each pulse with an empty line.
// After an upgrade the keeper is of an older release than the daemon, so fields are only added.

import { join } from 'node:path';
import type { Pulse } from '../../model/ha/keeper.ts';
import type { TlsCredentials } from '../../platform/net/identity.ts';

/** Sent first, and again whenever it changes. */
export interface Briefing {
  readonly pid: number;
  /** Identifies the keeper's program that this daemon would start. */
  readonly build: string;
  readonly credentials: TlsCredentials;
  /** By member: its addresses on both networks. */
  readonly addresses: Readonly<Record<string, readonly string[]>>;
}

export interface KeeperMessage {
  readonly briefing?: Briefing;
  readonly pulse?: Pulse;
  /** The keeper must exit, so that other hosts can restart the VMs. */
  readonly dismiss?: true;
}

export const keeperSocket = (runDir: string): string => join(runDir, 'keeper.sock');
