// The bad blocks that scrubs have found in disks that nobody has open. The host that is responsible for the VM keeps them
// in memory until offline repair opens the disk. What it forgets, the next pass of the scrub finds again.

import type { ObjectId } from '../../model/ids.ts';
import type { BadBlock } from '../block/messages.ts';
import type { OpenDisk } from '../disk/open-disk.ts';

/** Of all disks together: 1 GiB of data. */
const maxBlocks = 262_144;
/** Each takes a range lock while it is read. */
const blocksAtOnce = 256;

export class BadBlocks {
  /** By object, and by component and offset: a block may be reported more than once. */
  readonly #byObject = new Map<ObjectId, Map<string, BadBlock>>();
  #count = 0;

  add(block: BadBlock): void {
    const blocks = this.#byObject.get(block.object) ?? new Map<string, BadBlock>();
    const key = `${block.component}/${block.offset}`;
    if (this.#count >= maxBlocks || blocks.has(key)) return;
    this.#byObject.set(block.object, blocks.set(key, block));
    this.#count += 1;
  }

  countOf(object: ObjectId): number {
    return this.#byObject.get(object)?.size ?? 0;
  }

  forget(object: ObjectId): void {
    this.#count -= this.countOf(object);
    this.#byObject.delete(object);
  }

  /** Has the disk check and repair some of its blocks. Returns false if it has none left. */
  repairSome(disk: OpenDisk): boolean {
    const blocks = this.#byObject.get(disk.object);
    if (blocks === undefined) return false;
    let left = blocksAtOnce;
    for (const [key, { component, offset }] of blocks) {
      blocks.delete(key);
      this.#count -= 1;
      disk.verify(component, offset);
      left -= 1;
      if (left === 0) break;
    }
    if (blocks.size === 0) this.#byObject.delete(disk.object);
    return true;
  }
}
