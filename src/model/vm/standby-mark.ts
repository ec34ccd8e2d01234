// What a standby VM has in its definition. The rules for standby VMs are in src/model/standby/.

import type { JsonValue } from '../json.ts';
import type { Losses } from '../lost-ranges.ts';
import type { Moment } from './moment.ts';

/** Each mapping is from the other cluster's value to this one's. What it does not name stays the same. */
export type StandbySettings = {
  /** The name of a repository. */
  readonly repository: string;
  /** The recovery point objective: how old the newest recovery point may be. */
  readonly rpoMs: number;
  /** The number of recovery points. */
  readonly keep: number;
  readonly bridges?: Readonly<Record<string, string>>;
  /** Null: untagged. */
  readonly vlans?: Readonly<Record<string, number | null>>;
  /** Of PCI and USB devices. Null: the VM does without the device. */
  readonly pools?: Readonly<Record<string, string | null>>;
  readonly policies?: Readonly<Record<string, string>>;
  /** For the disks that `policies` does not cover. */
  readonly policy?: string;
  readonly storage?: string;
};

/** A backup, as the content of a standby VM. `cluster` and `vm` have made it. */
export type RecoveryPoint = Moment & {
  readonly backup: string;
  readonly cluster: string;
  /** What the backup lacks, with its first ranges. The disks have zeros there. */
  readonly lacks?: Losses;
};

export type Standby = StandbySettings & {
  /** The backup that the VM's present disks equal. Null: they are being written, or their content is unknown. */
  readonly at: RecoveryPoint | null;
  /** The backup schedules that the newest applied backup has saved. They are untrusted. */
  readonly schedules?: JsonValue;
  /** How it differs from the VM of the newest applied backup. */
  readonly notes?: readonly string[];
  /** It does not follow a rename. */
  readonly hasOwnName?: boolean;
  /** The only number in the log of handovers under which its demotion may release it. */
  readonly demotion?: number;
  /** The id of a demotion that has not made its backup yet. Until then nothing may change the disks. */
  readonly demoting?: string;
};

export interface StandbyMark {
  readonly standby?: Standby;
  /** The first VM of its lineage, through any number of promotions and restores. */
  readonly origin?: string;
}
