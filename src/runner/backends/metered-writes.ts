// How an operation writes disks without filling a device: each write to the built-in store waits for a grant of space. See
// docs/internals/protocols/space.md.

import type { RunnerContext } from '../context.ts';
import type { OnError, OpenTarget } from './backend.ts';

type Target = Pick<OpenTarget, 'object'> & Partial<Pick<OpenTarget, 'close'>>;

/** Opens the targets, reserves and meters their space, has `write` fill them, and closes them. `onShort` is called if a device
 * reaches its limit. Writes get no more grants then, so `write` has to end without them. */
export async function writeMetered<Opened extends Target, Result>(
  { storage }: RunnerContext,
  openings: readonly (() => Promise<Opened>)[],
  onShort: OnError,
  write: (targets: readonly Opened[]) => Promise<Result>,
): Promise<Result> {
  const targets: Opened[] = [];
  const objects = () => targets.flatMap(({ object }) => object ?? []);
  let releaseSpace = (): void => {};
  try {
    for (const open of openings) targets.push(await open());
    releaseSpace = storage.space.reserve(
      { objects: objects().map(({ object }) => object) },
      onShort,
    );
    await Promise.all(objects().map((one) => one.setMetered(true)));
    return await write(targets);
  } finally {
    // In this order, so that no write of the operation gets past the meter. An object may stay open for a guest or a merge.
    await Promise.allSettled(targets.map(async (one) => one.close?.()));
    await Promise.allSettled(objects().map((one) => one.setMetered(false)));
    releaseSpace();
  }
}
