// Utilisation thresholds of a device, with hysteresis: one event when it is nearly full, one when it is full for new
// objects, and one when it has free space again. A device that is full in this sense still has space: existing objects
// can keep writing, up to the last byte.

import type { EventType } from '../../model/events.ts';
import { limits } from '../../model/limits.ts';
import { roundSize } from '../../model/quantities.ts';

export interface FullnessThresholds {
  /** Used part of the device from which on it is reported as nearly full. */
  readonly nearFullAtPercent: number;
  /** Used part from which on the device takes no new objects. */
  readonly fullAtPercent: number;
  /** Absent: every replica must fit into the free space. */
  readonly overcommit?: Overcommit;
}

export const defaultOvercommitRatio = 2;

export interface Overcommit {
  /** A thin replica may exceed the free space while the device is provisioned to at most this multiple of its capacity. */
  readonly ratio: number;
  /** The ratio also limits new disks that do fit into the free space. */
  readonly isStrict: boolean;
}

export type Fullness = 'ok' | 'nearFull' | 'full';

interface Space {
  readonly totalBytes: number;
  readonly freeBytes: number;
}

export const defaultThresholds: FullnessThresholds = {
  nearFullAtPercent: limits.nearFullAtPercent,
  fullAtPercent: limits.fullAtPercent,
};

/** How much emptier a device must get before the all-clear. Without this margin a device around a threshold would be
 * reported again and again. */
const hysteresisPercent = 2;

function usedPercent({ totalBytes, freeBytes }: Space): number {
  return totalBytes <= 0 ? 0 : (100 * (totalBytes - Math.max(0, freeBytes))) / totalBytes;
}

export function fullnessOf(
  space: Space,
  thresholds: FullnessThresholds = defaultThresholds,
): Fullness {
  const used = usedPercent(space);
  if (used >= thresholds.fullAtPercent) return 'full';
  return used >= thresholds.nearFullAtPercent ? 'nearFull' : 'ok';
}

/** Returns a function that is called with the device's space now and then, and reports what has changed. */
export function watchFullness(options: {
  /** The device's name in the reports: `device of h1`. */
  readonly device: string;
  readonly thresholds: FullnessThresholds;
  readonly emit: (type: EventType, text: string) => void;
}): (space: Space) => void {
  const { device: name, thresholds, emit } = options;
  const order: readonly Fullness[] = ['ok', 'nearFull', 'full'];
  let reported: Fullness = 'ok';

  return (space) => {
    const now = fullnessOf(space, thresholds);
    if (now === reported) return;
    const isWorse = order.indexOf(now) > order.indexOf(reported);
    const later = {
      ...space,
      freeBytes: space.freeBytes - (space.totalBytes * hysteresisPercent) / 100,
    };
    // The margin applies from `full` to `nearFull`, too.
    if (!isWorse && fullnessOf(later, thresholds) === reported) return;
    reported = now;
    const used = space.totalBytes - Math.max(0, space.freeBytes);
    const device = `${roundSize(used)} of ${roundSize(space.totalBytes)} used (${Math.floor(usedPercent(space))}%)`;
    if (now === 'full') {
      emit('storage.hostFull', `The ${name} is full for new objects: ${device}`);
    } else if (now === 'nearFull') {
      emit('storage.hostNearFull', `The ${name} is nearly full: ${device}`);
    } else emit('storage.hostRoomAgain', `The ${name} has free space again: ${device}`);
  };
}
