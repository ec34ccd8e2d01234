// The messages about device pools.

import type { HostId } from '../../../model/ids.ts';
import type { HostDevice } from '../../../model/passthrough/host-device.ts';
import type { StoredMember, StoredPool } from '../../../model/passthrough/pool.ts';
import type { Message } from '../../../peer/typed-peer.ts';

/** The request of `pool.edit`. */
export type PoolEdit = { readonly name: string } & (
  | { readonly kind: 'create'; readonly pool: StoredPool }
  | { readonly kind: 'describe'; readonly description: string }
  | { readonly kind: 'remove' }
  | {
      readonly kind: 'add';
      readonly host: HostId;
      readonly member: StoredMember;
      /** What the host has just listed. */
      readonly devices: readonly HostDevice[];
    }
  | { readonly kind: 'removeDevice'; readonly host: HostId; readonly member: StoredMember }
);

export interface PoolMessages {
  /** The receiver's PCI and USB devices. */
  'pool.devices': Message<null, readonly HostDevice[]>;
}
