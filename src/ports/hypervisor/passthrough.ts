// The PCI and USB devices of this host. The driver alone gives them to guests, so two starts never get the same one.

import type { VmId } from '../../model/ids.ts';
import type { PoolCounts } from '../../model/passthrough/counts.ts';
import type { HostDevice, PoolMember } from '../../model/passthrough/host-device.ts';

export interface Passthrough {
  /** All devices as they are now. A member of a pool that is gone is listed with the obstacle `missing`. */
  list(): Promise<readonly HostDevice[]>;
  /** This host's devices in all pools. A guest keeps a device that has left its pool. */
  setMembers(members: readonly PoolMember[]): void;
  /** What `HostCapabilities.poolDevices` would be if this VM's guest exited now. */
  countsWithout(vm: VmId): Promise<PoolCounts>;
  /** A device that has the disk of any VM at one of these paths is not passed. */
  protectDisks?(paths: () => readonly string[]): void;
}
