// The items of the recycle bin that hold disks, in their VM's record: which are whole, and how they leave. See
// docs/internals/protocols/recycle-bin.md, "Disks".

import { HoldfastError } from '../errors.ts';
import type { JsonValue } from '../json.ts';
import type { NamespaceRecord } from '../record.ts';
import { layersOf } from '../snapshots/chain.ts';
import { sizeAt, snapshotsWith } from '../snapshots/disk-history.ts';
import {
  diskName,
  isRbdDisk,
  isRemovedDisk,
  runnerService,
  specOf,
  type VmSnapshot,
  type VmSpec,
} from '../vm/vm.ts';
import { namedItem } from './bin-text.ts';
import {
  type DiskItem,
  diskMovesKey,
  type MoveState,
  readMoveState,
  type SpareDisk,
} from './disk-move.ts';
import { recordBytes } from './record-room.ts';
import { itemsInTheWay } from './recycle-bin.ts';

export function moveStateOf({ metadata }: NamespaceRecord): MoveState {
  return readMoveState(metadata[runnerService]?.[diskMovesKey]);
}

export function withMoveState(record: NamespaceRecord, state: MoveState): NamespaceRecord {
  const entries = {
    ...record.metadata[runnerService],
    [diskMovesKey]: state as unknown as JsonValue,
  };
  return { ...record, metadata: { ...record.metadata, [runnerService]: entries } };
}

export const diskItemsOf = (record: NamespaceRecord): readonly DiskItem[] =>
  moveStateOf(record).items ?? [];

export function sparesOf({ spares }: MoveState, { mark }: DiskItem): SpareDisk[] {
  return spares.filter(({ role, item }) => role === 'binned' && item === mark.id);
}

export function requireItem({ items = [] }: MoveState, id: string): DiskItem {
  const item = items.find(({ mark }) => mark.id === id);
  if (item !== undefined) return item;
  throw new HoldfastError('unknown-item', 'the item has left the recycle bin meanwhile');
}

/** The state with exactly these items. The spares of all others are garbage. */
export function withItems(state: MoveState, items: readonly DiskItem[]): MoveState {
  const { items: _, ...rest } = state;
  const spares = state.spares.map((one): SpareDisk => {
    const isGone = one.role === 'binned' && items.every(({ mark }) => mark.id !== one.item);
    return isGone ? { ...one, role: 'garbage' } : one;
  });
  return { ...rest, spares, ...(items.length > 0 && { items }) };
}

/** Purges the item, and those that build on it. */
export function withoutItem(record: NamespaceRecord, id: string): NamespaceRecord {
  const others = diskItemsOf(record).filter(({ mark }) => mark.id !== id);
  const next = withMoveState(record, withItems(moveStateOf(record), others));
  return keepingItems(record, next, true);
}

/** The other items that the purge of this one would destroy. */
export function itemsBuiltOn(record: NamespaceRecord, id: string): DiskItem[] {
  const left = diskItemsOf(withoutItem(record, id));
  return wholeItems(record).filter((one) => one.mark.id !== id && !left.includes(one));
}

/** The rule that each change of a VM's definition passes: it is refused if an item could not come back afterwards. With
 * `mayPurge`, such items are purged instead. */
export function keepingItems(
  before: NamespaceRecord,
  next: NamespaceRecord,
  mayPurge = false,
): NamespaceRecord {
  const whole = wholeItems(next);
  const broken = diskItemsOf(next).filter((one) => !whole.includes(one));
  if (broken.length === 0) return next;
  // Work that release 0.8.0 has begun may have doomed an item already, and must be able to end.
  const guarded = mayPurge ? [] : wholeItems(before).map(({ mark }) => mark.id);
  const lost = broken.filter(({ mark }) => guarded.includes(mark.id));
  if (lost.length > 0) throw itemsInTheWay(lost.map((one) => namedItem(one, next.name)));
  return withMoveState(next, withItems(moveStateOf(next), whole));
}

/** The items that can still come back when all work that the record has begun is complete. So the commit that begins a revert, a
 * removal or a live restore is the one that breaks an item, and no later step is refused. */
function wholeItems(record: NamespaceRecord): readonly DiskItem[] {
  const state = moveStateOf(record);
  if (state.items === undefined) return [];
  const spec = specOf(record) as VmSpec;
  let whole = state.items;
  for (let count = Infinity; whole.length < count;) {
    count = whole.length;
    const known = intactSnapshots(spec, state, whole);
    const aside = storageAside(record, whole);
    whole = whole.filter((item) => {
      if (!displacedTops(record, item).every((top) => aside.includes(top))) return false;
      if (item.kind !== 'revert') return true;
      const sizes = known.find(({ id }) => id === item.snapshot)?.disks;
      return sizes !== undefined && item.shared.every((name) => typeof sizes[name] === 'number');
    });
  }
  return whole;
}

/** The ids of the snapshots that the items build on. */
export function snapshotsUnder(spec: VmSpec, { items = [] }: MoveState): number[] {
  return items.flatMap((item) => [
    ...(item.kind === 'revert' ? [item.snapshot] : []),
    ...Object.keys(item.tops ?? {}).flatMap((name) => snapshotsWith(spec, name).at(-1)?.id ?? []),
  ]);
}

/** The item's `tops` that the definition does not have as such. */
function displacedTops(record: NamespaceRecord, { tops = {} }: DiskItem): string[] {
  return Object.entries(tops).flatMap(([name, top]) => (topOf(record, name) === top ? [] : top));
}

/** The objects and images that these items, or a live restore that will become one, keep unchanged. */
function storageAside(record: NamespaceRecord, items: readonly DiskItem[]): string[] {
  const { spares, formerMark } = moveStateOf(record);
  const kept = spares.filter(
    ({ role, item, keepsImage }) =>
      !keepsImage &&
      ((role === 'former' && formerMark !== undefined) ||
        (role === 'binned' && items.some(({ kind, mark }) => kind !== 'disk' && mark.id === item))),
  );
  const aside = kept.flatMap(
    ({ disk, object }) => object?.id ?? (isRbdDisk(disk) ? disk.image : []),
  );
  const spec = specOf(record) as VmSpec;
  const base = spec.snapshots?.find(({ keeps }) => keeps !== undefined);
  if (base === undefined) return aside;
  // A revert is about to exchange its branch. It writes to no object before that, but rolls the snapshot's images back.
  const spared = spec.disks
    .filter(isRbdDisk)
    .filter(({ name }) => sizeAt(spec, base, name) === null);
  return [...aside, ...record.disks, ...spared.map(({ image }) => image)];
}

/** Why the item has to wait for another one; null if it need not. */
export function waitOf(record: NamespaceRecord, item: DiskItem): string | null {
  if (displacedTops(record, item).length === 0) return null;
  return 'a later revert or restore has put its snapshots into the bin; undo that one first';
}

export function assertNotWaiting(record: NamespaceRecord, item: DiskItem): void {
  const text = waitOf(record, item);
  if (text !== null) throw new HoldfastError('conflict', text, { hint: '' });
}

/** The snapshots whose content is unchanged, in the definition or set aside. */
function intactSnapshots(spec: VmSpec, state: MoveState, items: readonly DiskItem[]): VmSnapshot[] {
  const own = spec.snapshots ?? [];
  const toBeKept = own.flatMap(({ keeps }) => keeps?.ready ?? []);
  const aside = [
    ...((state.formerMark && state.former?.snapshots) ?? []),
    ...items.flatMap(snapshotsIn),
  ];
  return [
    ...own.filter(({ id, state }) => state !== 'removing' || toBeKept.includes(id)),
    ...aside.filter(({ state }) => state === 'ready'),
  ];
}

function snapshotsIn(item: DiskItem): readonly VmSnapshot[] {
  if (item.kind === 'disk') return [];
  return item.kind === 'revert' ? item.snapshots : (item.former.snapshots ?? []);
}

/** What holds the last writes to a disk that only snapshots have. Null: it is no such disk, or those writes are given up. */
export function topOf(record: NamespaceRecord, name: string): string | null {
  const spec = specOf(record) as VmSpec;
  const disk = spec.disks.find((one) => one.name === name && isRemovedDisk(one));
  if (disk === undefined) return null;
  if (isRbdDisk(disk)) {
    // An image is deleted with the last snapshot that has it, and a revert to one of them overwrites it.
    const states = snapshotsWith(spec, name).map(({ state }) => state);
    return states.includes('ready') && !states.includes('reverting') ? disk.image : null;
  }
  const top = layersOf(spec, name).at(-1);
  // Once the snapshot of the top layer is given up, lower layers may be dropped without a merge.
  if (spec.snapshots?.find(({ id }) => id === top?.snapshot)?.state !== 'ready') return null;
  return record.disks.find((object) => diskName(record, object) === top?.name) ?? null;
}

/** The size of the record once its garbage is deleted. */
export function lastingBytes(record: NamespaceRecord): number {
  const state = moveStateOf(record);
  const spares = state.spares.filter(({ role }) => role !== 'garbage');
  return recordBytes(withMoveState(record, { ...state, spares }));
}
