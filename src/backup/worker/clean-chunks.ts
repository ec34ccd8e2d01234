// Tells a capture which unchanged chunks an incremental backup will take from its parent, so that the host need not
// preserve them when the guest overwrites them. The dirty bitmap alone does not say that: a clean chunk is read after all if
// the parent cannot supply it. Only segments in which the capture holds data are examined, so a short backup or a quiet
// guest costs nothing. See docs/internals/protocols/capture.md.

import { chunkBytes } from '../../model/backup/backup.ts';
import { overlaps, rangesOn } from '../../model/backup/losses.ts';
import { preservedContext } from '../../model/capture/capture.ts';
import type { SourceDisk } from '../../ports/backup-repositories.ts';
import type { NbdClient } from '../../ports/nbd/client.ts';
import { dirtyFlag } from '../../ports/nbd/wire.ts';
import { MapReader, segmentBytes } from './disk-map.ts';
import { unlessDamaged } from './files.ts';
import type { Job } from './job.ts';
import type { StoredBackup } from './manifest.ts';
import { connectDisk } from './nbd-disk.ts';
import type { Packs } from './packs.ts';

const surveyEveryMs = 1000;

/** Returns a job whose steps also release clean chunks of all these disks. */
export function releasingCleanChunks(
  job: Job,
  disks: readonly SourceDisk[],
  parents: readonly StoredBackup[],
  packs: Packs,
): Job {
  const surveys = disks.flatMap((disk) => {
    const parent = parents.find(({ id }) => id === disk.changes?.parent);
    const map = parent && MapReader.of(parent, disk.name);
    if (!map || map.disk.sizeBytes !== disk.sizeBytes || !disk.preservedSocketPath) return [];
    return [createSurvey(disk, parent, map, packs)];
  });
  let dueAtMs = performance.now() + surveyEveryMs;
  return {
    ...job,
    async step() {
      if (performance.now() >= dueAtMs) {
        dueAtMs = Number.POSITIVE_INFINITY;
        for (const survey of surveys) await survey.run(job);
        dueAtMs = performance.now() + surveyEveryMs;
      }
      return job.step();
    },
  };
}

function createSurvey(disk: SourceDisk, parent: StoredBackup, map: MapReader, packs: Packs) {
  const examined = new Set<number>();

  /** The packs are acquired now, so the backup cannot find later that they are gone. */
  async function release(
    index: number,
    sizeBytes: number,
    bitmap: NbdClient,
    preserved: NbdClient,
  ): Promise<void> {
    const entries = await unlessDamaged(() => map.entriesOf(index));
    if (entries === null) return;
    const start = index * segmentBytes;
    const end = Math.min(start + segmentBytes, sizeBytes);
    const lacked = rangesOn(parent.manifest.lacks, disk.name).filter((range) =>
      overlaps(range, start, end),
    );
    const unneeded: { from: number; to: number }[] = [];
    for (const clean of await cleanRanges(bitmap, start, end)) {
      for (let from = Math.ceil(clean.from / chunkBytes) * chunkBytes; ; from += chunkBytes) {
        const to = Math.min(from + chunkBytes, end);
        if (from >= end || to > clean.to) break;
        if (lacked.some((range) => overlaps(range, from, to))) continue;
        const entry = entries[(from - start) / chunkBytes];
        if (entry && !(await packs.acquire(entry))) continue;
        const last = unneeded.at(-1);
        if (last?.to === from) last.to = to;
        else unneeded.push({ from, to });
      }
    }
    await Promise.all(unneeded.map(({ from, to }) => preserved.writeZeros(from, to - from)));
  }

  return {
    async run(job: Job): Promise<void> {
      const socketPath = disk.preservedSocketPath as string;
      // The guest's disk may be smaller than the image that holds it.
      const address = { ...disk, socketPath, sizeBytes: 0 };
      const preserved = await connectDisk(address, job.signal, preservedContext);
      const sizeBytes = Math.min(preserved.sizeBytes, disk.sizeBytes);
      let bitmap: NbdClient | null = null;
      try {
        for (let index = 0; index * segmentBytes < sizeBytes; index += 1) {
          if (examined.has(index)) continue;
          const start = index * segmentBytes;
          const heldAt = start + (await preserved.cleanBytes(start, sizeBytes - start));
          index = Math.floor(heldAt / segmentBytes);
          if (heldAt >= sizeBytes || examined.has(index)) continue;
          examined.add(index);
          bitmap ??= await connectDisk(
            disk,
            job.signal,
            `qemu:dirty-bitmap:${disk.changes?.bitmap}`,
          );
          if (bitmap.hasContext) await release(index, sizeBytes, bitmap, preserved);
          await job.step();
        }
      } finally {
        preserved.close();
        bitmap?.close();
      }
    },
  };
}

async function cleanRanges(bitmap: NbdClient, start: number, end: number) {
  const ranges: { from: number; to: number }[] = [];
  for (let from = start; from < end;) {
    for (const { length, flags } of await bitmap.blockStatus(from, end - from)) {
      if ((flags & dirtyFlag) === 0) ranges.push({ from, to: from + length });
      from += length;
    }
  }
  return ranges;
}
