// Provisioned space, components and votes per store, derived from the directory. The totals are updated record by
// record, because every placement and every heartbeat needs them.

import { layoutComponents } from '../../model/disk-copies.ts';
import type { HostId, ObjectId, StoreId } from '../../model/ids.ts';
import {
  type Component,
  components,
  type DiskRecord,
  type NamespaceRecord,
  type ObjectRecord,
  votersOf,
} from '../../model/record.ts';
import { isInBin, storedDisks } from '../../model/storage/kept-spares.ts';
import { isBinned } from '../../model/storage/recycle-bin.ts';
import type { Directory } from './directory.ts';

export interface StoreUsage {
  /** Bytes that the components there may grow to, without those in the recycle bin. */
  readonly placedBytes: number;
  /** The same for those in the recycle bin. */
  readonly binnedBytes: number;
  readonly components: number;
  /** The part of `components` that is in the recycle bin. */
  readonly binnedComponents: number;
  /** The part of `placedBytes` that belongs to components that are not in sync and not thick: they may still take all
   * of it at once. Those of overcommitted disks do not count: they reserve room for their data instead. */
  readonly awaitedBytes: number;
  /** Number of objects that the store votes on. */
  readonly votes: number;
}

export interface Usage {
  of(store: StoreId | null): StoreUsage;
  /** How many retired replicas on the store wait for their release. Those of disks with unreadable blocks do not count. */
  retiredOn(store: StoreId | null): number;
  /** How many partial replicas the store has. */
  partialsOn(store: StoreId | null): number;
  /** The stores that hold anything, each with its host. */
  places(): Iterable<readonly [StoreId, HostId]>;
}

const nothing: StoreUsage = {
  placedBytes: 0,
  binnedBytes: 0,
  binnedComponents: 0,
  components: 0,
  awaitedBytes: 0,
  votes: 0,
};

export function trackUsage(directory: Directory): Usage {
  const stores = new Map<StoreId, StoreUsage>();
  const hosts = new Map<StoreId, HostId>();
  const retired = new Map<StoreId | null, number>();
  const partials = new Map<StoreId | null, number>();

  /** The objects that were counted as part of the recycle bin. */
  const binned = new Set<ObjectId>();

  function count(record: ObjectRecord, sign: 1 | -1): void {
    if (record.kind === 'tombstone') return;
    if (sign === 1 && isInBin(directory.namespace(record.vm), record.id)) binned.add(record.id);
    const isItem = sign === 1 ? binned.has(record.id) : binned.delete(record.id);
    const add = (store: StoreId, host: HostId, what: Partial<StoreUsage>) => {
      const known = stores.get(store) ?? nothing;
      const usage: StoreUsage = {
        placedBytes: known.placedBytes + sign * (what.placedBytes ?? 0),
        binnedBytes: known.binnedBytes + sign * (what.binnedBytes ?? 0),
        binnedComponents: known.binnedComponents + sign * (what.binnedComponents ?? 0),
        components: known.components + sign * (what.components ?? 0),
        awaitedBytes: known.awaitedBytes + sign * (what.awaitedBytes ?? 0),
        votes: known.votes + sign * (what.votes ?? 0),
      };
      if (usage.components > 0 || usage.votes > 0) {
        stores.set(store, usage);
        hosts.set(store, host);
      } else {
        stores.delete(store);
        hosts.delete(store);
      }
    };
    for (const { store, host } of votersOf(record)) add(store, host, { votes: 1 });
    if (record.kind !== 'disk') return;
    for (const { store } of awaitingRelease(record))
      retired.set(store, (retired.get(store) ?? 0) + sign);
    for (const { store } of record.partials ?? [])
      partials.set(store, (partials.get(store) ?? 0) + sign);
    // A thick component took its space when it was made. One of the target layout is in the record before it is made.
    const thick = record.blueprint.thick === true ? components(record.blueprint) : [];
    const goesByData = record.overcommitted === true && record.policy.thick !== true;
    for (const component of layoutComponents(record)) {
      const { id, store, host, sizeBytes } = component;
      const hasSpace = record.inSync.includes(id) || thick.includes(component);
      const awaitedBytes = hasSpace || goesByData ? 0 : sizeBytes;
      if (isItem) add(store, host, { binnedBytes: sizeBytes, components: 1, binnedComponents: 1 });
      else add(store, host, { placedBytes: sizeBytes, components: 1, awaitedBytes });
    }
  }

  for (const { record } of directory.entries()) count(record, 1);
  directory.onChange((record, previous) => {
    for (const object of record.kind === 'namespace' ? storedDisks(record) : []) {
      const hasMoved = isInBin(record as NamespaceRecord, object) !== binned.has(object);
      const disk = hasMoved ? directory.disk(object) : null;
      if (disk === null) continue;
      count(disk, -1);
      count(disk, 1);
    }
    // Most changes are of locks, fences and metadata, and leave the placement as it is.
    if (previous !== null && placedAlike(record, previous)) return;
    if (previous !== null) count(previous, -1);
    count(record, 1);
  });
  return {
    of: (store) => (store === null ? nothing : (stores.get(store) ?? nothing)),
    retiredOn: (store) => retired.get(store) ?? 0,
    partialsOn: (store) => partials.get(store) ?? 0,
    places: () => hosts,
  };
}

/** The retired replicas that a drain waits for. A disk with unreadable blocks keeps its own until a user has dealt with those. */
export function awaitingRelease({ retired, unreadable }: DiskRecord): readonly Component[] {
  return unreadable === undefined ? (retired ?? []) : [];
}

function placedAlike(a: ObjectRecord, b: ObjectRecord): boolean {
  if (a.kind !== b.kind || a.voters !== b.voters || a.nextVoters !== b.nextVoters) return false;
  if (a.kind === 'namespace' && b.kind === 'namespace') return isBinned(a) === isBinned(b);
  if (a.kind !== 'disk' || b.kind !== 'disk') return true;
  if (a.overcommitted !== b.overcommitted || a.policy.thick !== b.policy.thick) return false;
  if (a.retired !== b.retired || a.unreadable !== b.unreadable) return false;
  if (a.partials !== b.partials) return false;
  return a.blueprint === b.blueprint && a.next === b.next && a.inSync === b.inSync;
}
