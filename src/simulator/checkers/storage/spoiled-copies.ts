// Remembers which copies of blocks the injected faults have spoiled, to tell a loss that no protocol could have avoided from
// one that is Holdfast's fault. docs/internals/simulator.md lists these exceptions.

import { layoutComponents } from '../../../model/disk-copies.ts';
import type { ObjectId } from '../../../model/ids.ts';
import { type DiskRecord } from '../../../model/record.ts';
import { placeOf } from '../../../model/storage/overlay-layout.ts';
import { objectDisks, specOf } from '../../../model/vm/vm.ts';
import type { Point } from '../../../ports/probe.ts';
import type { StepKind } from '../../../scenario/scenario.ts';
import { blockBytes } from '../../world/guest/disk-truth.ts';
import type { Machine, Observer } from '../../world/machine.ts';
import type { World } from '../../world/world.ts';
import type { Ledger } from '../ledger.ts';
import { type BlockCopy, currentCopies } from './current-copies.ts';
import { fileOf, headOf, Replicas } from './replicas.ts';
import { TornRegions } from './torn-regions.ts';

/** A replica remembers so many corrupt blocks. */
const rememberedBlocks = 32;

interface SpoiledCopy extends BlockCopy {
  readonly atMs: number;
  /** It was durable on an in-sync replica. */
  readonly wasServed: boolean;
  /** What the fault has left. */
  readonly bytes: Uint8Array | undefined;
  /** When its replica has begun to remember the block as corrupt. */
  foundMs: number;
}

export class SpoiledCopies implements Observer {
  readonly #world: World;
  readonly #ledger: Ledger;
  readonly #spoiled: SpoiledCopy[] = [];
  readonly #torn = new TornRegions();
  /** The disks of which some replica has had a file damaged. */
  readonly #damaged = new Set<ObjectId>();

  constructor(world: World, ledger: Ledger) {
    this.#world = world;
    this.#ledger = ledger;
  }

  stepApplied(step: StepKind): void {
    const { time } = this.#world;
    if (step.kind === 'pullDisk' || step.kind === 'fillDisk') {
      const machine = this.#world.machine(step.host);
      const { disk } = step.device === undefined ? machine : machine.device(step.device);
      if (step.kind === 'fillDisk') this.#torn.filled(disk, time.now());
      else this.#torn.crashed(machine, time.now(), disk);
    }
    if (step.kind !== 'corruptDisk' && step.kind !== 'damageReplica') return;
    const copies = () => this.#ledger.disks().flatMap((disk) => currentCopies(this.#world, disk));
    const before = copies();
    const drives = this.#world.machine(step.host).disks;
    const files = new Map(drives.flatMap((drive) => [...drive.files]));
    // Observers learn of a step before it has its effect.
    time.after(0, () => {
      const left = new Set(copies().map(({ file, page }) => `${file} ${page}`));
      for (const copy of before.filter(({ file, page }) => !left.has(`${file} ${page}`))) {
        const inSync = this.#ledger.disk(copy.object)?.inSync.map(fileOf) ?? [];
        const wasServed = copy.isDurable && inSync.includes(copy.file);
        const times = { atMs: time.now(), foundMs: Infinity };
        this.#spoiled.push({ ...copy, ...times, wasServed, bytes: bytesOf(copy) });
      }
      if (step.kind !== 'damageReplica') return;
      const isReplaced = (name: string): boolean =>
        files.has(name) && drives.every((drive) => drive.files.get(name) !== files.get(name));
      const isOnePage = step.how === 'flipped' || step.how === 'zeroed';
      for (const { object, file } of before) {
        if (isReplaced(file) || isReplaced(headOf(file))) this.#damaged.add(object);
        if (isOnePage && isReplaced(headOf(file))) this.#torn.headPageDamaged(file, time.now());
      }
    });
  }

  wrote(machine: Machine, file: string, offset: number): void {
    const component = Replicas.componentOf(file);
    const disk = component && this.#ledger.diskOf(component);
    // Checksums lie behind the data.
    if (disk && offset < disk.sizeBytes)
      this.#torn.wrote(machine, file, offset, this.#world.time.now());
  }

  daemonEnded(machine: Machine): void {
    this.#torn.crashed(machine, this.#world.time.now());
  }

  reached(_machine: Machine, point: Point): void {
    const nowMs = this.#world.time.now();
    if (point.at === 'disk.inSyncChanged')
      for (const id of point.added) this.#torn.inUse(fileOf(id), nowMs);
    if (point.at === 'register.committed') this.#noteFound(point.object, nowMs);
    const opened = point.at === 'disk.opened' ? this.#ledger.disk(point.object) : null;
    for (const { id, host } of opened ? layoutComponents(opened) : []) {
      if (opened?.inSync.includes(id) && this.#world.machine(host).host !== null)
        this.#torn.inUse(fileOf(id), nowMs);
    }
  }

  #noteFound(object: ObjectId, nowMs: number): void {
    const disk = this.#ledger.disk(object);
    if (!disk?.unreadable || disk.unreadable.bytes > rememberedBlocks * blockBytes) return;
    for (const copy of this.of(object)) {
      if (disk.inSync.map(fileOf).includes(copy.file) && this.isUnreadable(disk, copy.block))
        copy.foundMs = Math.min(copy.foundMs, nowMs);
    }
  }

  of(disk: ObjectId): SpoiledCopy[] {
    return this.#spoiled.filter(({ object }) => object === disk);
  }

  /** Whether a later write, which the guest never flushed, was stored on an in-sync replica and has rotted there. That write
   * is then the block's current content. */
  isOutdated({ object, block, serial }: BlockCopy): boolean {
    return this.of(object).some(
      (later) => later.block === block && later.serial > serial && later.wasServed,
    );
  }

  /** Whether the disk's record lists the guest's block as unreadable. */
  isUnreadable({ vm, name, unreadable }: DiskRecord, block: number): boolean {
    if (unreadable === undefined) return false;
    const { disks = [] } = specOf(this.#ledger.namespace(vm) ?? { files: {} });
    const isLayer = objectDisks(disks).some((one) => one.name === name && one.media === 'layer');
    const offset = isLayer ? placeOf(block * blockBytes) : block * blockBytes;
    return unreadable.ranges.some(([from, bytes]) => offset >= from && offset < from + bytes);
  }

  /** Whether some of the disk's blocks may be left without a checksum. Rot alone changes none. */
  mayLackChecksums(disk: ObjectId): boolean {
    return this.#damaged.has(disk) || this.mayLookTorn(disk).length > 0;
  }

  /** Whether an in-sync replica holds bytes of the block that `looksTorn`, and does not list them as unreadable. A copy
   * of the true block then looks stale. */
  isTakenForTorn(disk: DiskRecord, block: number): boolean {
    if (this.isUnreadable(disk, block)) return false;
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

  /** The disk's spoiled copies that a crash may have made pass for torn writes. */
  mayLookTorn(disk: ObjectId): SpoiledCopy[] {
    return this.of(disk).filter(({ file, page, atMs, foundMs }) =>
      this.#torn.mayHide(file, page * blockBytes, atMs, foundMs),
    );
  }
}

function bytesOf({ machine, file, page }: BlockCopy): Uint8Array | undefined {
  return machine.diskWith(file)?.files.get(file)?.content.page(page).slice();
}
