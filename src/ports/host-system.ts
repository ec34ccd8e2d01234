// The port through which a host describes its machine to the operator. No decision depends on it.

import type { Drive, Installed } from '../model/monitoring/host-system.ts';

export interface HostSystem {
  /** Time since the machine booted. */
  uptimeMs(): number;
  installed(): Promise<Installed>;
  /** The drives below the device with this name; empty if they are unknown. It may hang or reject, as the device does. */
  drivesOf(device: string): Promise<readonly Drive[]>;
}
