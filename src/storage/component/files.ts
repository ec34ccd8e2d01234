// The two files of a component. The `.head` file has the header (identity and fence) in two alternating slots, followed
// by the write-intent bitmap and the piece log. The `.data` file has the data, followed by the checksum table.

import { HoldfastError } from '../../model/errors.ts';
import type { Fence } from '../../model/record.ts';
import type { DiskFile, LocalDisk } from '../../ports/disk.ts';
import { readFrom, syncFile, writeTo } from '../../ports/disk-calls.ts';
import { allRegions, bitmapBytes } from '../block/region-set.ts';
import { BlockChecksums } from './block-checksums.ts';
import { inUsualLayout } from './growth/extents.ts';
import { pieceLogOffset } from './intent/piece-log.ts';
import { WriteIntent } from './intent/write-intent.ts';
import { type ComponentMeta, decodeSlots, encodeSlot, nextSlot, slotBytes } from './meta.ts';

export const headerPath = (component: string): string => `components/${component}.head`;
export const dataPath = (component: string): string => `components/${component}.data`;
export const bitmapOffset = 2 * slotBytes;

export async function createComponentFiles(
  disk: LocalDisk,
  meta: Omit<ComponentMeta, 'fence' | 'incarnation'> & { readonly fence: Fence },
  /** All regions are to be copied to the component, and its bitmap says so until that is done. */
  mustCopyAll = false,
): Promise<void> {
  await disk.settled;
  await createFile(disk, dataPath(meta.component), (data) =>
    data.resize(BlockChecksums.fileBytes(meta.sizeBytes)),
  );
  // The header comes last: a component exists when its header does.
  await createFile(disk, headerPath(meta.component), async (header) => {
    // All of the file is written, zeros too, so that the component can be fenced and written to even if its device is
    // full by then.
    const rest = new Uint8Array(slotBytes + bitmapBytes(meta.sizeBytes));
    if (mustCopyAll) rest.set(allRegions(meta.sizeBytes), slotBytes);
    await writeTo(header, slotBytes, rest);
    await writeTo(header, 0, encodeSlot({ ...meta, incarnation: disk.incarnation }, 1));
  });
}

/** Creates a file, fills it, and makes that durable. */
async function createFile(
  disk: LocalDisk,
  name: string,
  fill: (file: DiskFile) => Promise<void>,
): Promise<void> {
  const file = await disk.open(name, { create: true });
  try {
    await fill(file);
    await syncFile(file);
  } finally {
    await file.close();
  }
}

/** Gives a closed component a size that its files have durable room for. One write of the header decides. */
export async function commitGrowth(
  disk: LocalDisk,
  component: string,
  sizeBytes: number,
): Promise<void> {
  const { header, data, meta, sequence } = await openComponentFiles(disk, component);
  try {
    // The room is gone if another writer has released it meanwhile.
    if (sizeBytes <= meta.sizeBytes || data.sizeBytes < BlockChecksums.fileBytes(sizeBytes)) return;
    const formerSizes = [...(meta.formerSizes ?? []), meta.sizeBytes];
    const slot = nextSlot({ ...meta, sizeBytes, formerSizes }, sequence);
    await writeTo(header, slot.offset, slot.bytes);
    await syncFile(header);
  } finally {
    await Promise.all([header.close(), data.close()]);
  }
}

export async function removeComponentFiles(disk: LocalDisk, component: string): Promise<void> {
  await disk.remove(headerPath(component));
  await disk.remove(dataPath(component));
  disk.suspects.delete(component);
}

interface ComponentFiles {
  readonly header: DiskFile;
  readonly data: DiskFile;
  readonly meta: ComponentMeta;
  /** The sequence number of the header's newest slot. */
  readonly sequence: number;
  readonly intent: WriteIntent;
}

type Defer = (then: () => void) => void;

/** Rejects with DiskError `missing`, or with `store-damaged`. `defer`: see `PageWriter`. */
export async function openComponentFiles(
  disk: LocalDisk,
  component: string,
  defer?: Defer,
): Promise<ComponentFiles> {
  await disk.settled;
  const header = await disk.open(headerPath(component), { create: false });
  try {
    return await readHeader(disk, component, header, defer);
  } catch (error) {
    await header.close();
    throw error;
  }
}

async function readHeader(
  disk: LocalDisk,
  component: string,
  header: DiskFile,
  defer: Defer | undefined,
): Promise<ComponentFiles> {
  const slots = new Uint8Array(2 * slotBytes);
  await readFrom(header, 0, slots);
  const { meta, sequence, isLogCurrent } = decodeSlots(slots, component);
  // A daemon that died may have left the newest slot written but not synced. The other slot must not be written before
  // this one is durable.
  await writeTo(header, (sequence % 2) * slotBytes, encodeSlot(meta, sequence));
  await syncFile(header);
  const bits = new Uint8Array(bitmapBytes(meta.sizeBytes));
  await readFrom(header, bitmapOffset, bits);
  let intent = new WriteIntent(header, bitmapOffset, bits, defer);
  const isLoaded = () =>
    intent.load().then(
      () => true,
      () => false,
    );
  if (header.sizeBytes > pieceLogOffset && !(isLogCurrent && (await isLoaded()))) {
    // The bitmap alone is always right. The log must be gone before the next change of the header vouches for it.
    await header.resize(pieceLogOffset);
    await syncFile(header);
    intent = new WriteIntent(header, bitmapOffset, bits, defer);
  }
  const data = await disk.open(dataPath(component), { create: false });
  try {
    assertWhole(meta, header, data);
  } catch (error) {
    await data.close();
    throw error;
  }
  return { header, data: inUsualLayout(data, meta), meta, sequence, intent };
}

/**
 * Throws `store-damaged` if a file is shorter than the header says. Every release makes both files durably that long before
 * it writes the header. What is missing would read as zeros: as data that matches its checksums, and as a clean bitmap.
 */
function assertWhole(meta: ComponentMeta, header: DiskFile, data: DiskFile): void {
  const files = [
    [headerPath(meta.component), header, bitmapOffset + bitmapBytes(meta.sizeBytes)],
    [dataPath(meta.component), data, BlockChecksums.fileBytes(meta.sizeBytes)],
  ] as const;
  for (const [name, { sizeBytes }, neededBytes] of files) {
    if (sizeBytes >= neededBytes) continue;
    const text = `The file ${name} is damaged: it has ${sizeBytes} of its ${neededBytes} bytes`;
    throw new HoldfastError('store-damaged', text);
  }
}
