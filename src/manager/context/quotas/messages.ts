// The quota protocol. Its request travels on either network, and changes nothing.

import type { VmId } from '../../../model/ids.ts';
import type { Message } from '../../../peer/typed-peer.ts';
import type { Usage } from './usage.ts';

/** A request that is about to add `gain` to a VM that counts as `base`. */
export interface Reservation {
  readonly project: string;
  /** Null: a new VM, which is known by its name. */
  readonly vm: VmId | null;
  readonly name: string;
  readonly base: Usage;
  readonly gain: Usage;
  /** False: its host is still asking the others. */
  isGranted: boolean;
}

/** What one host knows of a project. */
export interface UsageReport {
  readonly reservations: readonly Reservation[];
  readonly vms: readonly {
    readonly vm: VmId;
    readonly name: string;
    readonly revision: number;
    readonly usage: Usage;
  }[];
}

export interface QuotaMessages {
  'quota.account': Message<{ readonly project: string }, UsageReport>;
}
