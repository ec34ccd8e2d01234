// Writes the sealed blocks of a ring home, by rules 4 to 7 of docs/internals/protocols/ring.md.

import { chunk } from 'es-toolkit/array';
import { limits } from '../../../model/limits.ts';
import { afterAll } from '../../../model/primitives/after-all.ts';
import type { Done } from '../../../ports/disk.ts';
import { promised } from '../../../ports/disk-calls.ts';
import type { Versions } from '../../block/messages.ts';
import { RegionSet } from '../../block/region-set.ts';
import type { Assembly } from '../assemble.ts';
import type { WritePath } from '../write-path.ts';
import type { WritesUnderWay } from '../writes-under-way.ts';
import type { Blocks } from './ring-format.ts';

const { blockBytes } = limits;
/** A guest's flush waits behind what the drive has been given, so it gets no more blocks than this at once. */
const blocksPerStep = 64;

export interface DrainParts extends Pick<Assembly, 'intent' | 'syncs' | 'logged'> {
  readonly writePath: WritePath;
  readonly writes: WritesUnderWay;
}

/** Resolves when the blocks, their checksums and the versions are durable. `step` runs each part that waits for the drive. */
export async function drain(
  parts: DrainParts,
  blocks: Blocks,
  versions: Versions,
  step: (work: () => Promise<void>) => Promise<void>,
): Promise<void> {
  const { intent, syncs, logged } = parts;
  const sorted = [...blocks].sort(([a], [b]) => a - b);
  const regions = sorted.map(([block]) => Math.floor((block * blockBytes) / limits.regionBytes));
  await step(() => promised((done) => intent.pin(RegionSet.of(regions), done)));
  for (const [index, some] of chunk(sorted, blocksPerStep).entries()) {
    if (index > 0) await step(() => new Promise((resolve) => syncs.writeBack.writeBack(resolve)));
    await promised((done) => writeAll(parts, some, done));
  }
  logged?.note(versions);
  await step(() => promised((done) => syncs.syncAll(done, done)));
  intent.unpin();
}

/** Calls back with the first error, when nothing is in flight any more. */
function writeAll(
  { writePath, writes, syncs }: DrainParts,
  blocks: readonly (readonly [number, Uint8Array])[],
  done: Done,
): void {
  const landed = afterAll(blocks.length, done);
  for (const [block, bytes] of blocks) {
    const offset = block * blockBytes;
    const request = { offset, length: blockBytes, bytes, unmap: false, fua: false };
    writes.began(request);
    writePath.writeMarked(request, (error) => {
      writes.ended(request);
      if (error?.kind === 'failed') syncs.doubt();
      landed(error);
    });
  }
}
