// Creates, opens and removes the files of a component. `layout.ts` says what they hold.

import { succeeds } from '../../model/primitives/succeeds.ts';
import { withFile } from '../../model/primitives/with-file.ts';
import { DiskError, type DiskFile, type LocalDisk } from '../../ports/disk.ts';
import { readFrom, syncFile, writeTo } from '../../ports/disk-calls.ts';
import { allRegions, bitmapBytes } from '../block/region-set.ts';
import { damaged } from './damage.ts';
import { inUsualLayout } from './growth/extents.ts';
import { fillHead } from './head-file.ts';
import { BitmapFormat, type StoredBitmap } from './intent/bitmap-format.ts';
import { WriteIntent } from './intent/write-intent.ts';
import {
  componentPaths,
  dataFileBytes,
  dataPath,
  headerPath,
  logAreaFor,
  pieceLogOffset,
} from './layout.ts';
import {
  type ComponentMeta,
  decodeSlots,
  encodeSlot,
  isProven,
  nextSlot,
  proofOf,
  type Slots,
  slotBytes,
} from './meta.ts';
import { Summary } from './table/summary.ts';

export interface Creation {
  readonly format?: 2 | undefined;
  /** All regions are to be copied to the component, and its bitmap says so until that is done. */
  readonly mustCopyAll?: boolean;
}

export async function createComponentFiles(
  disk: LocalDisk,
  identity: Pick<ComponentMeta, 'component' | 'object' | 'sizeBytes' | 'fence'>,
  { format, mustCopyAll = false }: Creation = {},
): Promise<void> {
  await disk.settled;
  const { component, sizeBytes } = identity;
  const proven = format === 2 && { log: logAreaFor(sizeBytes), proof: proofOf(0, 0) };
  const meta = { ...identity, incarnation: disk.incarnation, ...proven };
  await createFile(disk, dataPath(component), (data) =>
    data.resize(dataFileBytes(meta, sizeBytes)),
  );
  // The header comes last: a component exists when its header does.
  await createFile(disk, headerPath(component), async (header) => {
    const bits = mustCopyAll ? allRegions(sizeBytes) : new Uint8Array(bitmapBytes(sizeBytes));
    const rest = new Uint8Array(slotBytes + (isProven(meta) ? 0 : bits.length));
    if (isProven(meta)) await fillHead(header, meta, bits, new Summary());
    else rest.set(bits, slotBytes);
    await writeTo(header, slotBytes, rest);
    await writeTo(header, 0, encodeSlot(meta, 1));
  });
}

/** Creates a file, fills it, and makes that durable. */
async function createFile(
  disk: LocalDisk,
  name: string,
  fill: (file: DiskFile) => Promise<void>,
): Promise<void> {
  await withFile(disk.open(name, { create: true }), async (file) => {
    await fill(file);
    await syncFile(file);
  });
}

/** Gives a closed component a size that its files have durable room for. One write of the header decides. */
export function commitGrowth(disk: LocalDisk, component: string, sizeBytes: number): Promise<void> {
  return withFiles(disk, component, async (files) => {
    const { header, data, meta, sequence } = files;
    await settleHeader(files);
    // The room is gone if another writer has released it meanwhile.
    if (sizeBytes <= meta.sizeBytes || data.sizeBytes < dataFileBytes(meta, sizeBytes)) return;
    const formerSizes = [...(meta.formerSizes ?? []), meta.sizeBytes];
    const slot = nextSlot({ ...meta, sizeBytes, formerSizes }, sequence);
    await writeTo(header, slot.offset, slot.bytes);
    await syncFile(header);
  });
}

export async function removeComponentFiles(disk: LocalDisk, component: string): Promise<void> {
  for (const path of componentPaths(component).reverse()) await disk.remove(path);
  disk.suspects.delete(component);
}

export interface ComponentFiles extends Slots {
  readonly header: DiskFile;
  /** In the usual layout. */
  readonly data: DiskFile;
}

/** Changes nothing. Rejects with DiskError `missing` if there is no `.head` file, and with `damaged`. */
export async function openFiles(disk: LocalDisk, component: string): Promise<ComponentFiles> {
  await disk.settled;
  const open = (name: string): Promise<DiskFile> => disk.open(name, { create: false });
  const opened = await Promise.allSettled([open(headerPath(component)), open(dataPath(component))]);
  const [header, data] = opened;
  try {
    if (header.status === 'rejected') throw header.reason;
    const bytes = new Uint8Array(2 * slotBytes);
    await readFrom(header.value, 0, bytes);
    const slots = decodeSlots(bytes, component);
    if (data.status === 'fulfilled')
      return { ...slots, header: header.value, data: inUsualLayout(data.value, slots.meta) };
    const isMissing = data.reason instanceof DiskError && data.reason.kind === 'missing';
    throw isMissing ? damaged(dataPath(component), 'it is missing') : data.reason;
  } catch (error) {
    for (const file of opened) if (file.status === 'fulfilled') await file.value.close();
    throw error;
  }
}

export async function closeFiles({ header, data }: ComponentFiles): Promise<void> {
  await Promise.all([header.close(), data.close()]);
}

export async function withFiles<Result>(
  disk: LocalDisk,
  component: string,
  use: (files: ComponentFiles) => Promise<Result>,
): Promise<Result> {
  const files = await openFiles(disk, component);
  try {
    return await use(files);
  } finally {
    await closeFiles(files);
  }
}

/** A daemon that died may have left the newest slot written but not synced. The other slot must not be written before this
 * one is durable. The same goes for the two copies of a page of the bitmap, which are read from the device afterwards. */
export async function settleHeader({ header, meta, sequence }: ComponentFiles): Promise<void> {
  await writeTo(header, (sequence % 2) * slotBytes, encodeSlot(meta, sequence));
  await syncFile(header);
  if (isProven(meta)) await header.dropCached();
}

/** Reads the piece log, or removes it if it cannot be relied upon. `defer`: see `PageWriter`. */
export async function loadIntent(
  { header, meta, isLogCurrent }: ComponentFiles,
  bitmap: StoredBitmap,
  defer?: (then: () => void) => void,
  crc32?: LocalDisk['crc32'],
): Promise<WriteIntent> {
  const format = new BitmapFormat(meta, crc32);
  const create = (): WriteIntent => new WriteIntent(header, format, bitmap, defer);
  const offset = pieceLogOffset[isProven(meta) ? 2 : 1];
  const intent = create();
  if (header.sizeBytes <= offset) return intent;
  // No release without a piece log opens format 2.
  const isCurrent = !bitmap.isDamaged && (isLogCurrent || isProven(meta));
  const isLoaded = (): Promise<boolean> => succeeds(intent.load());
  if (isCurrent && (await isLoaded())) return intent;
  // The bitmap alone is always right. The log must be gone before the next change of the header vouches for it.
  await header.resize(offset);
  await syncFile(header);
  return create();
}
