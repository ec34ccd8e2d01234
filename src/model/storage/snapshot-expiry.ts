// When snapshots remove themselves. The definition has what was asked for, and the VM's metadata has the ages, so that their
// hourly change is no change of the definition. See docs/internals/protocols/snapshot-expiry.md.

import { readySnapshot } from '../snapshots/chain.ts';
import { savedMemoryOf } from '../snapshots/saved-memory.ts';
import type { SnapshotExpiry } from '../vm/snapshot.ts';
import type { VmSnapshot, VmSpec } from '../vm/vm.ts';
import { snapshotsUnder } from './disk-items.ts';
import type { MoveState } from './disk-move.ts';

/** A key in the metadata of the runner's service. Its value is `ExpiryAges`. */
export const expiryAgesKey = 'snapshotAges';

/** How long each expiry has surely run, by `expiryId`. */
export type ExpiryAges = Readonly<Record<string, number>>;

/** What keeps a snapshot beyond its time, because it would be lost with the snapshot. */
export const expiryObstacles = ['recycle-bin', 'suspended'] as const;
export type ExpiryObstacle = (typeof expiryObstacles)[number];

export type ExpiringSnapshot = VmSnapshot & { readonly expiry: SnapshotExpiry };

/** Identifies a snapshot's expiry. Setting the expiry again changes this id, so the time starts from zero. */
export const expiryId = ({ id, expiry }: ExpiringSnapshot): string => `${id}.${expiry.serial}`;

/** The snapshots whose time is running. That of a new one begins when it has been taken. */
export function expiringSnapshots({ snapshots = [] }: VmSpec): ExpiringSnapshot[] {
  return snapshots.filter(
    (one): one is ExpiringSnapshot =>
      one.expiry !== undefined && (one.state === 'ready' || one.state === 'reverting'),
  );
}

/** The ages that belong to this definition. */
export function agesFor(spec: VmSpec, before: ExpiryAges): ExpiryAges {
  const ids = expiringSnapshots(spec).map(expiryId);
  return Object.fromEntries(ids.map((id) => [id, before[id] ?? 0]));
}

/** The snapshot expires after this time from now; with null, never. Throws unless it is `ready`. */
export function withExpiry(spec: VmSpec, name: string, afterMs: number | null): VmSpec {
  const target = readySnapshot(spec, name);
  const { expiry: _, ...lasting } = target;
  const serial = (spec.version ?? 0) + 1;
  const changed = afterMs === null ? lasting : { ...lasting, expiry: { afterMs, serial } };
  const snapshots = (spec.snapshots ?? []).map((one) => (one === target ? changed : one));
  return { ...spec, snapshots };
}

export function expiryObstacle(spec: VmSpec, state: MoveState, id: number): ExpiryObstacle | null {
  if (snapshotsUnder(spec, state).includes(id)) return 'recycle-bin';
  return savedMemoryOf(spec)?.snapshot === id ? 'suspended' : null;
}
