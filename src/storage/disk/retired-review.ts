// The writer's review of its disk's retired replicas: it reads the disk back, restores unreadable blocks from them, and
// releases them if every block can then be read. docs/internals/protocols/retired-replicas.md.

import { isRetiredPartial } from '../../model/disk-copies.ts';
import { limits } from '../../model/limits.ts';
import { type DiskRecord, type RetiredReplica } from '../../model/record.ts';
import { releaseBuffer } from '../../ports/buffers.ts';
import { settlesWithin } from '../../ports/clock.ts';
import { HoleSkipper } from '../block/hole-skipper.ts';
import type { RegionSet } from '../block/region-set.ts';
import type { Mirror } from '../mirror/mirror.ts';
import type { Replica } from '../mirror/replica.ts';
import type { DiskState } from './disk-state.ts';
import type { RetiredReview } from './open-disk.ts';
import type { RecordChanges } from './record-changes.ts';
import { assertFence } from './record-steps.ts';
import { released, withoutTracking } from './retire-steps.ts';
import { restoreFromRetired } from './retired-blocks.ts';

/** See `OpenDisk.reviewRetired`. */
export async function reviewRetired(
  state: DiskState,
  changes: RecordChanges,
  review: RetiredReview,
): Promise<void> {
  const { clock, timings } = state.options;
  const { layout } = state;
  const inSync = state.replicas.filter((one) => one.state === 'inSync');
  let isOver = false;
  const isWanted = (): boolean => {
    isOver ||=
      state.isClosed ||
      state.isSuspended ||
      state.layout !== layout ||
      state.reconciling.size > 0 ||
      inSync.some((one) => one.state !== 'inSync' || one.isUnresponsive) ||
      inSync.some((one) => one.isRefusing && !isOutOfSpace(state, one));
    return !isOver;
  };
  const work = run(state, changes, review, { inSync, isWanted });
  work.catch(() => undefined); // it may fail after the review has ended
  // Reads of a closed disk, or of one whose last replica has died, never call back.
  while (isWanted()) if (await settlesWithin(clock, timings.heartbeatIntervalMs, work)) break;
  if (!isWanted()) throw state.conflict('its replicas have changed while it was being verified');
  await work.finally(() => {
    isOver = true;
  });
}

async function run(
  state: DiskState,
  changes: RecordChanges,
  { sources, release, untrack, inSync: expected }: RetiredReview,
  { inSync, isWanted }: { readonly inSync: readonly Replica[]; readonly isWanted: () => boolean },
): Promise<void> {
  const commit = (step: (current: DiskRecord) => DiskRecord): Promise<DiskRecord> =>
    changes.commit((current) => {
      assertFence(current, state.fence);
      return step(current);
    });
  if (!isWanted()) return;
  // Other hosts release retired replicas too, so the writer reads the record again.
  const { retired = [] } = await commit((current) => current);
  const leaving = retired.filter(({ id }) => release.includes(id) || untrack.includes(id));
  for (const [stripe, mirror] of state.mirrors.entries()) {
    const isOfMirror = (one: RetiredReplica): boolean =>
      one.stripe === stripe || one.stripes !== state.mirrors.length;
    const own = leaving.filter(isOfMirror);
    if (own.length === 0 || wasJustCopied(state, mirror)) continue;
    // An abandoned copy or a partial replica may have a block that a single replica has lost since.
    const isMirrored = mirror.replicas.filter((one) => inSync.includes(one)).length > 1;
    if (isMirrored && own.every((one) => one.isAbandoned || isRetiredPartial(one))) continue;
    // A write that waits for the space of an abandoned copy comes first.
    const isEnough = (): boolean =>
      own.every(({ isAbandoned }) => isAbandoned) && inSync.some((one) => isOutOfSpace(state, one));
    // Every replica of the layout has had the regions that are not marked.
    const regions = own.every(isRetiredPartial) ? mirror.dirtyRegions() : null;
    await readBack(state, mirror, regions, isWanted, isEnough);
  }
  const reachable = retired.filter(({ id }) => sources.includes(id));
  await restoreFromRetired(state, reachable, isWanted);
  if (!isWanted()) return;
  // A dead device's page cache still serves reads, so each replica has to complete a flush.
  const flush = (one: Replica): Promise<boolean> =>
    new Promise((resolve) => one.probe((_isAlive, isFlushed) => resolve(isFlushed)));
  if (leaving.length > 0 && !(await Promise.all(inSync.map(flush))).every(Boolean))
    throw state.conflict('an in-sync replica does not complete a flush');
  const isVerified = expected.every((id) => inSync.some(({ component }) => component.id === id));
  await commit((current) =>
    isVerified && isWanted() && state.unreadable.isEmpty
      ? withoutTracking(released(current, release), untrack)
      : current,
  );
}

/** Whether the replica is the last one, and its device keeps answering a write with the lack of space. The write may be
 * waiting for the space of the retired replicas. */
export function isOutOfSpace({ options }: DiskState, { isRefusing, facts }: Replica): boolean {
  const sinceMs = options.clock.now() - options.timings.componentTimeoutMs;
  return isRefusing && (facts.doubts.refusedAtMs ?? -Infinity) >= sinceMs;
}

/** Whether a full copy has just read every block of the stripe, and at least two replicas have the result. */
function wasJustCopied(state: DiskState, { replicas }: Mirror): boolean {
  const { options, unreadable } = state;
  if (unreadable.hasListed) return false;
  const sinceMs = options.clock.now() - options.timings.repairDelayMs / 6;
  const inSync = replicas.filter((one) => one.state === 'inSync');
  return (
    inSync.length > 1 && inSync.some(({ facts }) => (facts.filledAtMs ?? -Infinity) >= sinceMs)
  );
}

/** Reads the data of these regions, or else of the whole stripe, within the budget for repair, or until `isEnough`. That
 * repairs or lists each bad block, as any read does. */
async function readBack(
  state: DiskState,
  mirror: Mirror,
  regions: RegionSet | null,
  isWanted: () => boolean,
  isEnough: () => boolean,
): Promise<void> {
  const sizeBytes = mirror.replicas[0]?.component.sizeBytes ?? 0;
  const uses = () => ({ ...mirror.uses, writes: [] });
  const turn = state.options.budget.addJob({ isWanted, inSyncReplicas: () => Infinity, uses });
  const holes = new HoleSkipper((offset, length, done) =>
    mirror.emptyBytes(offset, length, 'source', done),
  );
  for (let offset = 0; offset < sizeBytes && isWanted() && !isEnough();) {
    const region = Math.floor(offset / limits.regionBytes);
    if (regions?.has(region) === false) {
      offset = (regions.next(region) ?? Infinity) * limits.regionBytes;
      continue;
    }
    const left = sizeBytes - offset;
    const skipped = await new Promise<number>((resolve) => holes.skip(offset, left, resolve));
    const length = skipped > 0 ? skipped : Math.min(left, limits.regionBytes);
    if (skipped === 0) {
      const ended = await new Promise<() => void>((resolve) => turn(length, resolve));
      const content = await new Promise<Uint8Array>((resolve) =>
        mirror.read(offset, length, (_error, bytes) => resolve(bytes)),
      );
      releaseBuffer(content);
      ended();
    }
    offset += length;
  }
}
