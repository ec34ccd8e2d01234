// Changes to the devices of a host.

import type { HostId, StoreId } from '../../model/ids.ts';

/** A data device as its host has reported it. */
export type DeviceRemoval = {
  /** Null: it was never read. */
  readonly store: StoreId | null;
  readonly name: string;
  /** Also if it has failed with replicas on it, or has files that no record names. */
  readonly force: boolean;
};

export interface StorageDevices {
  /** Makes the host close the device, and delete it from its configuration. Rejects with `conflict` unless it is empty. */
  removeDevice(host: HostId, request: DeviceRemoval): Promise<void>;
}
