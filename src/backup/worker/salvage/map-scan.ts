// Finds the intact frames of a damaged map. No length can be trusted to lead to the next frame, so the scan looks for the
// size of a frame's data, which each seal has in the clear. The seal's digest then proves the frame and its number.

import { maxOverheadBytes } from '../codec.ts';
import { frameBytes, parseFrame, type Segment, segmentBytes } from '../disk-map.ts';
import type { Job } from '../job.ts';
import type { StoredBackup, StoredDisk } from '../manifest.ts';

/** The size follows the frame's length and the digest. */
const sizeAt = 4 + 32;

interface Scan {
  readonly backup: StoredBackup;
  readonly disk: StoredDisk;
  readonly place: string;
  readonly job: Job;
  /** Zeros where the map cannot be read; shorter where it ends. */
  readonly read: (position: number, length: number) => Promise<Buffer>;
  /** Frames are missing, which may have described any part of this range of the disk. */
  readonly onGap: (start: number, end: number) => Promise<void>;
}

export async function* intactSegments(scan: Scan): AsyncGenerator<Segment> {
  const { sizeBytes, frames } = scan.disk;
  const sizes = [0, Math.ceil(sizeBytes / segmentBytes) - 1].map((one) =>
    frameBytes(sizeBytes, one),
  );
  const longest = 4 + frameBytes(sizeBytes, 0) + maxOverheadBytes;
  let last = { number: -1, index: -1, end: 0 };
  for (let position = 0; last.number < frames - 1 && position < frames * longest;) {
    await scan.job.step();
    const window = await scan.read(position, 2 * longest);
    if (window.length === 0) break;
    const start = firstCandidate(window.subarray(0, longest + sizeAt + 4), sizes);
    if (start === null) {
      position += longest;
      continue;
    }
    position += start;
    const sealed = window.subarray(start + 4, start + 4 + window.readUInt32BE(start));
    const found = await identify(scan, sealed, last.number + 1, (position - last.end) / sizeAt);
    if (found === null || found.segment.index <= last.index) {
      position += 1;
      continue;
    }
    const { number, segment } = found;
    if (number > last.number + 1)
      await scan.onGap((last.index + 1) * segmentBytes, segment.index * segmentBytes);
    position += 4 + sealed.length;
    last = { number, index: segment.index, end: position };
    yield segment;
  }
  if (last.number < frames - 1) await scan.onGap((last.index + 1) * segmentBytes, sizeBytes);
}

function firstCandidate(window: Buffer, sizes: readonly number[]): number | null {
  for (let start = 0; start + sizeAt + 4 <= window.length; start++) {
    if (sizes.includes(window.readUInt32BE(start + sizeAt))) return start;
  }
  return null;
}

async function identify(
  { backup, disk, place, job }: Scan,
  sealed: Buffer,
  first: number,
  maxSkipped: number,
): Promise<{ readonly number: number; readonly segment: Segment } | null> {
  const { sizeBytes, frames } = disk;
  for (let number = first; number < frames && number <= first + maxSkipped; number++) {
    const frame = backup.repository.codec.unseal(
      `${place}/${number}`,
      sealed,
      frameBytes(sizeBytes, 0),
    );
    const segment = frame && parseFrame(frame, sizeBytes);
    if (segment !== null) return { number, segment };
    await job.step();
  }
  return null;
}
