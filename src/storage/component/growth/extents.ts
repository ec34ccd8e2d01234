// The data file of a component that has grown. Growing moves nothing: it appends the new data blocks, and then the new
// pages of the checksum table. This view maps the file back to the usual layout, all data followed by the whole table
// and the log, so nothing above it knows of growth. See docs/internals/protocols/disk-resize.md.

import { limits } from '../../../model/limits.ts';
import { afterAll } from '../../../model/primitives/after-all.ts';
import { type DiskFile, type Done, type FileRange } from '../../../ports/disk.ts';
import { beforeBatch } from '../../../ports/disk-calls.ts';
import { contentBytes } from '../layout.ts';
import type { ComponentMeta, LogArea } from '../meta.ts';

/** The range of the view from `start` to `end` lies at `stored` in the file. */
interface Extent {
  readonly start: number;
  readonly end: number;
  readonly stored: number;
}

/** Returns the file itself if the component has never grown. */
export function inUsualLayout(
  file: DiskFile,
  { sizeBytes, formerSizes, log }: Pick<ComponentMeta, 'sizeBytes' | 'formerSizes' | 'log'>,
): DiskFile {
  if (formerSizes === undefined) return file;
  return new ExtentFile(file, extentsOf([...formerSizes, sizeBytes], log));
}

const dataBytesOf = (sizeBytes: number): number =>
  Math.ceil(sizeBytes / limits.blockBytes) * limits.blockBytes;

/** In the order of the view. The last one is what lies beyond the component: space that is reserved for growth. */
function extentsOf(sizes: readonly number[], log: LogArea | undefined): Extent[] {
  const tableStart = dataBytesOf(sizes.at(-1) as number);
  const data: Extent[] = [];
  const table: Extent[] = [];
  const logs: Extent[] = [];
  let [dataBytes, tableBytes, logBytes] = [0, 0, 0];
  for (const size of sizes) {
    const dataEnd = dataBytesOf(size);
    const tableEnd = contentBytes(size) - dataEnd;
    data.push({ start: dataBytes, end: dataEnd, stored: dataBytes + tableBytes + logBytes });
    const stored = dataEnd + tableBytes + logBytes;
    table.push({ start: tableStart + tableBytes, end: tableStart + tableEnd, stored });
    [dataBytes, tableBytes] = [dataEnd, tableEnd];
    if (size !== log?.afterSizeBytes) continue;
    logBytes = 2 * log.segmentBytes;
    const start = contentBytes(sizes.at(-1) as number);
    logs.push({ start, end: start + logBytes, stored: dataBytes + tableBytes });
  }
  const fileBytes = dataBytes + tableBytes + logBytes;
  const beyond = { start: fileBytes, end: Number.POSITIVE_INFINITY, stored: fileBytes };
  return [...data, ...table, ...logs, beyond].filter(({ start, end }) => start < end);
}

class ExtentFile implements DiskFile {
  readonly #file: DiskFile;
  readonly #extents: readonly Extent[];

  constructor(file: DiskFile, extents: readonly Extent[]) {
    this.#file = file;
    this.#extents = extents;
  }

  get sizeBytes(): number {
    return this.#file.sizeBytes;
  }

  get hasSyncFailed(): boolean {
    return this.#file.hasSyncFailed;
  }

  read(offset: number, target: Uint8Array, done: Done): void {
    this.#inPieces(offset, target.length, done, (stored, at, length, landed) =>
      this.#file.read(stored, target.subarray(at, at + length), landed),
    );
  }

  write(offset: number, chunks: readonly Uint8Array[], done: Done): void {
    const total = chunks.reduce((sum, chunk) => sum + chunk.length, 0);
    this.#inPieces(offset, total, done, (stored, at, length, landed) =>
      this.#file.write(stored, length === total ? chunks : sliced(chunks, at, length), landed),
    );
  }

  beforeBatch(callback: () => void): void {
    beforeBatch(this.#file, callback);
  }

  wroteAlone({ offset, length }: FileRange): void {
    const { start, end, stored } = this.#extentAt(offset);
    if (offset + length <= end)
      this.#file.wroteAlone?.({ offset: stored + offset - start, length });
  }

  wroteScattered({ offset, length }: FileRange): void {
    const { start, end, stored } = this.#extentAt(offset);
    const within = Math.min(length, end - offset);
    this.#file.wroteScattered?.({ offset: stored + offset - start, length: within });
  }

  discard(offset: number, total: number, done: Done): void {
    this.#inPieces(offset, total, done, (stored, _at, length, landed) =>
      this.#file.discard(stored, length, landed),
    );
  }

  nextData(offset: number, done: (next: number) => void): void {
    const { start, end, stored } = this.#extentAt(offset);
    this.#file.nextData(stored + offset - start, (found) => {
      const next = start + found - stored;
      if (next < end || end === Number.POSITIVE_INFINITY) done(next);
      else this.nextData(end, done);
    });
  }

  sync(done: Done): void {
    this.#file.sync(done);
  }

  writeBack(done: Done): void {
    this.#file.writeBack(done);
  }

  async dropCached(range?: FileRange): Promise<void> {
    if (range === undefined) return this.#file.dropCached();
    for (const { start, end, stored } of this.#extents) {
      const from = Math.max(start, range.offset);
      const length = Math.min(end, range.offset + range.length) - from;
      if (length > 0) await this.#file.dropCached({ offset: stored + from - start, length });
    }
  }

  resize(sizeBytes: number): Promise<void> {
    return this.#file.resize(sizeBytes);
  }

  async modifiedAt(): Promise<number | null> {
    return (await this.#file.modifiedAt?.()) ?? null;
  }

  close(): Promise<void> {
    return this.#file.close();
  }

  #extentAt(offset: number): Extent {
    return this.#extents.find(({ end }) => offset < end) as Extent;
  }

  /** Starts one call for each extent that the range touches, and reports the first error when all have ended. */
  #inPieces(
    offset: number,
    total: number,
    done: Done,
    call: (stored: number, at: number, length: number, landed: Done) => void,
  ): void {
    const first = this.#extentAt(offset);
    if (offset + total <= first.end)
      return call(first.stored + offset - first.start, 0, total, done);
    const touched = this.#extents.filter(
      ({ start, end }) => start < offset + total && end > offset,
    );
    const landed = afterAll(touched.length, done);
    for (const { start, end, stored } of touched) {
      const from = Math.max(start, offset);
      call(stored + from - start, from - offset, Math.min(end, offset + total) - from, landed);
    }
  }
}

/** The chunks that hold a range of their concatenation. */
function sliced(chunks: readonly Uint8Array[], from: number, length: number): Uint8Array[] {
  let at = 0;
  return chunks.flatMap((chunk) => {
    const part = chunk.subarray(Math.max(0, from - at), Math.max(0, from + length - at));
    at += chunk.length;
    return part.length === 0 ? [] : [part];
  });
}
