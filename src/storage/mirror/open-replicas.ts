// Opens and fences the in-sync replicas of one stripe when its disk is opened. Finds out which of them are usable, and
// whether acknowledged writes may be lost on all of them.

import { HoldfastError } from '../../model/errors.ts';
import type { HostId } from '../../model/ids.ts';
import type { Environment } from '../../peer/environment.ts';
import { type Marks, noMarks } from './marks.ts';
import type { Mirror } from './mirror.ts';
import type { Remedy, Replica } from './replica.ts';

export interface OpenContext extends Pick<Environment, 'clock' | 'timings'> {
  /** The name in messages, such as `web-1/disk0`. */
  readonly name: string;
  /** Whether the host sent a heartbeat recently, so that it is worth waiting for. */
  readonly isReachable: (host: HostId) => boolean;
  /** Whether it was last seen so recently that it may only be restarting. */
  readonly mayReturn: (host: HostId) => boolean;
  /** Whether it has fallen silent under a lease so short that a failover would spend most of its time waiting here. */
  readonly isPresumedDown?: (host: HostId) => boolean;
  /** A guest runs that has seen what was acknowledged before the disk was opened. */
  readonly guestRuns: boolean;
}

export interface OpenResult {
  readonly replica: Replica;
  readonly error: HoldfastError | null;
  readonly mayHaveLost: boolean;
  readonly marks: Marks;
}

export interface OpenedReplicas {
  readonly unusable: readonly Replica[];
  /** Replicas that have lost no writes. */
  readonly intact: readonly Replica[];
  /** Replicas whose hosts know what each block should hold, also one that was written since the last flush. */
  readonly settled: readonly Replica[];
  /** A usable replica may have lost writes that were not flushed. */
  readonly mayHaveLost: boolean;
  /** A crash may have left blocks that do not match their checksums. */
  readonly isUnsettled: boolean;
}

/** Opens all in-sync components of a stripe. Those that do not answer in time are unusable. Rejects with `fenced`, and
 * with `inaccessible` if none answers; that is `isDamage` if all are damaged. `isProven`: see `DiskRecord.format`. */
export async function openReplicas(
  mirror: Mirror,
  context: OpenContext,
  isProven: boolean,
  remedy: Remedy,
): Promise<OpenedReplicas> {
  const inSyncSet = mirror.replicas.filter((replica) => replica.state === 'inSync');
  const confirmed = (): number =>
    isProven ? Math.max(...inSyncSet.map(({ opening }) => opening.confirmed)) : 0;
  let results = await openAll(inSyncSet, context, confirmed, remedy);
  const areAllDamaged = (): boolean => inSyncSet.every(({ opening }) => opening.isDamaged);
  // Now each counts as the last one, and is mended.
  if (inSyncSet.length > 1 && areAllDamaged())
    results = await openAll(inSyncSet, context, confirmed, remedy);
  const opened = results.filter(isAlive);
  const fenced = results.find((result) => result.error?.code === 'fenced');
  if (fenced?.error) throw fenced.error;
  if (opened.length === 0) {
    const hosts = inSyncSet.map((replica) => replica.component.host).join(', ');
    throw new HoldfastError(
      'inaccessible',
      `${context.name}: no in-sync replica responds; they are on ${hosts} (${results[0]?.error?.message ?? 'none'})`,
      areAllDamaged() ? { details: { kind: 'replica-damaged' } } : {},
    );
  }
  for (const { replica, marks } of opened) {
    mirror.markDirty(marks.regions, marks.active);
    replica.expectVersion(confirmed());
  }
  // Mending may have taken the latest versions, and what it has lost comes back with a resync.
  if (isProven && !inSyncSet.some(({ opening }) => opening.wasMended))
    mirror.versions.atOpening = Math.max(...opened.map(({ replica }) => replica.opening.version));
  const usable = replicasOf(usableOf(opened, context));
  return {
    unusable: inSyncSet.filter((replica) => !usable.includes(replica)),
    intact: replicasOf(opened.filter((result) => !result.mayHaveLost)),
    settled: replicasOf(opened.filter(({ marks }) => !marks.isUnsettled)),
    mayHaveLost: opened.some(({ replica, mayHaveLost }) => mayHaveLost && usable.includes(replica)),
    isUnsettled: opened.some(({ marks }) => marks.isUnsettled),
  };
}

/** Each replica still has what was flushed, so any of them may serve; the others may have corrupt blocks. But a running
 * guest has seen more than that. */
function usableOf(
  opened: readonly OpenResult[],
  { guestRuns }: OpenContext,
): readonly OpenResult[] {
  const kept = opened.filter(({ mayHaveLost }) => !mayHaveLost);
  return guestRuns && kept.length > 0 ? kept : opened;
}

/** Opens the replicas. If only some will stay in the in-sync set, these are opened once more: they may have failed
 * since, and the set would then consist of them alone. */
async function openAll(
  replicas: readonly Replica[],
  context: OpenContext,
  confirmed: () => number,
  remedy: Remedy,
): Promise<OpenResult[]> {
  const answers = await Promise.all(replicas.map((replica) => openOne(replica, context, remedy)));
  const results = answers.map((result) => {
    const hasGoneBack = isAlive(result) && result.replica.opening.version < confirmed();
    return hasGoneBack ? { ...result, error: result.replica.wentBack() } : result;
  });
  const chosen = usableOf(results.filter(isAlive), context);
  if (chosen.length === 0 || chosen.length === results.length) return results;
  const others = results.filter((result) => !chosen.includes(result));
  const again = await openAll(replicasOf(chosen), context, confirmed, remedy);
  if (again.some(isAlive)) return [...others, ...again];
  return [...(await openAll(replicasOf(others), context, confirmed, remedy)), ...again];
}

const isAlive = ({ error }: OpenResult) => error === null;
const replicasOf = (results: readonly OpenResult[]) => results.map(({ replica }) => replica);

export function openOne(
  replica: Replica,
  context: OpenContext,
  remedy?: Remedy,
): Promise<OpenResult> {
  const { clock, timings, isReachable, mayReturn } = context;
  const { host } = replica.component;
  if (!context.guestRuns && context.isPresumedDown?.(host) === true) {
    const error = new HoldfastError('unreachable', `${host} sends no heartbeats`);
    return Promise.resolve({ replica, error, mayHaveLost: false, marks: noMarks() });
  }
  const until = clock.now() + timings.componentTimeoutMs;
  return new Promise((resolve) => {
    const attempt = () => {
      replica.openAndFence((error, mayHaveLost, marks) => {
        const mayAnswer = error?.code === 'unreachable' && (isReachable(host) || mayReturn(host));
        if (mayAnswer && clock.now() < until) clock.after(100, attempt);
        else resolve({ replica, error, mayHaveLost, marks });
      }, remedy);
    };
    attempt();
  });
}
