// The messages by which replicas are rebalanced.

import type { ComponentId, HostId, ObjectId, StoreId } from '../../../model/ids.ts';
import type { Message } from '../../../peer/typed-peer.ts';
import type { BalanceRequest, DiskBalance } from '../../api/relocation.ts';

/** One replica is to relocate. */
export type RelocationOrder = {
  readonly disk: ObjectId;
  /** The replica's components. A move within a host may name only one of them. */
  readonly from: readonly ComponentId[];
  /** The new device of each of those. */
  readonly to: { readonly host: HostId; readonly stores: readonly StoreId[] };
  readonly why: 'filling' | 'system-drive' | 'balance' | 'locality';
  /** The disk may be marked as overcommitted, if only its data fits there. */
  readonly isOvercommitted?: true;
};

/** What takes the space of a device's file system. */
export type DeviceUse = {
  readonly store: StoreId;
  /** The data files, by component. */
  readonly components: Readonly<Record<string, number>>;
  readonly otherBytes: number;
};

export interface RelocationMessages {
  /** To the host that coordinates the rebalancing. */
  'storage.balance': Message<BalanceRequest, DiskBalance>;
  /** Measures those of the receiver's devices that answer in time. */
  'storage.deviceUse': Message<readonly StoreId[], readonly DeviceUse[]>;
  /** To the host that is responsible for the disk's repair. The response says only that it will try. */
  'storage.moveReplica': Message<RelocationOrder>;
  /** Why the receiver's last attempts to move replicas off drained devices have failed. */
  'storage.failedMoves': Message<
    null,
    readonly { readonly disk: ObjectId; readonly text: string }[]
  >;
  /** The orders that the receiver is carrying out. */
  'storage.orders': Message<null, readonly RelocationOrder[]>;
  /** Whether the receiver is still at it. */
  'storage.isMoving': Message<{ readonly disk: ObjectId }, boolean>;
}
