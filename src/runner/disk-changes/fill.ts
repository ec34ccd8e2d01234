// Serves a new disk to the client that imports its content, before it becomes a disk of its VM.

import { HoldfastError } from '../../model/errors.ts';
import type { SpareDisk } from '../../model/storage/disk-move.ts';
import { unlessObstacle } from '../../ports/clock.ts';
import type { OpenDisks } from '../../storage/api/storage.ts';
import type { FillDisk } from '../api.ts';
import type { BackendOf, OpenTarget } from '../backends/backend.ts';
import { writeMetered } from '../backends/metered-writes.ts';
import { moveStateIn, type RunnerContext } from '../context.ts';
import type { Operation } from '../operations/held.ts';

/** Another host's sweep, begun while the lock was free, may have made the target garbage. Writes to it then wait forever. */
export function abandonmentOf(
  { storage }: RunnerContext,
  { vm }: Operation,
  target: SpareDisk,
): HoldfastError | null {
  const { spares } = moveStateIn(storage, vm);
  const isTarget = spares.some(({ id, role }) => id === target.id && role === 'target');
  return isTarget ? null : new HoldfastError('conflict', 'it was abandoned; try again');
}

/** Resolves when the content is durable. `disks`: those of the VM's guest; null if it is off. */
export async function fillTarget(
  context: RunnerContext,
  { backendOf, disks }: { readonly backendOf: BackendOf; readonly disks: OpenDisks | null },
  held: Operation,
  target: SpareDisk,
  fill: FillDisk,
): Promise<void> {
  const { self, storage, clock, timings } = context;
  const { promise: failed, reject: fail } = Promise.withResolvers<never>();
  failed.catch(() => undefined); // it may fail before the disk is open
  held.onCancel(fail);

  let workedAtMs = clock.now();
  /** Writes wait while the lease has lapsed or the disk has no quorum, which may be forever. */
  function obstacle(): Error | null {
    if (held.isOver()) return new HoldfastError('not-running', 'its guest or daemon stopped');
    if (storage.leaseDeadline(held.vm) !== null) workedAtMs = clock.now();
    const isCutOff = clock.now() - workedAtMs > timings.changeTimeoutMs;
    const cutOff = new HoldfastError('inaccessible', `${self} lost contact with the other hosts`);
    return abandonmentOf(context, held, target) ?? (isCutOff ? cutOff : null);
  }
  const open = () => backendOf(target.disk).openTarget(held, target, fail, disks);
  await writeMetered(context, [open], fail, (targets) => {
    const [{ served, flush }] = targets as readonly [OpenTarget];
    const filled = Promise.race([failed, fill(served, flush)]);
    return unlessObstacle(clock, timings.resyncRetryMs, filled, obstacle);
  });
}
