// The items of the recycle bin as users see them, and those that are in the way of a request about Ceph.

import { HoldfastError } from '../../../model/errors.ts';
import { vmSubject } from '../../../model/facts/subject.ts';
import type { VmId } from '../../../model/ids.ts';
import { sum } from '../../../model/primitives/totals.ts';
import { presentSizes } from '../../../model/snapshots/disk-history.ts';
import { quotaBytesOf } from '../../../model/snapshots/quota-bytes.ts';
import { diskItemName, itemText } from '../../../model/storage/bin-text.ts';
import { sizesIn } from '../../../model/storage/binned-content.ts';
import type { SpareDisk } from '../../../model/storage/disk-move.ts';
import { itemsInTheWay } from '../../../model/storage/recycle-bin.ts';
import type { RbdDisk } from '../../../model/vm/rbd-disk.ts';
import { isRbdDisk, type VmSpec } from '../../../model/vm/vm.ts';
import type { BinItem } from '../../../schema/vm/recycle-bin.ts';
import type { BinnedDisks, BinnedVm } from '../../../storage/api/storage.ts';
import type { HostContext } from '../../context/host.ts';
import { usageOf } from '../../context/quotas/usage.ts';
import type { Containment } from '../containment.ts';

type Context = Pick<HostContext, 'storage' | 'settings' | 'clock'>;

export type Binned = BinnedVm | BinnedDisks;

/** A host that has just started counts an item's time from its last recorded age, which is up to an hour old. */
const expiryToleranceMs = 3_600_000;

export const allBinned = ({ bin }: Context['storage']): Binned[] => [...bin.vms(), ...bin.disks()];

export const markOf = (one: Binned) => ('item' in one ? one.item.mark : one.mark);

export function binItemOf(context: Context, binned: Binned): BinItem {
  const { view, leftMs } = binned;
  const mark = markOf(binned);
  const [planned, counted] = [mark.atMs + mark.keepMs, context.clock.wallTime() + leftMs];
  const common = {
    vm: view.vm,
    project: projectOf(context, binned),
    removedBy: mark.by ?? null,
    removedAt: mark.atMs,
    expiresAt: Math.abs(counted - planned) < expiryToleranceMs ? planned : Math.floor(counted),
    sizeBytes: sizeOf(binned),
    disks: Object.keys(disksIn(binned)),
  };
  if ('item' in binned) {
    const { item, obstacle } = binned;
    const name = diskItemName(item, view.name);
    const state = obstacle === null ? 'restorable' : 'inaccessible';
    return { id: item.mark.id, kind: item.kind, name, ...common, state };
  }
  const isUsable = view.accessible.accessible ? 'restorable' : 'inaccessible';
  const state = view.lifecycle === 'binned' ? isUsable : 'purging';
  return { id: view.vm, kind: 'vm', name: view.name, ...common, state };
}

/** By name, the sizes of the item's hard disks. */
export function disksIn(binned: Binned): Record<string, number> {
  return 'item' in binned ? sizesIn(binned.item) : presentSizes(binned.view.spec);
}

function sizeOf(binned: Binned): number {
  if (!('item' in binned)) return usageOf(binned.view).diskBytes;
  const { item } = binned;
  if (item.kind === 'revert') return sum(Object.values(sizesIn(item)));
  return quotaBytesOf((item.kind === 'disk' ? { disks: [item.disk] } : item.former) as VmSpec);
}

/** The oldest first. With `containment`, for a report: an item whose description throws is left out. */
export function binItems(context: Context, containment?: Containment): BinItem[] {
  const items = allBinned(context.storage).flatMap((one) => {
    const describe = () => binItemOf(context, one);
    const of = { id: one.view.vm, name: one.view.name };
    return containment ? (containment.attempt('the recycle bin', describe, of) ?? []) : describe();
  });
  return items.sort((a, b) => a.removedAt - b.removedAt || (a.id < b.id ? -1 : 1));
}

/** By its id, or by its name if no other item has that. Looks only among the items for which `isSeen` is true. */
export function findItem(context: Context, nameOrId: string, isSeen = (_item: BinItem) => true) {
  const seen = binItems(context).filter(isSeen);
  const named = seen.filter(({ name }) => name === nameOrId);
  const byId = seen.find(({ id }) => id === nameOrId);
  if (byId === undefined && named.length > 1) {
    throw new HoldfastError('conflict', `The recycle bin has several items named ${nameOrId}`, {
      hint: `Use an id instead of the name. The one that was removed last is ${named.at(-1)?.id}.`,
    });
  }
  const item = byId ?? named[0];
  if (item !== undefined) return item;
  throw new HoldfastError('unknown-item', `The recycle bin has no item ${nameOrId}`);
}

export function findBinned(context: Context, nameOrId: string): Binned {
  const { bin } = context.storage;
  const { id, vm, kind } = findItem(context, nameOrId);
  return (kind === 'vm' ? bin.vm(vm as VmId) : bin.diskItem(vm as VmId, id)) as Binned;
}

export function binTotals({ storage }: Context): { items: number; sizeBytes: number } {
  const all = allBinned(storage);
  return { items: all.length, sizeBytes: sum(all.map(sizeOf)) };
}

/** A new project with the name of a removed one does not get that one's items. Nor does the new project of a VM get the
 * disks that the VM has lost in its former one. */
export function projectOf({ settings }: Context, binned: Binned): string | null {
  const { project } = binned.view.spec;
  if (project === undefined) return null;
  const id = settings.get('project', project)?.id;
  return id !== undefined && id === markOf(binned).projectId ? project : null;
}

/** The RBD images that the item's purge deletes or releases, or from which it removes snapshots. */
export function imagesIn(binned: Binned): RbdDisk[] {
  const ofSpares = (spares: readonly SpareDisk[]) =>
    spares.map(({ disk }) => disk).filter(isRbdDisk);
  if ('item' in binned) return ofSpares(binned.spares);
  const spares = binned.state.spares.filter(({ keepsImage }) => !keepsImage);
  return [...binned.view.spec.disks.filter(isRbdDisk), ...ofSpares(spares)];
}

export const keyOf = (one: Binned) => ('item' in one ? one.item.mark.id : one.mark.epoch);

export function purgeItem({ bin }: Context['storage'], one: Binned, reason?: string) {
  return bin.purge(one.view.vm, keyOf(one), reason);
}

/** The items that alone have such an image. */
export function itemsWithImage(
  storage: Context['storage'],
  test: (disk: RbdDisk) => boolean,
): Binned[] {
  return allBinned(storage).filter((one) => {
    const spares = 'item' in one && one.spares.filter(({ keepsImage }) => !keepsImage);
    return imagesIn(spares ? { ...one, spares } : one).some(test);
  });
}

/** Refuses the request that `what` names, because it would destroy these items. */
export function assertNoItems(context: Context, items: readonly Binned[], what: string): void {
  if (items.length === 0) return;
  const named = items.map((one) => binItemOf(context, one));
  const refusal = itemsInTheWay(named.map((one) => ({ id: one.id, text: itemText(one) })));
  const { message, hint, details } = refusal;
  const subjects = items.map(({ view }) => vmSubject(view));
  throw new HoldfastError('conflict', `${what}: ${message}`, { hint, details, subjects });
}
