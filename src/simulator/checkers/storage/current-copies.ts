// Finds the current content of a disk's blocks on the simulated drives. A copy is whatever a working drive really holds,
// whether or not a record names its file, a checksum confirms it, or its host is up.

import type { ObjectId } from '../../../model/ids.ts';
import type { DiskRecord } from '../../../model/record.ts';
import type { Machine } from '../../world/machine.ts';
import type { World } from '../../world/world.ts';
import { Replicas } from './replicas.ts';

export interface BlockCopy {
  readonly object: ObjectId;
  /** Its number on the guest's disk. */
  readonly block: number;
  readonly machine: Machine;
  readonly file: string;
  readonly page: number;
  readonly isDurable: boolean;
}

export function currentCopies(world: World, { id, vm }: DiskRecord): BlockCopy[] {
  const truth = world.truthOf(vm);
  const copies: BlockCopy[] = [];
  for (const machine of world.machines) {
    for (const drive of machine.disks.filter(({ isFailed }) => !isFailed)) {
      for (const [file, { content, durable }] of drive.files) {
        if (Replicas.componentOf(file)?.startsWith(`${id}.`) !== true || !drive.has(file)) continue;
        for (const page of content.indices()) {
          const block = truth.currentBlockIn(content.page(page));
          if (block === null) continue;
          const isDurable = truth.currentBlockIn(durable.page(page)) === block;
          copies.push({ object: id, block, machine, file, page, isDurable });
        }
      }
    }
  }
  return copies;
}
