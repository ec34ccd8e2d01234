// A client through which a daemon snapshots or flattens an image may die while it owns the exclusive lock. The guest's writes
// would then wait for 30 s, until Ceph drops that client's watch, and the guest would look hung.

import type { CephClient } from '../../model/storage/clients.ts';
import type { RunnerContext } from '../context.ts';
import { ImageFence } from './image-fence.ts';
import type { ImageWriters, LockedVm } from './image-writers.ts';

/** Fences such clients of this host, and so breaks their locks. Without `addresses` it takes all that are listed now, so no
 * operation may be using one. Never rejects: a client that stays listed is fenced by the next start or snapshot. */
export async function fenceDeadClients(
  { self, cephPools, clock, log }: RunnerContext,
  writers: ImageWriters,
  { vm, name, epoch }: LockedVm,
  addresses?: readonly string[],
): Promise<void> {
  const isDead = ({ host, use, address }: CephClient): boolean =>
    host === self && use === 'snapshot' && addresses?.includes(address) !== false;
  try {
    const dead = writers.listed(vm).filter(isDead);
    if (dead.length === 0) return;
    await new ImageFence(cephPools, clock).fence(dead);
    await writers.list({ vm, name, epoch }, [], dead);
  } catch (error) {
    log.info(`${name}: a Ceph client will be fenced later: ${String(error)}`, { vm });
  }
}
