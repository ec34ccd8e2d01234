// Converts a component from format 1 to format 2. The data and the table stay where they are. The data file gets a log at
// its end, and a new `.head` file takes the place of the old one, which decides.
// docs/internals/protocols/checksums.md, "Conversion".

import { DiskError, type LocalDisk } from '../../../ports/disk.ts';
import { promised, syncFile, writeTo } from '../../../ports/disk-calls.ts';
import { entriesPerPage } from '../../block/entries.ts';
import type { BlockChecksums } from '../block-checksums.ts';
import { loadIntent, withFiles } from '../files.ts';
import { replaceHead } from '../head-file.ts';
import { contentBytes, dataFileBytes, logAreaFor, summaryBytes } from '../layout.ts';
import { proofOf } from '../meta.ts';
import type { Summary } from '../table/summary.ts';
import { examine } from './examine.ts';

const blocksPerStep = 16 * entriesPerPage;

/** For the new `.head` file and the log. */
export const conversionBytes = (sizeBytes: number): number =>
  2 * (summaryBytes(sizeBytes) + logAreaFor(sizeBytes).segmentBytes);

/** Throws DiskError `full` early, so that no component is closed in vain. */
export function assertRoom(disk: LocalDisk, sizeBytes: number): void {
  const neededBytes = conversionBytes(sizeBytes);
  if (disk.space().freeBytes >= neededBytes) return;
  throw new DiskError('full', `its conversion needs ${Math.ceil(neededBytes / 1024)} KiB`);
}

/** Reads each page of an open component's table, which thereby learns its digest. */
export async function readAllPages(
  sums: BlockChecksums,
  blocks: number,
  onProgress: () => void,
): Promise<void> {
  for (let block = await sums.nextStored(0, blocks); block < blocks;) {
    const [first, end] = [block, Math.min(blocks, block + blocksPerStep)];
    await promised((done) => sums.load(first, end - 1, done));
    onProgress();
    block = end < blocks ? await sums.nextStored(end, blocks) : end;
  }
}

/** The component must be closed, and `summary` that of its table. */
export function convertFiles(
  disk: LocalDisk,
  component: string,
  summary: Summary,
  isThick: boolean,
): Promise<void> {
  return withFiles(disk, component, async (files) => {
    const { data, meta, sequence } = files;
    const { bitmap, log, damage } = await examine(disk, files);
    if (damage !== null) throw damage;
    if (log !== null) return;
    const area = logAreaFor(meta.sizeBytes);
    const next = { ...meta, log: area, proof: proofOf(summary.root, 0) };
    // This also releases space that was reserved for growth. Its writer reserves it again.
    await data.resize(dataFileBytes(next, meta.sizeBytes));
    const start = contentBytes(meta.sizeBytes);
    if (isThick) await writeTo(data, start, new Uint8Array(2 * area.segmentBytes));
    await syncFile(data);
    await replaceHead(disk, { meta: next, sequence }, await loadIntent(files, bitmap), summary);
  });
}
