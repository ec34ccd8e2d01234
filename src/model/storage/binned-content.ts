// Where the content of one hard disk of an item of the recycle bin is. See docs/internals/protocols/recycle-bin.md, "Copies".

import { HoldfastError } from '../errors.ts';
import type { Epoch, ObjectId } from '../ids.ts';
import type { NamespaceRecord } from '../record.ts';
import { assertNotReverting, chainOf, layersOf, overlaysOf } from '../snapshots/chain.ts';
import { presentSizes } from '../snapshots/disk-history.ts';
import { rbdSnapshotName } from '../vm/snapshot.ts';
import { type DiskSpec, diskName, isRbdDisk, specOf, type VmSpec } from '../vm/vm.ts';
import { assertNotWaiting, moveStateOf, requireItem, sparesOf } from './disk-items.ts';
import type { DiskItem } from './disk-move.ts';
import { assertItem } from './recycle-bin.ts';

export type BinnedContent =
  | {
      readonly objects: readonly { readonly name: string; readonly id: ObjectId }[];
      readonly hasOverlays: boolean;
    }
  | { readonly storage: string; readonly image: string; readonly snapshot?: string };

export function sizesIn(item: DiskItem): Record<string, number> {
  if (item.kind === 'disk') return presentSizes({ disks: [item.disk] });
  if (item.kind === 'restore') return presentSizes(item.former);
  const sizes = Object.entries(item.head.disks ?? {});
  return Object.fromEntries(sizes.filter((one): one is [string, number] => one[1] !== null));
}

/** `key` is the epoch of a VM's mark, or the id of a disk item. Throws unless nobody can be writing that content. If a later
 * record gives the same result, nobody has written it in between. */
export function contentOf(
  record: NamespaceRecord,
  key: Epoch | string,
  disk: string,
): BinnedContent {
  const spec = specOf(record) as VmSpec;
  const present = record.disks.map((id) => ({ name: diskName(record, id), id }));
  if (typeof key !== 'string') {
    assertItem(record, key);
    if (record.lifecycle !== 'binned')
      throw new HoldfastError('unknown-item', 'it is being purged');
    assertNotReverting(spec);
    return chainIn(spec.disks, disk, present);
  }
  const state = moveStateOf(record);
  const item = requireItem(state, key);
  assertNotWaiting(record, item);
  const spares = sparesOf(state, item).filter(({ keepsImage }) => !keepsImage);
  const own = spares.map((one) => one.disk);
  const kept = spares.flatMap(({ disk: { name }, object }) =>
    object ? { name, id: object.id } : [],
  );
  if (own.some(({ name }) => name === disk)) return chainIn(own, disk, kept);
  const base = item.kind === 'revert' ? item.snapshot : undefined;
  assertTrunkAtRest(spec, base);
  const trunk = [...spec.disks.filter(({ name }) => name === disk), ...layersOf(spec, disk, base)];
  const content = chainIn([...trunk, ...own], disk, [...kept, ...present]);
  if ('objects' in content || item.kind !== 'revert' || !item.shared.includes(disk)) return content;
  return { ...content, snapshot: rbdSnapshotName(record.vm, item.head.id) };
}

function assertTrunkAtRest({ snapshots = [] }: VmSpec, base: number | undefined): void {
  if (
    base !== undefined &&
    !snapshots.some(({ id, state }) => id === base && state !== 'removing')
  ) {
    const text = 'it builds on a snapshot that a later revert or restore has put into the bin';
    throw new HoldfastError('conflict', text, { hint: 'Undo that one first.' });
  }
  if (!snapshots.some(({ id, state }) => state === 'removing' && id < (base ?? Infinity))) return;
  const hint = 'Try again when that is complete.';
  throw new HoldfastError('conflict', 'a snapshot of its VM is being removed', { hint });
}

function chainIn(
  disks: readonly DiskSpec[],
  disk: string,
  objects: readonly { readonly name: string; readonly id: ObjectId }[],
): BinnedContent {
  const base = disks.find(({ name }) => name === disk);
  const names = chainOf({ disks }, disk);
  if (base && isRbdDisk(base) && names.length === 1)
    return { storage: base.storage, image: base.image };
  const chain = names.flatMap((name) => objects.find((one) => one.name === name) ?? []);
  if (chain.length === names.length)
    return { objects: chain, hasOverlays: overlaysOf({ disks }, disk).length > 0 };
  throw new HoldfastError('conflict', `its ${disk} is still being merged into Ceph`, { hint: '' });
}
