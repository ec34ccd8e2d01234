// Reads a guest's log while it grows. The daemon trims a log by punching a hole at its start (daemon/upkeep/guest-logs.ts), so
// gigabytes of zeros may precede the text. Readers skip the hole without reading it.

import { type FileHandle, open, stat } from 'node:fs/promises';
import { ifMissing } from '../../model/errors.ts';
import type { LogChunk, LogFile } from '../../ports/hypervisor/consoles.ts';

const newline = 0x0a;
const blockBytes = 64 * 1024;
const probeBytes = 4096;
/** Bounds the search for line ends: a full-screen program may write megabytes without one. */
const averageLineBytes = 1024;

/** Returns null if there is no such file. */
export async function statLog(path: string): Promise<LogFile | null> {
  const found = await stat(path).catch(ifMissing(null));
  return found && { id: found.ino % 2 ** 32, sizeBytes: found.size, modifiedMs: found.mtimeMs };
}

export async function readLog(path: string, offset: number, maxBytes: number): Promise<LogChunk> {
  await using file = await open(path, 'r');
  const bytes = await readAt(file, offset, maxBytes);
  if (bytes[0] !== 0) return { offset, bytes };
  const start = await holeEnd(file);
  if (start <= offset) return { offset, bytes };
  return { offset: start, bytes: await readAt(file, start, maxBytes) };
}

/** Returns the offset at which the last `lines` lines begin. An unfinished last line counts as one. */
export async function tailOffset(path: string, lines: number): Promise<number> {
  await using file = await open(path, 'r');
  const { size } = await file.stat();
  if (lines === 0) return size;
  const reachBytes = Math.max(blockBytes, lines * averageLineBytes);
  const floor = Math.max(await holeEnd(file), size - reachBytes);
  let missing = lines;
  // A newline in the last byte ends the last line and begins no other.
  for (let end = size - 1; end > floor; end -= blockBytes) {
    const start = Math.max(floor, end - blockBytes);
    const block = await readAt(file, start, end - start);
    for (let index = block.length - 1; index >= 0; index -= 1) {
      if (block[index] === newline && --missing === 0) return start + index + 1;
    }
  }
  return floor;
}

/** Returns the offset of the first byte after the leading zeros, by binary search over blocks. */
async function holeEnd(file: FileHandle): Promise<number> {
  const firstData = async (block: number): Promise<number> =>
    (await readAt(file, block * probeBytes, probeBytes)).findIndex((byte) => byte !== 0);
  const atStart = await firstData(0);
  if (atStart >= 0) return atStart;
  const { size } = await file.stat();
  let empty = 0;
  let filled = Math.ceil(size / probeBytes);
  while (filled - empty > 1) {
    const middle = Math.floor((empty + filled) / 2);
    if ((await firstData(middle)) < 0) empty = middle;
    else filled = middle;
  }
  return Math.min(size, filled * probeBytes + Math.max(0, await firstData(filled)));
}

async function readAt(file: FileHandle, offset: number, length: number): Promise<Uint8Array> {
  const bytes = new Uint8Array(length);
  const { bytesRead } = await file.read(bytes, 0, length, offset);
  return bytes.subarray(0, bytesRead);
}
