// Changes to the devices of a host, and the threads that do its disk I/O.

import type { HostId, ObjectId, StoreId } from '../../model/ids.ts';
import type { StorageFound } from './found.ts';

/** A data device as its host has reported it. */
export type DeviceRemoval = {
  /** Null: it was never read. */
  readonly store: StoreId | null;
  readonly name: string;
  /** Also if it has failed with replicas on it, or has files that no record names. */
  readonly force: boolean;
};

/** `load`: a share of one thread's time, over the last seconds. */
export type IoWorker = {
  readonly index: number;
  readonly load: number;
  /** The disks of which the host is the writer. */
  readonly disks: { readonly object: ObjectId; readonly name: string; readonly load: number }[];
};

export interface StorageDevices extends StorageFound {
  /** Empty if the host has none. */
  ioWorkers(host: HostId): Promise<IoWorker[]>;
  /** Makes the host close the device, and delete it from its configuration. Rejects with `conflict` unless it is empty.
   * Resolves with the line that is left of it in /etc/fstab, if there is one. */
  removeDevice(host: HostId, request: DeviceRemoval): Promise<string | null>;
}
