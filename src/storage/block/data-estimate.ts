// Estimates how much data a thin disk holds, by stratified sampling. The parts of the disk are walked in turns, so the
// estimate covers all of it long before the walks end. A hole takes one query however long it is, and the sample thins
// out as data is found.

import { sum } from '../../model/primitives/totals.ts';
import { type Clock, settlesWithin } from '../../ports/clock.ts';
import type { BlockDevice } from './block-device.ts';

const partCount = 64;
const queriesInFlight = 8;
const minStepBytes = 64 * 1024;
/** One sample stands for this share of the data that was found before it: in the disk, or in its part if that is more. */
const stepShare = { disk: 1 / 128, part: 1 / 16 };
/** With fewer turns, a part's density is too uncertain for an early estimate. */
const minTurns = 8;
const timeoutMs = 30_000;

interface Part {
  readonly end: number;
  at: number;
  dataBytes: number;
  turns: number;
  /** The density counts from here. It leaves out the first turn, because data gathers at round offsets. */
  base: { readonly at: number; readonly dataBytes: number };
}

/** If the disk answers too slowly, the rest of each part is extrapolated. `onEarly` gets such estimates meanwhile. A block of
 * `blockBytes` counts as a whole unless all of it is empty. */
export async function estimateDataBytes(
  clock: Clock,
  disk: Pick<BlockDevice, 'sizeBytes' | 'emptyBytes'>,
  blockBytes = 4096,
  onEarly?: (bytes: number) => void,
): Promise<number> {
  const parts = partsOf(disk.sizeBytes, blockBytes);
  const waiting = [...parts];
  const estimate = (): number => Math.round(sum(parts.map(extrapolated)));
  let foundBytes = 0;
  let queries = 0;
  let isOver = false;

  /** Returns whether it has found data. */
  async function sample(part: Part): Promise<boolean> {
    const { at, end, dataBytes } = part;
    const wanted = Math.max(minStepBytes, foundBytes * stepShare.disk, dataBytes * stepShare.part);
    const stepBytes = Math.min(Math.max(1, Math.floor(wanted / blockBytes)) * blockBytes, end - at);
    // The place within the step varies, so that it does not follow a pattern in the guest's data.
    const jitter = (queries * queries * Math.SQRT2) % 1;
    queries += 1;
    const offset = at + Math.floor((jitter * stepBytes) / blockBytes) * blockBytes;
    const empty = await new Promise<number>((done) =>
      disk.emptyBytes(offset, disk.sizeBytes - offset, done),
    );
    for (const other of waiting)
      if (other.at >= offset && other.end <= offset + empty) other.at = other.end;
    const steps = Math.max(1, Math.floor((offset + empty - at) / stepBytes));
    part.at = offset + empty >= end ? end : at + steps * stepBytes;
    if (empty >= Math.min(blockBytes, end - offset)) return false;
    part.dataBytes += stepBytes;
    foundBytes += stepBytes;
    return true;
  }

  /** A part's turn ends behind its next hole. */
  async function walk(): Promise<void> {
    for (let part = waiting.shift(); part !== undefined; part = waiting.shift()) {
      for (let isData = true; isData && part.at < part.end;) {
        isData = await sample(part);
        if (isOver) return;
      }
      part.turns += 1;
      if (part.turns === 1) part.base = { at: part.at, dataBytes: part.dataBytes };
      if (part.at < part.end) waiting.push(part);
      if (parts.every(({ at, end, turns }) => at === end || turns >= minTurns))
        onEarly?.(estimate());
    }
  }

  await settlesWithin(clock, timeoutMs, Promise.all(Array.from({ length: queriesInFlight }, walk)));
  isOver = true;
  return estimate();
}

function partsOf(sizeBytes: number, blockBytes: number): Part[] {
  const partBytes = Math.ceil(sizeBytes / partCount / blockBytes) * blockBytes;
  const parts: Part[] = [];
  for (let at = 0; at < sizeBytes; at += partBytes) {
    const base = { at, dataBytes: 0 };
    parts.push({ ...base, base, end: Math.min(sizeBytes, at + partBytes), turns: 0 });
  }
  return parts;
}

/** Without a sample, the rest counts as data. */
function extrapolated({ at, end, dataBytes, base }: Part): number {
  const density = at === base.at ? 1 : (dataBytes - base.dataBytes) / (at - base.at);
  return dataBytes + density * (end - at);
}
