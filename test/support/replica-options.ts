// The options of a replica that has no disk around it.

import { epoch } from '../../src/model/ids.ts';
import { timings } from '../../src/model/limits.ts';
import type { Peer } from '../../src/peer/peer.ts';
import type { Clock } from '../../src/ports/clock.ts';
import { StripeVersions } from '../../src/storage/mirror/versions.ts';

export const loneReplicaOptions = (peer: Peer, clock: Clock) => ({
  peer,
  clock,
  timings,
  fence: { epoch: epoch(1), open: 1 },
  versions: () => new StripeVersions(() => []),
  isReconciling: () => false,
  mustBeProven: () => false,
  isLast: () => false,
  onDamage() {},
  onMended() {},
  onFault() {},
  onLoss: () => 'out' as const,
  onRefused: () => false,
  onReady() {},
  onIllegal() {},
});
