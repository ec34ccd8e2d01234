// Writes the parts of a `.head` file that follow its header. All of them get their space, zeros too, so that a component can be
// fenced and written to even if its device is full by then.

import { withFile } from '../../model/primitives/with-file.ts';
import type { DiskFile, LocalDisk } from '../../ports/disk.ts';
import { syncFile, writeTo } from '../../ports/disk-calls.ts';
import { bitmapBytes } from '../block/region-set.ts';
import { BitmapFormat } from './intent/bitmap-format.ts';
import type { WriteIntent } from './intent/write-intent.ts';
import { bitmapOffset, draftPath, headerPath, summaryBytes, summaryOffset } from './layout.ts';
import { type ComponentMeta, isProven, nextSlot, type ProvenMeta } from './meta.ts';
import { type Summary, summaryBytesPerRead } from './table/summary.ts';

/** Durably appends clear bits and blank digests, up to this size. */
export async function extendHead(
  head: DiskFile,
  meta: ComponentMeta,
  sizeBytes: number,
): Promise<void> {
  const from = bitmapBytes(meta.sizeBytes);
  const bits = new Uint8Array(bitmapBytes(sizeBytes));
  const format = new BitmapFormat(meta);
  const { offset, bytes } = isProven(meta)
    ? format.encodeFrom(format.pages(meta.sizeBytes), bits)
    : { offset: bitmapOffset + from, bytes: bits.subarray(from) };
  const summaryEnd = summaryBytes(meta.sizeBytes);
  const blankBytes = isProven(meta) ? summaryBytes(sizeBytes) - summaryEnd : 0;
  if (bytes.length > 0) await writeTo(head, offset, bytes);
  if (blankBytes > 0) await writeZeros(head, summaryOffset + summaryEnd, blankBytes);
  if (bytes.length + blankBytes > 0) await syncFile(head);
}

/** Zeros that were never written need not be read either. */
async function writeZeros(head: DiskFile, offset: number, length: number): Promise<void> {
  const mayStayHole = length > summaryBytesPerRead && offset >= head.sizeBytes;
  if (mayStayHole && (await head.preallocate?.({ offset, length }))) return;
  await writeTo(head, offset, new Uint8Array(length));
}

/** The bitmap and the summary of a new file of format 2. */
export async function fillHead(
  head: DiskFile,
  meta: ProvenMeta,
  bits: Uint8Array,
  summary: Summary,
): Promise<void> {
  const padded = new Uint8Array(bitmapBytes(meta.sizeBytes));
  padded.set(bits.subarray(0, padded.length));
  const bitmap = new BitmapFormat(meta).encodeFrom(0, padded);
  await writeTo(head, bitmap.offset, bitmap.bytes);
  await writeZeros(head, summaryOffset, summaryBytes(meta.sizeBytes));
  for (const { offset, bytes } of summary.usedPages()) await writeTo(head, offset, bytes);
}

/** Puts a new file of format 2 in the place of a closed component's, by one rename. `sequence`: no header of the component
 * has had a higher one. */
export async function replaceHead(
  disk: LocalDisk,
  { meta, sequence }: { readonly meta: ProvenMeta; readonly sequence: number },
  intent: WriteIntent,
  summary: Summary,
): Promise<void> {
  const name = draftPath(meta.component);
  await disk.remove(name);
  try {
    await withFile(disk.open(name, { create: true }), async (draft) => {
      await fillHead(draft, meta, intent.marked().bytes, summary);
      const slots = [nextSlot(meta, sequence), nextSlot(meta, sequence + 1)];
      for (const { offset, bytes } of [...intent.encodePieces(new BitmapFormat(meta)), ...slots])
        await writeTo(draft, offset, bytes);
      await syncFile(draft);
    });
  } catch (error) {
    await disk.remove(name).catch(() => undefined);
    throw error;
  }
  await disk.rename(name, headerPath(meta.component));
}
