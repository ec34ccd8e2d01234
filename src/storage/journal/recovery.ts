// Reads a journal file after a restart. The one question is what a batch that is not whole means: a torn end that was
// never acknowledged, or damage to something that was. Only one batch is ever in flight, so any whole header of this
// generation with a higher number proves damage.

import type { DiskFile } from '../../ports/disk.ts';
import { readFrom, syncFile, writeTo } from '../../ports/disk-calls.ts';
import type { Log } from '../../ports/log.ts';
import {
  type BatchHeader,
  batchBytes,
  blockBytes,
  chained,
  decodeEntries,
  decodeHeader,
  headerBytes,
} from './batch.ts';
import { damaged, fromDisk } from './disk-errors.ts';

export interface Recovered {
  /** The entries in the order in which they were appended. */
  readonly entries: Uint8Array[];
  /** Number of the last batch; 0 if there is none. */
  readonly sequence: number;
  /** See `chained`. */
  readonly digest: number;
  /** Offset of the next batch. */
  readonly endOffset: number;
}

/** What is known of the file from elsewhere. */
export interface Expected {
  readonly generation: number;
  /** The lowest number that the last batch can have, according to the superblock. */
  readonly leastSequence: number;
  /** A batch that the end note names, with the digest up to it. */
  readonly noted: { readonly sequence: number; readonly digest: number } | null;
}

const windowBytes = 1024 * 1024;

/** Reads the file, cuts off a torn tail and makes durable what was read. A damaged file is left as it is. */
export async function recover(
  file: DiskFile,
  name: string,
  expected: Expected,
  log: Log,
): Promise<Recovered> {
  const { generation, noted } = expected;
  const leastSequence = Math.max(expected.leastSequence, noted?.sequence ?? 0);
  const reader = new WindowReader(file);
  const entries: Uint8Array[] = [];
  let offset = 0;
  let sequence = 0;
  let digest = 0;
  let last: Uint8Array | null = null;
  try {
    for (;;) {
      const header = decodeHeader(await reader.bytes(offset, headerBytes));
      if (header === null || !isNext(header, generation, sequence, file.sizeBytes - offset)) break;
      const whole = await reader.bytes(offset, batchBytes(header.payloadBytes));
      const payload = whole.subarray(headerBytes, headerBytes + header.payloadBytes);
      const decoded = decodeEntries(header, payload);
      if (decoded === null) break;
      for (const entry of decoded) entries.push(entry);
      last = whole;
      sequence = header.sequence;
      offset += whole.length;
      digest = chained(digest, whole);
      if (sequence === noted?.sequence && digest !== noted.digest)
        throw damaged(`${name} has other batches than this store has written`);
    }
    const later = await findLater(reader, file.sizeBytes, offset, generation, sequence);
    if (later !== null || sequence < leastSequence) {
      throw damaged(
        `${name} is damaged at byte ${offset}: batch ${sequence + 1} is not readable, but it was ` +
          `acknowledged (the journal had reached batch ${later?.sequence ?? leastSequence})`,
      );
    }
    if (file.sizeBytes > offset) {
      const fields = { file: name, offset, bytes: file.sizeBytes - offset };
      log.warn('cut off a torn batch that was never acknowledged', fields);
      await file.resize(offset);
    }
    // After a failed sync the last batch may be readable only because the kernel still has it in memory. Answers from
    // the replayed state must rest on the disk, so the batch is written once more.
    if (last !== null) await writeTo(file, offset - last.length, last);
    await syncFile(file);
  } catch (error) {
    throw fromDisk(error, `reading ${name}`);
  }
  return { entries, sequence, digest, endOffset: offset };
}

/** The entries of each whole batch, also of those behind damage. No vote may rest on them. */
export async function* intactBatches(
  file: DiskFile,
  generation: number,
): AsyncGenerator<readonly Uint8Array[]> {
  const reader = new WindowReader(file);
  for (let offset = 0; offset + headerBytes <= file.sizeBytes; offset += blockBytes) {
    const header = decodeHeader(await reader.bytes(offset, headerBytes));
    if (header?.generation !== generation || header.payloadBytes > file.sizeBytes) continue;
    const payload = await reader.bytes(offset + headerBytes, header.payloadBytes);
    const entries = decodeEntries(header, payload);
    if (entries === null) continue;
    yield entries;
    offset += batchBytes(header.payloadBytes) - blockBytes;
  }
}

function isNext(header: BatchHeader, generation: number, sequence: number, rest: number): boolean {
  return (
    header.generation === generation &&
    header.sequence === sequence + 1 &&
    header.payloadBytes <= rest - headerBytes
  );
}

/** Finds a header with a higher number than the bad batch at `offset` has. The search begins at the bad batch's own
 * place, which counts as well. */
async function findLater(
  reader: WindowReader,
  sizeBytes: number,
  offset: number,
  generation: number,
  sequence: number,
): Promise<BatchHeader | null> {
  for (let at = offset; at + headerBytes <= sizeBytes; at += blockBytes) {
    const header = decodeHeader(await reader.bytes(at, headerBytes));
    if (header !== null && header.generation === generation && header.sequence > sequence + 1) {
      return header;
    }
  }
  return null;
}

/** Reads a file from front to back through one buffer. */
class WindowReader {
  readonly #file: DiskFile;
  #window = new Uint8Array(0);
  #start = 0;

  constructor(file: DiskFile) {
    this.#file = file;
  }

  /** Returned bytes stay valid, because no window is used twice. Beyond the end of the file they are zeros. */
  async bytes(offset: number, length: number): Promise<Uint8Array> {
    const end = this.#start + this.#window.length;
    if (offset < this.#start || offset + length > end) {
      const rest = Math.max(length, Math.min(windowBytes, this.#file.sizeBytes - offset));
      const window = new Uint8Array(rest);
      await readFrom(this.#file, offset, window);
      this.#window = window;
      this.#start = offset;
    }
    return this.#window.subarray(offset - this.#start, offset - this.#start + length);
  }
}
