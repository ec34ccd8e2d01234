// Which restarts a disarmed HA holds back: all but those of VMs that were known to have failed before the disarm.

import type { Entry } from './entry.ts';
import type { World } from './io.ts';

export function isHeldByDisarm(world: World, { createdMs, candidate, lock }: Entry): boolean {
  const disarm = world.disarm?.() ?? null;
  if (disarm === null) return false;
  // A VM that is missing here may have gone on running in another partition.
  if (lock.renewedAtMs > disarm.sinceMs) return true;
  const hadHostFailed = candidate.from !== null && disarm.failedHosts.has(candidate.from);
  return createdMs >= disarm.sinceMs && !hadHostFailed;
}
