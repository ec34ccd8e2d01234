// The redundancy of VMs, for status output. Answers come from the directory and from heartbeats, and may lag.

import type { VmId } from '../../model/ids.ts';
import type { Redundancy } from '../../model/redundancy.ts';

export interface StorageRedundancy {
  /** Throws `unknown-vm`. */
  redundancy(vm: VmId): Redundancy;
}
