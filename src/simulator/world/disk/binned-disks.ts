// Tells from a VM's committed records which of its disks went into the recycle bin or came back, and tells the oracle.

import type { NamespaceRecord } from '../../../model/record.ts';
import { diskItemsOf, moveStateOf, sparesOf } from '../../../model/storage/disk-items.ts';
import type { DiskItem, RemovedDiskItem } from '../../../model/storage/disk-move.ts';
import { hardDisks, isRbdDisk, specOf } from '../../../model/vm/vm.ts';
import type { DiskTruth } from '../guest/disk-truth.ts';
import { numberOf } from '../guest/program.ts';
import { diskRenewals } from './disk-renewals.ts';

/** The item whose spares this commit has neither kept nor made garbage. */
export function returnedItem(before: NamespaceRecord, after: NamespaceRecord): DiskItem | null {
  const { spares } = moveStateOf(after);
  const returned = diskItemsOf(before).find(
    (item) =>
      sparesOf(moveStateOf(before), item).length > 0 &&
      spares.every((one) => one.item !== item.mark.id),
  );
  return returned ?? null;
}

/** Such an item has no spares. A revert also makes its disk a hard disk again, and a restore gives its name to another. */
export function isBackOnItsSnapshots(
  { mark, tops, disk }: RemovedDiskItem,
  after: NamespaceRecord,
): boolean {
  const top = tops?.[disk.name];
  if (top === undefined || idsIn(after).includes(mark.id)) return false;
  const { disks = [], snapshots = [] } = specOf(after);
  const hard = hardDisks(disks).find(({ name }) => name === disk.name);
  const isReverting = snapshots.some(({ state }) => state === 'reverting');
  if (hard === undefined || isReverting) return false;
  return isRbdDisk(hard) ? hard.image === top : after.disks.some((object) => object === top);
}

function idsIn(record: NamespaceRecord): string[] {
  const { items = [], formerMark } = moveStateOf(record);
  return [...items.map(({ mark }) => mark.id), ...(formerMark ? [formerMark.id] : [])];
}

/** Call it before the oracle hears that disks were replaced. */
export function keepBinned(
  before: NamespaceRecord,
  after: NamespaceRecord,
  truth: () => DiskTruth,
) {
  for (const id of idsIn(after)) if (!idsIn(before).includes(id)) truth().binned(id);
}

/** Call it afterwards. */
export function followReturn(
  before: NamespaceRecord,
  after: NamespaceRecord,
  truth: () => DiskTruth,
) {
  for (const one of diskItemsOf(before)) {
    if (one.kind !== 'disk' || !isBackOnItsSnapshots(one, after)) continue;
    truth().returned(one.mark.id, numberOf(one.disk.name), numberOf(one.disk.name));
  }
  const item = returnedItem(before, after);
  if (item === null) return;
  const renewed = diskRenewals(before, after).flatMap((one) => (one.after ? one.name : []));
  const names =
    item.kind === 'revert'
      ? hardDisks(specOf(after).disks ?? [])
          .filter((disk) => !('scratch' in disk))
          .map(({ name }) => name)
      : renewed;
  for (const name of names) {
    const former = item.kind === 'disk' ? item.disk.name : name;
    truth().returned(item.mark.id, numberOf(former), numberOf(name));
  }
  if (item.kind !== 'disk') truth().exchanged(after.lock.epoch);
}
