// Opens the data file of a component whose `.head` file may be lost. Nothing that is read from it is proven.

import type { ComponentId } from '../../model/ids.ts';
import { limits } from '../../model/limits.ts';
import { DiskError, type DiskFile, type LocalDisk } from '../../ports/disk.ts';
import { type ComponentShape, isDamage } from '../block/messages.ts';
import { BlockReads } from './block-reads.ts';
import { withFiles } from './files.ts';
import { inUsualLayout } from './growth/extents.ts';
import { contentBytes, dataFileBytes, dataPath, logAreaFor, shortSegmentBytes } from './layout.ts';
import type { ComponentMeta, ProvenMeta } from './meta.ts';
import { withLog } from './table/replay.ts';

export interface BareData {
  /** Null: it is lost. */
  readonly header: ComponentMeta | null;
  readonly layout: Pick<ProvenMeta, 'sizeBytes' | 'formerSizes' | 'log'>;
  /** In the usual layout. */
  readonly data: DiskFile;
  readonly reads: BlockReads;
}

export const isDamagedOrMissing = (error: unknown): boolean =>
  isDamage(error) || (error instanceof DiskError && error.kind === 'missing');

/** Resolves to null if the file is empty, has an unknown layout, or seems to be another component's. */
export async function withBareData<Result>(
  disk: LocalDisk,
  id: ComponentId,
  shape: ComponentShape,
  use: (file: BareData) => Promise<Result>,
): Promise<Result | null> {
  const header = await withFiles(disk, id, async ({ meta }) => meta).catch((error: unknown) => {
    if (!isDamagedOrMissing(error)) throw error;
    return null;
  });
  // Only the header says where the blocks of a grown component lie.
  if (header === null && shape.isGrown) return null;
  const { sizeBytes } = header ?? shape;
  const file = await disk.open(dataPath(id), { create: false });
  const short = logAreaFor(sizeBytes, shortSegmentBytes);
  const isShort = file.sizeBytes <= dataFileBytes({ log: short }, sizeBytes);
  const layout = {
    sizeBytes,
    log: header?.log ?? (isShort ? short : logAreaFor(sizeBytes)),
    ...(header?.formerSizes && { formerSizes: header.formerSizes }),
  };
  const data = inUsualLayout(file, layout);
  try {
    const reads = new BlockReads(disk, data, limits.blockBytes, null);
    const leastBytes = header === null ? contentBytes(sizeBytes) : 1;
    if (data.sizeBytes < leastBytes || data.sizeBytes > dataFileBytes(layout, sizeBytes))
      return null;
    if (await withLog(disk, reads, { ...layout, component: id }, (log) => log.isForeign))
      return null;
    return await use({ header, layout, data, reads });
  } finally {
    await data.close();
  }
}
