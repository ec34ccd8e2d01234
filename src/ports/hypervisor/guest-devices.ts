// Changes to a running guest that follow its VM's definition: its size, disk limits and network cards. Each call
// can be repeated. After `guest-failed` or `path-unusable` that is of no use.

import type { DiskLimits } from '../../model/disk-limits.ts';
import type { VmSize } from '../../model/vm/machine-settings.ts';
import type { Nic } from '../../model/vm/nic.ts';
import type { PortRulesByCard } from '../../model/vm/port-rules.ts';

export interface GuestDevices {
  /** Tells the switches where the guest's addresses are, unless it is paused or has left. Never rejects. */
  announceIfRunning?(): Promise<void>;
  /** By the name of the disk; the other disks lose their limits. Resolves to false if a disk is not attached yet. */
  setDiskLimits(limits: Readonly<Record<string, DiskLimits>>): Promise<boolean>;
  /** Puts these rules in force before it resolves. A card that is not named keeps its rules, and one that is added later gets
   * those that are named for it. Absent: the guest has no cards to filter. */
  setPortRules?(rules: PortRulesByCard): Promise<void>;
  /** Plugs and unplugs USB devices until the guest has those of the VM's setting `usb`. Returns the pools that have none free. */
  setUsb?(requests: readonly string[]): Promise<readonly string[]>;
  /** The cards that the guest has now. */
  nics(): Promise<readonly Nic[]>;
  addNic(nic: Nic): Promise<void>;
  /** Asks the guest to release the card, and does not wait for that. */
  removeNic(name: string): Promise<void>;
  /** What is plugged in, whether or not the guest's kernel uses it. */
  size(): Promise<VmSize>;
  /** Adds vCPUs and memory up to this size, and never removes any. */
  grow(size: VmSize): Promise<void>;
}
