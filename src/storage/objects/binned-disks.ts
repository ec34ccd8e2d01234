// The part of a change of disks that puts the displaced ones into the recycle bin, in the same commit. See
// docs/internals/protocols/recycle-bin.md, "Disks".

import { formerSettingsOf } from '../../model/backup/live-replacement.ts';
import type { NamespaceRecord } from '../../model/record.ts';
import { coveredDisks } from '../../model/snapshots/chain.ts';
import { withDisksNoted } from '../../model/snapshots/disk-history.ts';
import {
  diskItemsOf,
  keepingItems,
  lastingBytes,
  moveStateOf,
  topOf,
  withMoveState,
} from '../../model/storage/disk-items.ts';
import type { DiskItem, MoveState, RevertItem, SpareDisk } from '../../model/storage/disk-move.ts';
import { diskResizeKey, readPendingResize } from '../../model/storage/disk-resize.ts';
import { binLimits, cannotKeep, unsettledSnapshot } from '../../model/storage/recycle-bin.ts';
import {
  type DiskSpec,
  isPathDisk,
  isRbdDisk,
  isScratch,
  runnerService,
  specOf,
  type VmSnapshot,
  type VmSpec,
} from '../../model/vm/vm.ts';
import type { KeptDisks } from '../api/disk-moves.ts';

export interface Displacement {
  readonly before: NamespaceRecord;
  /** The disks that have left the definition. */
  readonly leaving: readonly DiskSpec[];
  /** The ids of their spares, which are garbage so far. */
  readonly spares: readonly string[];
}

/** `next` with an item for what the change has displaced. Throws if that could not come back. */
export function withKept(next: NamespaceRecord, change: Displacement, kept: KeptDisks) {
  const item = itemOf(next, change, kept);
  if (item === null) return keepingItems(change.before, next);
  const state = moveStateOf(next);
  const spares = [...state.spares, ...keptImageSnapshots(next, item)].map((one): SpareDisk => {
    const isPart = change.spares.includes(one.id) && !isScratch(one.disk);
    return isPart ? { ...one, role: 'binned', item: item.mark.id } : one;
  });
  const items = [...(state.items ?? []), item];
  const record = keepingItems(change.before, withMoveState(next, { ...state, spares, items }));
  if (!diskItemsOf(record).includes(item)) throw unsettledSnapshot();
  return record;
}

export function assertRoomForItems(record: NamespaceRecord): void {
  if (lastingBytes(record) <= binLimits.maxRecordBytes) return;
  const remedy = 'Purge its older items, or remove snapshots or metadata.';
  throw cannotKeep("the VM's record has no room for another item of the recycle bin", remedy);
}

/** Null: nothing is displaced that could come back. */
function itemOf(next: NamespaceRecord, change: Displacement, kept: KeptDisks): DiskItem | null {
  const spec = specOf(change.before) as VmSpec;
  const leaving = change.leaving.filter((disk): boolean => !isScratch(disk));
  const growing = readPendingResize(change.before.metadata[runnerService]?.[diskResizeKey]);
  const isDropped = growing !== null && !next.metadata[runnerService]?.[diskResizeKey];
  const common = { mark: kept.mark, ...(isDropped && { resize: growing }) };
  if (kept.kind === 'revert') return { ...common, ...branchOf(next, spec, leaving, kept) };
  if (kept.kind === 'restore') {
    const former = formerSettingsOf(spec, leaving);
    if (leaving.length === 0) return null;
    return { ...common, kind: 'restore', former, replaces: kept.replaces };
  }
  const disk = coveredDisks(spec).find(({ name }) => name === kept.disk);
  if (disk === undefined || isPathDisk(disk)) return null;
  if (leaving.length > 0) return { ...common, kind: 'disk', disk };
  const top = topOf(next, disk.name);
  if (top === null) throw unsettledSnapshot();
  return { ...common, kind: 'disk', disk, tops: { [disk.name]: top } };
}

function branchOf(
  next: NamespaceRecord,
  spec: VmSpec,
  disks: readonly DiskSpec[],
  { snapshot, head }: Extract<KeptDisks, { kind: 'revert' }>,
): Omit<RevertItem, 'mark'> {
  const all = withDisksNoted(spec).snapshots ?? [];
  const base = all.find(({ id }) => id === snapshot) as VmSnapshot;
  const shared = Object.keys(base.disks ?? {});
  const snapshots = all
    .filter(({ id }) => id > snapshot)
    .map(
      (one): VmSnapshot => (base.keeps?.ready.includes(one.id) ? { ...one, state: 'ready' } : one),
    );
  // A disk that came back from the bin after the snapshot continues the chain of an earlier one.
  const continued = Object.keys(head.disks ?? {})
    .concat(snapshots.flatMap((one) => Object.keys(one.disks ?? {})))
    .filter((name) => !shared.includes(name) && disks.every((disk) => disk.name !== name));
  const tops = Object.fromEntries(continued.map((name) => [name, topOf(next, name) ?? '']));
  const needs = continued.length > 0 && { tops };
  return { kind: 'revert', snapshot, shared, disks, snapshots, head, ...needs };
}

/** The images that stay in the definition hold a branch as RBD snapshots. */
function keptImageSnapshots(next: NamespaceRecord, item: DiskItem): SpareDisk[] {
  if (item.kind !== 'revert') return [];
  const { id } = item.mark;
  const snapshots = [...item.snapshots, item.head].map((one) => one.id);
  const names = [...item.shared, ...Object.keys(item.tops ?? {})];
  return (specOf(next).disks ?? [])
    .filter((disk) => isRbdDisk(disk) && names.includes(disk.name))
    .map((disk) => {
      const spare = { id: `${item.head.id.toString(36)}-${disk.name}-kept`, disk, snapshots };
      return { ...spare, role: 'binned', item: id, keepsImage: true };
    });
}

/** The state after the end of a live restore, which has brought the disks named in `replaces`. */
export function withFormerKept(whole: MoveState, replaces: readonly string[]): MoveState {
  const { former, formerMark: mark, ...state } = whole;
  const disks = former?.disks.filter((disk): boolean => !isScratch(disk)) ?? [];
  const isKept = mark !== undefined && former !== undefined && disks.length > 0;
  const spares = state.spares.map((one): SpareDisk => {
    if (one.role !== 'former') return one;
    const isPart = isKept && !isScratch(one.disk);
    return isPart ? { ...one, role: 'binned', item: mark.id } : { ...one, role: 'garbage' };
  });
  if (!isKept) return { ...state, spares };
  const item = { kind: 'restore', mark, former: { ...former, disks }, replaces } as const;
  return { ...state, spares, items: [...(state.items ?? []), item] };
}
