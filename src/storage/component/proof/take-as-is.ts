// Gives a component that can prove nothing new checksums and a new `.head` file, because an operator has accepted its bytes as
// they are. docs/internals/protocols/checksums.md, "Accepting blocks".

import type { ComponentId } from '../../../model/ids.ts';
import { inBlocks } from '../../../model/limits.ts';
import { withFile } from '../../../model/primitives/with-file.ts';
import { compareFences, type Fence } from '../../../model/record.ts';
import type { DiskFile, LocalDisk } from '../../../ports/disk.ts';
import { syncFile, writeTo } from '../../../ports/disk-calls.ts';
import { digestOf, EntryMaker, pageSpanBytes } from '../../block/entries.ts';
import type { ComponentShape } from '../../block/messages.ts';
import { objectOf } from '../../block/orphans.ts';
import { allRegions } from '../../block/region-set.ts';
import { withBareData } from '../bare-data.ts';
import { replaceHead } from '../head-file.ts';
import { BitmapFormat } from '../intent/bitmap-format.ts';
import { WriteIntent } from '../intent/write-intent.ts';
import { dataFileBytes, headerPath } from '../layout.ts';
import { type ProvenMeta, proofOf } from '../meta.ts';
import { segmentOffset } from '../table/replay.ts';
import { StoredPages } from '../table/stored-pages.ts';
import { Summary } from '../table/summary.ts';

/** Resolves to false, and changes nothing, if `withBareData` refuses the file. The component must be closed. */
export async function takeAsIs(
  disk: LocalDisk,
  id: ComponentId,
  fence: Fence,
  shape: ComponentShape,
): Promise<boolean> {
  const isTaken = await withBareData(disk, id, shape, async ({ header, layout, data, reads }) => {
    if (header !== null && compareFences(fence, header.fence) < 0) return false;
    const { sizeBytes } = layout;
    // A header from before a growth would cut the disk.
    if (sizeBytes !== shape.sizeBytes) return false;
    const meta = { ...layout, component: id, object: objectOf(id), fence, incarnation: '' };
    await data.resize(dataFileBytes(meta, sizeBytes));
    const pages = new StoredPages({ data, reads, maker: new EntryMaker(disk), sizeBytes });
    const summary = await computeTable(data, pages, sizeBytes);
    await writeTo(data, segmentOffset(meta, 0), new Uint8Array(2 * meta.log.segmentBytes));
    await syncFile(data);
    const ring = header?.ring && { ring: { start: header.ring.start } };
    await writeHead(disk, { ...meta, ...ring, proof: proofOf(summary.root, 0) }, summary);
    return true;
  });
  return isTaken === true;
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
  await withFile(disk.open(headerPath(meta.component), { create: true }), async (head) => {
    const format = new BitmapFormat(meta);
    const stored = await format.read(head, meta.sizeBytes);
    const intent = new WriteIntent(head, format, { ...stored, bits: allRegions(meta.sizeBytes) });
    intent.assumeSynced(intent.marked());
    await replaceHead(disk, { meta, sequence: 0 }, intent, summary);
  });
}
