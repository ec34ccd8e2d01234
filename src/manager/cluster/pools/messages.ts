// The messages about device pools.

import type { HostDevice } from '../../../model/passthrough/host-device.ts';
import type { Message } from '../../../peer/typed-peer.ts';

export interface PoolMessages {
  /** The receiver's PCI and USB devices. */
  'pool.devices': Message<null, readonly HostDevice[]>;
}
