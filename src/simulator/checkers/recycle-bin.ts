// Checks the recycle bin: no guest of an item runs, no disk of an item is deleted before its purge is committed, and an item
// comes back only with the disks that it had. The oracle of the guests' reads checks their content.

import type { VmId } from '../../model/ids.ts';
import type { DiskRecord, NamespaceRecord } from '../../model/record.ts';
import { diskItemsOf, moveStateOf, sparesOf } from '../../model/storage/disk-items.ts';
import { type SpareDisk } from '../../model/storage/disk-move.ts';
import { isInBin } from '../../model/storage/kept-spares.ts';
import { isBinned } from '../../model/storage/recycle-bin.ts';
import { diskName, isRbdDisk, isScratch, specOf } from '../../model/vm/vm.ts';
import { returnedItem } from '../world/disk/binned-disks.ts';
import { Checker } from './checker.ts';

export class RecycleBin extends Checker {
  /** A guest whose lock was taken from it may not have been killed yet, so only those of later locks count. */
  ran(vm: VmId, epoch: number): void {
    const record = this.ledger.namespace(vm);
    if (isBinned(record) && epoch >= record.binned.epoch)
      this.report('bin-never-runs', `a guest of ${record.name} runs at epoch ${epoch}`);
  }

  committed(before: NamespaceRecord, record: NamespaceRecord): void {
    this.#checkDiskItems(before, record);
    if (!isBinned(before)) return;
    const { holder, epoch, use } = record.lock;
    if (record.lifecycle === 'binned' && holder !== null && use !== 'repair')
      this.report('bin-never-runs', `${holder} has locked ${record.name} at epoch ${epoch}`);
    if (record.lifecycle === 'removing') return;
    if (before.lifecycle === 'removing')
      this.report('bin-whole-or-gone', `${record.name} is back, although its purge had begun`);
    if (record.disks.join() !== before.disks.join())
      this.report('bin-whole-or-gone', `${record.name} has other disks than at its removal`);
  }

  deleted(disk: DiskRecord): void {
    const vm = this.ledger.namespace(disk.vm);
    const isOwn = vm?.lifecycle === 'binned' && vm.disks.includes(disk.id);
    const isKept = vm?.lifecycle === 'ready' && isInBin(vm, disk.id);
    if (isOwn || isKept)
      this.report('bin-whole-or-gone', `${disk.name} of ${vm.name} was deleted without a purge`);
  }

  #checkDiskItems(before: NamespaceRecord, record: NamespaceRecord): void {
    const report = (text: string) => this.report('bin-whole-or-gone', `${record.name}: ${text}`);
    const [was, is] = [moveStateOf(before), moveStateOf(record)];
    const returned = returnedItem(before, record);
    for (const item of diskItemsOf(before)) {
      const { id } = item.mark;
      const parts = sparesOf(was, item).filter(({ keepsImage }) => !keepsImage);
      const isKept = diskItemsOf(record).some(({ mark }) => mark.id === id);
      if (isKept && sparesOf(is, item).length !== sparesOf(was, item).length)
        report(`the item ${id} has lost a part`);
      if (item === returned && !parts.every((one) => storageOf(record).includes(idOf(one))))
        report(`the item ${id} has come back in part`);
    }
    const garbage = was.spares.filter(
      (one) => one.role === 'garbage' && one.item && !one.keepsImage,
    );
    for (const one of garbage)
      if (storageOf(record).includes(idOf(one))) report(`${one.disk.name} is back after its purge`);
    if (returned === null) return;
    const kept = [
      ...storageOf(record),
      ...is.spares.filter(({ role }) => role === 'binned').map(idOf),
    ];
    for (const id of storageOf(before))
      if (!kept.includes(id)) report(`an undo has not kept ${id}, which it has displaced`);
  }
}

const idOf = ({ disk, object }: SpareDisk): string =>
  object?.id ?? (isRbdDisk(disk) ? disk.image : '');

/** The objects and images in the definition, without scratch disks. */
function storageOf(record: NamespaceRecord): string[] {
  const { disks = [] } = specOf(record);
  const scratch = disks.filter(isScratch).map(({ name }) => name);
  const objects = record.disks.filter((id) => !scratch.includes(diskName(record, id)));
  return [...objects, ...disks.filter(isRbdDisk).map(({ image }) => image)];
}
