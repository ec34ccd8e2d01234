// Checks a component's files against each other, down to the summary, and changes nothing. The pages of the table and the
// blocks are checked when they are read. docs/internals/protocols/checksums.md, "The chain of checksums".

import type { HoldfastError } from '../../../model/errors.ts';
import { limits } from '../../../model/limits.ts';
import type { DiskFile, LocalDisk } from '../../../ports/disk.ts';
import { bitmapBytes } from '../../block/region-set.ts';
import { BlockReads } from '../block-reads.ts';
import { damaged } from '../damage.ts';
import type { ComponentFiles } from '../files.ts';
import { BitmapFormat, type StoredBitmap } from '../intent/bitmap-format.ts';
import {
  bitmapOffset,
  dataFileBytes,
  dataPath,
  headerPath,
  summaryBytes,
  summaryOffset,
} from '../layout.ts';
import { isProven, type ProvenMeta } from '../meta.ts';
import type { LogState } from '../table/logged-table.ts';
import { enterDigests, type LogReader, type ReplayedLog, withLog } from '../table/replay.ts';
import { Summary } from '../table/summary.ts';

export interface Examined {
  readonly bitmap: StoredBitmap;
  /** Null: format 1. */
  readonly log: ExaminedLog | null;
  /** The first thing that is wrong; null if nothing is. */
  readonly damage: HoldfastError | null;
}

export interface ExaminedLog
  extends LogState,
    ReplayedLog,
    Pick<LogReader, 'isForeign' | 'newestGeneration'> {
  /** What the summary must add up to. */
  readonly root: number;
  readonly isHeadOlder: boolean;
}

/** `isOpen`: the component may be writing to its files meanwhile. */
export async function examine(
  disk: LocalDisk,
  files: ComponentFiles,
  isOpen = false,
): Promise<Examined> {
  const { header, data, meta, sequence } = files;
  const readBitmap = (): Promise<StoredBitmap> =>
    new BitmapFormat(meta).read(header, meta.sizeBytes);
  if (!isProven(meta)) return { bitmap: await readBitmap(), log: null, damage: cutFile(files) };
  const { proof } = meta;
  const reads = new BlockReads(disk, data, limits.blockBytes, null);
  const reading = withLog(disk, reads, meta, (reader) => {
    const { isForeign, newestGeneration } = reader;
    return { ...reader.replay(proof), isForeign, newestGeneration };
  });
  // The bitmap must not seem older than the log.
  if (isOpen) await reading;
  const [replayed, stored, summary] = await Promise.all([
    reading,
    readBitmap(),
    Summary.read(header, meta.sizeBytes),
  ]);
  for (const { sections } of replayed.newer ?? []) enterDigests(summary, sections);
  const last = replayed.newer?.at(-1);
  const { root, version, confirmed, marksSequence } = last ?? proof;
  const isHeadOlder =
    (last?.headSequence ?? 0) > sequence || replayed.newestGeneration > proof.start.generation + 1;
  const hasLostMarks = stored.sequences.reduce((sum, one) => sum + one, 0) < marksSequence;
  const bitmap = { ...stored, isDamaged: stored.isDamaged || hasLostMarks || isHeadOlder };
  const log = {
    ...replayed,
    ...{ summary, root, isHeadOlder, version },
    confirmed: Math.max(confirmed, proof.confirmed),
  };
  return { bitmap, log, damage: cutFile(files) ?? brokenLink(meta, log, bitmap) };
}

function brokenLink(
  { component, isMending }: ProvenMeta,
  log: ExaminedLog,
  bitmap: StoredBitmap,
): HoldfastError | null {
  const [head, data] = [headerPath(component), dataPath(component)];
  if (log.isForeign) return damaged(data, 'it belongs to another replica');
  if (isMending === true) return damaged(data, 'it has lost blocks');
  if (log.isHeadOlder) return damaged(head, 'it is older than the data file');
  if (log.newer === null)
    return damaged(data, 'it is older than its header, or has lost the end of its log');
  if (log.hasGaps) return damaged(data, 'its log of checksums is corrupt');
  if (log.summary.root !== log.root) return damaged(head, 'its summary of checksums is corrupt');
  return bitmap.isDamaged ? damaged(head, 'its write-intent bitmap is corrupt') : null;
}

/** Every release makes both files durably as long as the header says, before it writes that header. */
function cutFile({ meta, header, data }: ComponentFiles): HoldfastError | null {
  const { component, sizeBytes } = meta;
  // A stripe of a small disk may be empty, and has no summary then.
  const headBytes =
    isProven(meta) && sizeBytes > 0
      ? summaryOffset + summaryBytes(sizeBytes)
      : bitmapOffset + bitmapBytes(sizeBytes);
  const check = (name: string, file: DiskFile, bytes: number): HoldfastError | null =>
    file.sizeBytes < bytes ? damaged(name, `it has ${file.sizeBytes} of its ${bytes} bytes`) : null;
  return (
    check(headerPath(component), header, headBytes) ??
    check(dataPath(component), data, dataFileBytes(meta, sizeBytes))
  );
}
