// Gives a component that can prove nothing new checksums and a new `.head` file, because an operator has accepted its bytes as
// they are. docs/internals/protocols/checksums.md, "Accepting blocks".

import type { ComponentId } from '../../../model/ids.ts';
import { inBlocks, limits } from '../../../model/limits.ts';
import { compareFences, type Fence } from '../../../model/record.ts';
import { DiskError, type DiskFile, type LocalDisk } from '../../../ports/disk.ts';
import { syncFile, writeTo } from '../../../ports/disk-calls.ts';
import { digestOf, EntryMaker, pageSpanBytes } from '../../block/entries.ts';
import { type AcceptedFiles, isDamage } from '../../block/messages.ts';
import { objectOf } from '../../block/orphans.ts';
import { allRegions } from '../../block/region-set.ts';
import { BlockReads } from '../block-reads.ts';
import { withFiles } from '../files.ts';
import { inUsualLayout } from '../growth/extents.ts';
import { replaceHead } from '../head-file.ts';
import { BitmapFormat } from '../intent/bitmap-format.ts';
import { WriteIntent } from '../intent/write-intent.ts';
import { contentBytes, dataFileBytes, dataPath, headerPath, logAreaFor } from '../layout.ts';
import { type ProvenMeta, proofOf } from '../meta.ts';
import { LogReader, readSegments, segmentOffset } from '../table/replay.ts';
import { StoredPages } from '../table/stored-pages.ts';
import { Summary } from '../table/summary.ts';

export const isDamagedOrMissing = (error: unknown): boolean =>
  isDamage(error) || (error instanceof DiskError && error.kind === 'missing');

/** Resolves to false, and changes nothing, if the data file is empty, has an unknown layout, or seems to be another
 * component's. The component must be closed. */
export async function takeAsIs(
  disk: LocalDisk,
  id: ComponentId,
  fence: Fence,
  { sizeBytes, isGrown }: AcceptedFiles,
): Promise<boolean> {
  const found = await withFiles(disk, id, async ({ meta }) => meta).catch((error: unknown) => {
    if (!isDamagedOrMissing(error)) throw error;
    return null;
  });
  // Only the header says where the blocks of a grown component lie.
  if (found === null ? isGrown : found.sizeBytes !== sizeBytes) return false;
  if (found !== null && compareFences(fence, found.fence) < 0) return false;
  const meta: ProvenMeta = {
    ...{ component: id, object: objectOf(id), sizeBytes, fence, incarnation: '' },
    ...(found?.formerSizes && { formerSizes: found.formerSizes }),
    log: found?.log ?? logAreaFor(sizeBytes),
    proof: proofOf(0, 0),
  };
  const data = inUsualLayout(await disk.open(dataPath(id), { create: false }), meta);
  try {
    const reads = new BlockReads(disk, data, limits.blockBytes, null);
    const fileBytes = dataFileBytes(meta, sizeBytes);
    const leastBytes = found === null ? contentBytes(sizeBytes) : 1;
    if (data.sizeBytes < leastBytes || data.sizeBytes > fileBytes) return false;
    if (new LogReader(await readSegments(reads, meta), id, disk.crc32).isForeign) return false;
    await data.resize(fileBytes);
    const pages = new StoredPages({ data, reads, maker: new EntryMaker(disk), sizeBytes });
    const summary = await computeTable(data, pages, sizeBytes);
    await writeTo(data, segmentOffset(meta, 0), new Uint8Array(2 * meta.log.segmentBytes));
    await syncFile(data);
    await writeHead(disk, { ...meta, proof: proofOf(summary.root, 0) }, summary);
    return true;
  } finally {
    await data.close();
  }
}

/** The page of a hole is computed when it is read. */
async function computeTable(
  data: DiskFile,
  pages: StoredPages,
  sizeBytes: number,
): Promise<Summary> {
  const summary = new Summary();
  for (let index = 0; ; index += 1) {
    const next = await new Promise<number>((resolve) =>
      data.nextData(index * pageSpanBytes, resolve),
    );
    if (next >= inBlocks(sizeBytes)) return summary;
    index = Math.floor(next / pageSpanBytes);
    const entries = await pages.computed(index);
    summary.set(index, digestOf(entries));
    await pages.write(index, entries);
  }
}

/** Any other replica may differ anywhere, so all regions are marked. */
async function writeHead(disk: LocalDisk, meta: ProvenMeta, summary: Summary): Promise<void> {
  const head = await disk.open(headerPath(meta.component), { create: true });
  try {
    const format = new BitmapFormat(meta);
    const stored = await format.read(head, meta.sizeBytes);
    const intent = new WriteIntent(head, format, { ...stored, bits: allRegions(meta.sizeBytes) });
    intent.assumeSynced(intent.marked());
    await replaceHead(disk, { meta, sequence: 0 }, intent, summary);
  } finally {
    await head.close();
  }
}
