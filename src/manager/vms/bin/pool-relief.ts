// Purges items of the recycle bin while a Ceph pool with their images is nearly full. For each storage one host does this.

import { sum } from '../../../model/primitives/totals.ts';
import { nearlyFullAtPercent } from '../../../model/storage/pool-survey.ts';
import { givingWay } from '../../../model/storage/recycle-bin.ts';
import { type RbdDisk } from '../../../model/vm/rbd-disk.ts';
import type { PoolUsage } from '../../../ports/disk-provider.ts';
import type { Job } from '../../../ports/jobs.ts';
import { firstHostFor } from '../../services/space/storage-duty.ts';
import {
  allBinned,
  type Binned,
  imagesIn,
  markOf,
  purgeItem,
} from '../../services/vm/bin-items.ts';
import type { ManagerContext } from '../../shared-context.ts';

const intervalMs = 5000;
/** Ceph frees the space of an image, and reports that, only some time after its removal. */
const settleMs = 20_000;

export function relievePools(context: ManagerContext): void {
  const { self, storage, settings, runner, clock, jobs, hosts } = context;
  const busy = new Set<string>();
  const pausedUntilMs = new Map<string, number>();

  /** What its purge would free at most. */
  const bytesOn = (name: string, one: Binned): number =>
    sum(imagesIn(one).map((it) => (it.storage === name && isFreed(one, it) ? it.sizeBytes : 0)));

  async function relieve(name: string, job: Job): Promise<void> {
    const items = allBinned(storage)
      .filter((one) =>
        'item' in one
          ? one.obstacle === null
          : one.view.lifecycle === 'binned' && one.view.accessible.accessible,
      )
      .filter(({ view }) => !storage.bin.isHeld(view.vm))
      .map((one) => ({
        one,
        project: one.view.spec.project,
        atMs: markOf(one).atMs,
        weight: bytesOn(name, one),
      }))
      .filter(({ weight }) => weight > 0);
    if (items.length === 0 || firstHostFor(name, hosts()) !== self) return;
    const isFull = runner.cephPools.problemOf({ [name]: [''] })?.problem.kind === 'full';
    if (!isFull && clock.now() < (pausedUntilMs.get(name) ?? 0)) return;
    const usage = await runner.cephPools.provider(name).usage();
    const reason = `storage ${name} is nearly full`;
    for (const { one } of givingWay(items, excessBytes(usage, isFull))) {
      await job.attempt(one.view.vm, () => purgeItem(storage, one, reason));
      pausedUntilMs.set(name, clock.now() + settleMs);
    }
  }

  function run(job: Job): void {
    for (const name of settings.all('storage').keys()) {
      if (busy.has(name)) continue;
      busy.add(name);
      void job.attempt(name, () => relieve(name, job).finally(() => busy.delete(name)));
    }
  }

  const isWanted = () => settings.all('storage').size > 0 && !storage.bin.isEmpty();
  const job = jobs.start('bin-ceph-space', { intervalMs, isWanted, run });
  storage.bin.watch(() => job.wake());
  settings.onChange(() => job.wake());
}

/** An adopted image stays, but loses the snapshots that a revert has kept. */
function isFreed(one: Binned, { adopted }: RbdDisk): boolean {
  return adopted !== true || ('item' in one && one.item.kind === 'revert');
}

/** Ceph does not say by how much a single OSD is too full, so then a hundredth of the pool goes at a time. */
function excessBytes(
  { storedBytes, availableBytes, isNearFull }: PoolUsage,
  isFull: boolean,
): number {
  const totalBytes = storedBytes + availableBytes;
  const excess = storedBytes - (totalBytes * nearlyFullAtPercent) / 100;
  return isFull || isNearFull || excess >= 0 ? Math.max(excess, totalBytes / 100, 1) : 0;
}
