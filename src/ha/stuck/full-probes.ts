// Full probes of Ceph for the answers to reports of stuck guests. An answer is due within two seconds, but while a pool of
// other images is silent, every probe takes its whole timeout. A later report then gets the result.

import type { ImagesByStorage } from '../../model/storage-problem.ts';
import { within } from '../../ports/clock.ts';
import type { StuckContext } from './context.ts';

const waitMs = 1000;
/** A host finishes the probe that is under way, and makes another. */
const validMs = 8000;

export type FullProbe = (images: ImagesByStorage) => Promise<boolean>;

export function fullProbes({ clock, runner }: StuckContext): FullProbe {
  /** Until when a late probe vouches for the images. */
  const passed = new Map<string, number>();
  return async (images) => {
    const key = JSON.stringify(images);
    const beganAtMs = clock.now();
    for (const [one, untilMs] of passed) if (untilMs < beganAtMs) passed.delete(one);
    const probe = runner.reachesImages(images).then((isReached) => {
      const isLate = clock.now() - beganAtMs >= waitMs;
      if (isReached && isLate) passed.set(key, clock.now() + validMs);
      else if (!isReached) passed.delete(key);
      return isReached;
    });
    return (await within(clock, waitMs, probe)) ?? passed.has(key);
  };
}
