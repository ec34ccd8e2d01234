// The items of the recycle bin that hold disks, in their VM's record: which are whole, and how they leave. See
// docs/internals/protocols/recycle-bin.md, "Disks".

import { HoldfastError } from '../errors.ts';
import type { JsonValue } from '../json.ts';
import type { NamespaceRecord } from '../record.ts';
import { layersOf } from '../snapshots/chain.ts';
import {
  diskName,
  isRbdDisk,
  isRemovedDisk,
  runnerService,
  specOf,
  type VmSnapshot,
  type VmSpec,
} from '../vm/vm.ts';
import {
  type DiskItem,
  diskMovesKey,
  type MoveState,
  readMoveState,
  type SpareDisk,
} from './disk-move.ts';
import { recordBytes } from './record-room.ts';
import { binLimits } from './recycle-bin.ts';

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
  return withWholeItems(withMoveState(record, withItems(moveStateOf(record), others)));
}

/** Purges the items that could no longer come back as they were. It is part of each change of the definition. */
export function withWholeItems(record: NamespaceRecord): NamespaceRecord {
  const state = moveStateOf(record);
  if (state.items === undefined) return record;
  const spec = specOf(record) as VmSpec;
  let whole = state.items;
  for (let count = Infinity; whole.length < count;) {
    count = whole.length;
    const known = intactSnapshots(spec, state, whole);
    const aside = objectsAside(record, whole);
    whole = whole.filter((item) => {
      const displaced = displacedTops(record, item);
      if (item.kind === 'disk') return displaced.every((top) => aside.includes(top));
      if (displaced.length > 0) return false;
      if (item.kind !== 'revert') return true;
      const sizes = known.find(({ id }) => id === item.snapshot)?.disks;
      return sizes !== undefined && item.shared.every((name) => typeof sizes[name] === 'number');
    });
  }
  return whole.length === state.items.length
    ? record
    : withMoveState(record, withItems(state, whole));
}

/** The item's `tops` that the definition does not have as such. */
function displacedTops(record: NamespaceRecord, { tops = {} }: DiskItem): string[] {
  return Object.entries(tops).flatMap(([name, top]) => (topOf(record, name) === top ? [] : top));
}

/** The objects that these items or a live restore keep unchanged. Before a revert exchanges its branch, it writes to none. */
function objectsAside(record: NamespaceRecord, items: readonly DiskItem[]): string[] {
  const kept = moveStateOf(record).spares.filter(
    ({ role, item }) =>
      role === 'former' ||
      (role === 'binned' && items.some(({ kind, mark }) => kind !== 'disk' && mark.id === item)),
  );
  const isExchanging = specOf(record).snapshots?.some(({ keeps }) => keeps !== undefined);
  return [...kept.flatMap(({ object }) => object?.id ?? []), ...(isExchanging ? record.disks : [])];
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
  const aside = [...(state.former?.snapshots ?? []), ...items.flatMap(snapshotsIn)];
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
  if (isRbdDisk(disk)) return disk.image;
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

/** Why the VM's oldest item has to give way; null if it need not. */
export function crowdingOf(record: NamespaceRecord): string | null {
  const { maxItemsOfVm, maxRecordBytes } = binLimits;
  if (diskItemsOf(record).length > maxItemsOfVm) return `a VM has at most ${maxItemsOfVm} items`;
  return lastingBytes(record) > maxRecordBytes ? "its VM's record needs the room" : null;
}
