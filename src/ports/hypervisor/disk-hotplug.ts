// The hypervisor's part of adding and removing disks. See docs/internals/protocols/disk-changes.md.

import type { DiskSpec } from '../../model/vm/vm.ts';
import { type ServedObject } from './disk-layers.ts';

/** `leaving`: the guest was asked to release the disk, and may do so at any time. */
export type DiskPresence = 'attached' | 'leaving' | 'absent';

/** Its state outlives the daemon, and each call may be repeated. */
export interface DiskHotplug {
  /** The disks that the guest was given or asked to release since its process started. */
  readonly changed: readonly string[];
  /** Those of them that it was last given at a socket. */
  readonly served: readonly string[];
  /** Why this guest cannot be given the disk; null if no reason is known. */
  refusal(disk: DiskSpec): Promise<string | null>;
  /** `socket` is where the host serves a disk that is not at a path. Rejects like `Guest.attachDisk`. */
  plug(disk: DiskSpec, socket: string | null, layers?: readonly ServedObject[]): Promise<void>;
  /** Asks the guest to release the disk. Rejects with `guest-failed` if the device cannot be unplugged. */
  unplug(name: string): Promise<void>;
  /** Once this says `absent`, the guest's process has closed the disk, and `Guest.disks` does not list it. */
  presence(name: string): Promise<DiskPresence>;
}
