// The port for a data device: a device of the host besides the main one, which holds the registers. While the host
// runs, the device may disappear, come back, or be replaced by a different one.

import type { DeviceClass } from '../model/device.ts';
import type { StoreId } from '../model/ids.ts';
import type { LocalDisk } from './disk.ts';

export interface OpenedDevice {
  readonly disk: LocalDisk;
  /** Releases the device, so that it can be opened again. */
  close(): void;
}

export interface DevicePort {
  /** Where the device is, such as a folder. For display only. */
  readonly name: string;
  readonly class: DeviceClass;
  /** The identity that the host's configuration gives the device; null: unknown. It is believed only if the device
   * itself cannot be asked. */
  readonly id: StoreId | null;
  /** Maximum number of bytes that components may use on the device; null: all. */
  readonly capacityBytes: number | null;
  /** Opens the device; never creates anything. Rejects with a `DiskError`: `missing` if nothing there was made a device
   * of Holdfast (typically an empty mount point). Rejects with `conflict` while another process has the device. */
  open(): Promise<OpenedDevice>;
  /** Deletes the device from the host's configuration, durably. Changes nothing on the device. */
  remove(): Promise<void>;
  /** The line of /etc/fstab that the host no longer needs without the device; null if there is none. */
  fstabLine?(): Promise<string | null>;
}

/** Name of the file that marks a device of Holdfast and says whose it is. */
export const identityFile = 'holdfast-device';
