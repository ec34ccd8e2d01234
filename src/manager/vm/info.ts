// The state of one VM as users see it.

import type { Migration } from '../../model/ha/migration.ts';
import type { ProtectionStatus } from '../../model/ha/protection.ts';
import type { HostId, VmId } from '../../model/ids.ts';
import type { Redundancy } from '../../model/redundancy.ts';
import type { PowerState, VmSpec } from '../../model/vm/vm.ts';

export interface VmInfo {
  readonly id: VmId;
  readonly name: string;
  readonly power: PowerState;
  /** Where the VM runs, as far as this host knows. */
  readonly host: HostId | null;
  readonly ready: boolean;
  readonly protection: ProtectionStatus;
  readonly accessible: boolean;
  readonly redundancy: Redundancy;
  readonly spec: VmSpec;
  readonly epoch: number;
  /** Why the VM does not run although it should, or what its objects lack; null if it is healthy. */
  readonly note: string | null;
  /** Disks that the guest runs without; it gets them when they can be reached. */
  readonly detached: readonly string[];
  /** IP addresses that its guest agent reports. */
  readonly addresses: readonly string[];
  /** Changes of the definition that the running guest gets at its next start. */
  readonly pending: readonly PendingChange[];
  /** Its next start continues from saved memory: its own, or that of the `snapshot` to which it was reverted. */
  readonly suspended?: { readonly savedAt: number; readonly snapshot: string | null };
  /** Its queued or running migration. */
  readonly migration?: Migration;
  /** Only in the result of a start: how it has broken the reserve of admission control. In that of a change: what the
   * running guest has not got. */
  readonly warning?: string;
}

export interface PendingChange {
  /** A field of `spec`. */
  readonly field: string;
  /** What the guest runs with; null: the field was absent. */
  readonly active: unknown;
}
