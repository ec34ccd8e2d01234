// The message by which a host that is cut off from Ceph asks another whether it is too.

import type { ImagesByStorage } from '../../model/storage-problem.ts';
import type { Message } from '../../peer/typed-peer.ts';

export interface CutOffMessages {
  /** For each VM's images: whether all their placement groups have answered the receiver since it got the request. */
  'ha.reachesImages': Message<{ readonly vms: readonly ImagesByStorage[] }, readonly boolean[]>;
}
