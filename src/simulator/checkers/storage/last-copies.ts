// Checks that no daemon deletes or overwrites the last copy of a block's current content.

import type { DiskRecord } from '../../../model/record.ts';
import type { Point } from '../../../ports/probe.ts';
import type { StepKind } from '../../../scenario/scenario.ts';
import type { Erasure } from '../../world/disk/disk.ts';
import type { Pages } from '../../world/disk/pages.ts';
import { blockBytes, type DiskTruth } from '../../world/guest/disk-truth.ts';
import type { Machine, Observer } from '../../world/machine.ts';
import type { Watch } from '../checker.ts';
import { Checker } from '../checker.ts';
import { type BlockCopy, currentCopies, hasSettledContent } from './current-copies.ts';
import { ReleasedReplicas } from './released-replicas.ts';
import { Replicas } from './replicas.ts';
import type { SpoiledCopies } from './spoiled-copies.ts';

export class LastCopies extends Checker implements Observer {
  readonly #spoiled: SpoiledCopies;
  readonly #released: ReleasedReplicas;

  constructor(watch: Watch, spoiled: SpoiledCopies) {
    super(watch);
    this.#spoiled = spoiled;
    this.#released = new ReleasedReplicas(watch.world, spoiled);
  }

  stepApplied(step: StepKind): void {
    if (step.kind === 'pullDisk')
      this.#released.pulled(this.world.machine(step.host).device(step.device).disk);
  }

  reached(_machine: Machine, point: Point): void {
    const record = point.at === 'register.committed' ? this.ledger.disk(point.object) : null;
    if (record !== null) this.#released.committed(record);
  }

  erasing(machine: Machine, erasure: Erasure): void {
    const { file, how } = erasure;
    const record = this.#wantedDiskOf(file);
    if (record === null) return;
    // A user has chosen another host's bytes for the unreadable blocks, and no checksum shows that these are better.
    const isOverruled = (block: number): boolean =>
      (record.acceptFrom ?? machine.name) !== machine.name &&
      this.#spoiled.isUnreadable(record, block) &&
      this.#spoiled.mayLackChecksums(record.id);
    const isException = (copy: BlockCopy): boolean =>
      isOverruled(copy.block) ||
      this.#released.mayTake(copy) ||
      this.#spoiled.isTakenForTorn(record, copy.block);
    const erased = erasedBlocks(this.world.truthOf(record.vm), erasure);
    if (erased.length === 0) return;
    const all = currentCopies(this.world, record);
    const lost = erased.filter((block) => {
      const copies = all.filter((copy) => copy.block === block);
      const own = copies.find((copy) => copy.file === file);
      // A copy in a page cache does not replace a durable one.
      const isLast =
        own && !copies.some((copy) => copy !== own && (copy.isDurable || !own.isDurable));
      return isLast && !this.#spoiled.isOutdated(own) && !isException(own);
    });
    if (lost.length === 0) return;
    const disk = `${this.ledger.namespace(record.vm)?.name} ${record.name}`;
    const text = `${machine.name} ${how} the last copy of block ${lost.join(', ')} in ${file}`;
    this.report('last-copy-kept', `${disk}: ${text}`);
  }

  /** Null also for a disk that is being removed or replaced. */
  #wantedDiskOf(file: string): DiskRecord | null {
    const component = Replicas.componentOf(file);
    const record = component && this.ledger.diskOf(component);
    const vm = record && this.ledger.namespace(record.vm);
    return record && vm?.disks.includes(record.id) && hasSettledContent(vm) ? record : null;
  }
}

/** The blocks whose current content the file has before the change, and not after it. */
function erasedBlocks(truth: DiskTruth, { content, offset, length, bytes }: Erasure): number[] {
  return pagesWithin(content, offset, length).flatMap((page) => {
    const block = truth.currentBlockIn(content.page(page));
    if (block === null || bytes === undefined) return block ?? [];
    const at = page * blockBytes - offset;
    const after = content.page(page).slice();
    after.set(bytes.subarray(Math.max(0, at), at + blockBytes), Math.max(0, -at));
    return truth.currentBlockIn(after) === block ? [] : block;
  });
}

function pagesWithin(content: Pages, offset: number, length: number): number[] {
  const [first, end] = [Math.floor(offset / blockBytes), (offset + length) / blockBytes];
  return [...content.indices()].filter((page) => page >= first && page < end);
}
