// Remembers which copies of blocks the injected faults have spoiled, to tell a loss that no protocol could have avoided from
// one that is Holdfast's fault. docs/internals/simulator.md lists these exceptions.

import type { ObjectId } from '../../../model/ids.ts';
import { limits } from '../../../model/limits.ts';
import type { DiskRecord } from '../../../model/record.ts';
import type { StepKind } from '../../../scenario/scenario.ts';
import { blockBytes } from '../../world/guest/disk-truth.ts';
import type { Machine, Observer } from '../../world/machine.ts';
import type { World } from '../../world/world.ts';
import type { Ledger } from '../ledger.ts';
import { type BlockCopy, currentCopies } from './current-copies.ts';
import { fileOf } from './replicas.ts';

const spoiling = new Set<StepKind['kind']>(['corruptDisk', 'damageReplica']);
/** The activity log holds a region's mark for about this long after its last write. */
const activeMs = 15_000;

interface SpoiledCopy extends BlockCopy {
  /** What the fault has left. */
  readonly bytes: Uint8Array | undefined;
}

export class SpoiledCopies implements Observer {
  readonly #world: World;
  readonly #ledger: Ledger;
  readonly #spoiled: SpoiledCopy[] = [];
  /** The last write to each region of each file. */
  readonly #writes = new Map<string, { readonly machine: Machine; readonly atMs: number }>();
  readonly #activeAtCrash = new Set<string>();

  constructor(world: World, ledger: Ledger) {
    this.#world = world;
    this.#ledger = ledger;
  }

  stepApplied({ kind }: StepKind): void {
    if (!spoiling.has(kind)) return;
    const copies = () => this.#ledger.disks().flatMap((disk) => currentCopies(this.#world, disk));
    const before = copies();
    // Observers learn of a step before it has its effect.
    this.#world.time.after(0, () => {
      const left = new Set(copies().map(({ file, page }) => `${file} ${page}`));
      for (const copy of before.filter(({ file, page }) => !left.has(`${file} ${page}`)))
        this.#spoiled.push({ ...copy, bytes: bytesOf(copy) });
    });
  }

  wrote(machine: Machine, file: string, offset: number): void {
    this.#writes.set(regionOf(file, offset), { machine, atMs: this.#world.time.now() });
  }

  daemonEnded(ended: Machine): void {
    for (const [region, { machine, atMs }] of this.#writes) {
      if (machine === ended && this.#world.time.now() - atMs < activeMs)
        this.#activeAtCrash.add(region);
    }
  }

  /** Whether an in-sync replica holds bytes of the block that `looksTorn`, and does not list them as unreadable. A copy
   * of the true block then looks stale. */
  isTakenForTorn(disk: DiskRecord, block: number): boolean {
    if (isUnreadable(disk, block)) return false;
    const served = this.#world.machines
      .flatMap(({ disks }) => disks.filter(({ isFailed }) => !isFailed))
      .flatMap(({ files }) => disk.inSync.flatMap((id) => files.get(fileOf(id))?.content ?? []));
    // A restriping may have moved the block to any page.
    return (
      this.#spoiled.some((copy) => copy.block === block) &&
      served.some((content) =>
        [...content.indices()].some((page) => this.looksTorn(disk, block, content.page(page))),
      )
    );
  }

  /** Whether the bytes are a spoiled copy of the block that may pass for a torn write: its region was being written when its host crashed, and no
   * in-sync replica has the block. */
  looksTorn(disk: DiskRecord, block: number, bytes: Uint8Array): boolean {
    const isSpoiled = this.mayLookTorn(disk.id)
      .filter((copy) => copy.block === block)
      .flatMap((copy) => [copy.bytes, bytesOf(copy)])
      .some((left) => left?.every((byte, at) => byte === bytes[at]));
    const inSync = disk.inSync.map(fileOf);
    const isServed = (copy: BlockCopy): boolean =>
      copy.block === block && inSync.includes(copy.file);
    return isSpoiled && !currentCopies(this.#world, disk).some(isServed);
  }

  isRotOfDamagedFile(disk: ObjectId, block: number, bytes: Uint8Array): boolean {
    return this.#spoiled
      .filter((copy) => copy.object === disk && copy.block === block)
      .filter(({ machine, file }) => machine.diskWith(file)?.damagedFiles.has(file))
      .some(
        (copy) =>
          bytesOf(copy)?.every((byte, at) => byte === bytes[at]) &&
          bytes.some((byte) => byte !== 0),
      );
  }

  /** The disk's spoiled copies in regions that were being written at a crash. */
  mayLookTorn(disk: ObjectId): SpoiledCopy[] {
    return this.#spoiled.filter(
      ({ object, file, page }) =>
        object === disk && this.#activeAtCrash.has(regionOf(file, page * blockBytes)),
    );
  }
}

export function isUnreadable({ unreadable }: DiskRecord, block: number): boolean {
  const offset = block * blockBytes;
  return (
    unreadable?.ranges.some(([from, bytes]) => offset >= from && offset < from + bytes) === true
  );
}

function bytesOf({ machine, file, page }: BlockCopy): Uint8Array | undefined {
  return machine.diskWith(file)?.files.get(file)?.content.page(page).slice();
}

function regionOf(file: string, offset: number): string {
  return `${file} ${Math.floor(offset / limits.regionBytes)}`;
}
