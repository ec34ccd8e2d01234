// Finds the current content of a disk's blocks on the simulated drives. A copy is whatever a working drive really holds,
// whether or not a record names its file, a checksum confirms it, or its host is up.

import type { ObjectId } from '../../../model/ids.ts';
import type { DiskRecord, NamespaceRecord } from '../../../model/record.ts';
import { liveRestoreOf } from '../../../model/vm/snapshot.ts';
import { specOf } from '../../../model/vm/vm.ts';
import { type Stamp, stampAt } from '../../world/guest/disk-truth.ts';
import type { Machine } from '../../world/machine.ts';
import type { World } from '../../world/world.ts';
import { liveBlocks } from './live-blocks.ts';
import { Replicas } from './replicas.ts';

export interface BlockCopy {
  readonly object: ObjectId;
  /** The number of the guest's disk, and the block's number on that disk. */
  readonly disk: number;
  readonly block: number;
  /** Of the guest's write. */
  readonly serial: number;
  readonly machine: Machine;
  readonly file: string;
  readonly page: number;
  readonly isDurable: boolean;
}

/** False while the VM is being created, removed, reverted or restored: its user gives up the current content, or it is still in a backup. */
export function hasSettledContent(vm: NamespaceRecord): boolean {
  const { snapshots = [] } = specOf(vm);
  const isReverting = snapshots.some(({ state }) => state === 'reverting');
  return vm.lifecycle === 'ready' && !isReverting && liveRestoreOf({ snapshots }) === null;
}

export function currentCopies(world: World, { id, vm }: DiskRecord): BlockCopy[] {
  const truth = world.truthOf(vm);
  const copies: BlockCopy[] = [];
  for (const machine of world.machines) {
    for (const drive of machine.disks.filter(({ isFailed }) => !isFailed)) {
      for (const [file, { content, durable }] of drive.files) {
        if (Replicas.componentOf(file)?.startsWith(`${id}.`) !== true || !drive.has(file)) continue;
        const live = liveBlocks(drive, file, 'content');
        const durablyLive = liveBlocks(drive, file, 'durable');
        for (const page of new Set([...content.indices(), ...live.keys()])) {
          const bytes = live.get(page) ?? content.page(page);
          const block = truth.currentBlockIn(bytes);
          if (block === null) continue;
          const isDurable =
            truth.currentBlockIn(durablyLive.get(page) ?? durable.page(page)) === block;
          const { disk, serial } = stampAt(bytes, 0) as Stamp;
          copies.push({ object: id, disk, block, serial, machine, file, page, isDurable });
        }
      }
    }
  }
  return copies;
}
