// Lists each Ceph pool now and then, and reads its usage. A guest notices neither that its image is in the trash, nor that
// its pool is filling up. The host announces the findings with the results of its probes.

import { nearlyFullAtPercent } from '../../model/storage/pool-survey.ts';
import type { PoolSurvey } from '../../model/storage-problem.ts';
import type { PoolUsage } from '../../ports/disk-provider.ts';
import type { Job } from '../../ports/jobs.ts';
import type { RunnerContext } from '../context.ts';
import { imageIndex } from './image-index.ts';

const intervalMs = 30_000;
/** Every list of VMs that the host sends names the missing images. */
const maxMissing = 64;

export function watchPools({ cephPools, storage, clock, jobs }: RunnerContext): void {
  const imagesIn = imageIndex(storage, clock);

  /** A call that fails leaves its last finding as it is. */
  async function survey(name: string, last: PoolSurvey = {}): Promise<void> {
    const provider = cephPools.provider(name);
    // Before the list: an image exists before a VM's definition names it.
    const wanted = imagesIn(name);
    const [missing = [], nearlyFull] = await Promise.all([
      provider.list().then(
        (listed) => missingOf(wanted, listed),
        () => last.missing,
      ),
      provider.usage().then(fullnessOf, () => last.nearlyFull),
    ]);
    cephPools.surveyed(name, {
      ...(missing.length > 0 && { missing }),
      ...(nearlyFull && { nearlyFull }),
    });
  }

  function run(job: Job): Promise<unknown> {
    const readable = Object.entries(cephPools.states() ?? {}).filter(
      ([, { problem }]) => problem === null || problem.kind === 'full',
    );
    return Promise.all(
      readable.map(async ([name, state]) => job.contain(name, () => survey(name, state.survey))),
    );
  }

  const isWanted = () => cephPools.states() !== undefined;
  const job = jobs.start('ceph-surveys', { intervalMs, isWanted, mayFail: true, run });
  cephPools.onChange(() => job.wake());
}

function missingOf(wanted: readonly string[], listed: readonly string[]): string[] {
  const present = new Set(listed);
  return wanted.filter((image) => !present.has(image)).slice(0, maxMissing);
}

function fullnessOf(usage: PoolUsage): PoolSurvey['nearlyFull'] {
  const { storedBytes, availableBytes, isNearFull } = usage;
  const usedPercent = Math.floor((100 * storedBytes) / Math.max(1, storedBytes + availableBytes));
  return usedPercent >= nearlyFullAtPercent || isNearFull ? { usedPercent } : undefined;
}
