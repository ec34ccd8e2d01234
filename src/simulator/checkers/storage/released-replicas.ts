// Says which blocks may go with a retired replica, as docs/reference/failures.md has it under "Repair destroys no good data".

import { namedComponents } from '../../../model/disk-copies.ts';
import type { ComponentId, ObjectId } from '../../../model/ids.ts';
import {
  componentsOfStripe,
  type DiskRecord,
  type RetiredReplica,
  stripeCount,
} from '../../../model/record.ts';
import type { VirtualDisk } from '../../world/disk/disk.ts';
import type { World } from '../../world/world.ts';
import { type BlockCopy, currentCopies } from './current-copies.ts';
import { fileOf } from './replicas.ts';
import type { SpoiledCopies } from './spoiled-copies.ts';

const maxPerStripe = 8;
/** The time from the verification of a small disk to the change of its record. */
const reviewMs = 1000;

export class ReleasedReplicas {
  readonly #world: World;
  readonly #spoiled: SpoiledCopies;
  readonly #retired = new Map<ObjectId, readonly RetiredReplica[]>();
  /** Which block copies of a released replica may be deleted, keyed by the replica's file. */
  readonly #mayGo = new Map<string, (copy: BlockCopy) => boolean>();
  /** By the id of each partial replica, the copies that its base had at first. Nothing verifies those. */
  readonly #onBase = new Map<ComponentId, readonly BlockCopy[]>();

  readonly #pulledAtMs = new Map<VirtualDisk, number>();

  constructor(world: World, spoiled: SpoiledCopies) {
    this.#world = world;
    this.#spoiled = spoiled;
  }

  pulled(drive: VirtualDisk): void {
    if (!drive.isPulled) this.#pulledAtMs.set(drive, this.#world.time.now());
  }

  committed(record: DiskRecord): void {
    const before = this.#retired.get(record.id) ?? [];
    this.#retired.set(record.id, record.retired ?? []);
    for (const { id, base } of record.partials ?? []) {
      const copies = () => currentCopies(this.#world, record);
      this.#onBase.getOrInsertComputed(id, () =>
        copies().filter(({ file }) => file === fileOf(base)),
      );
    }
    for (const one of before) {
      if (namedComponents(record).some(({ id }) => id === one.id)) continue;
      const peers = (record.retired ?? []).filter(
        ({ stripe, partial }) => stripe === one.stripe && !partial === !one.partial,
      );
      const isGivenUp =
        peers.length >= maxPerStripe || this.#hasMadeRoom(record, one) || this.#isOnLostDrive(one);
      const verified = this.#verifiedBlocks(record);
      const isOnBase = ({ block, serial }: BlockCopy): boolean =>
        this.#onBase.get(one.id)?.some((it) => it.block === block && it.serial === serial) === true;
      this.#mayGo.set(
        fileOf(one.id),
        (copy) => isGivenUp || verified.has(copy.block) || isOnBase(copy),
      );
    }
  }

  mayTake(copy: BlockCopy): boolean {
    return this.#mayGo.get(copy.file)?.(copy) === true;
  }

  #isOnLostDrive({ host, id }: RetiredReplica): boolean {
    const { time, options } = this.#world;
    const drive = this.#world.machine(host).diskWith(fileOf(id));
    const sinceMs = (drive?.isPulled === true && this.#pulledAtMs.get(drive)) || Infinity;
    return time.now() - sinceMs >= options.timings.repairDelayMs;
  }

  /** Whether its device is full, and its disk is accessible. */
  #hasMadeRoom({ blueprint, inSync }: DiskRecord, retired: RetiredReplica): boolean {
    const driveOf = ({ host, id }: Pick<RetiredReplica, 'host' | 'id'>) =>
      this.#world.machine(host).diskWith(fileOf(id));
    const isServed = (stripe: number): boolean =>
      componentsOfStripe(blueprint, stripe).some(
        (one) =>
          inSync.includes(one.id) &&
          this.#world.machine(one.host).host !== null &&
          driveOf(one)?.isFailed === false,
      );
    const stripes = Array.from({ length: stripeCount(blueprint) }, (_, stripe) => stripe);
    return driveOf(retired)?.isFull === true && stripes.every(isServed);
  }

  /** The blocks that an in-sync replica had when the disk was verified. */
  #verifiedBlocks(record: DiskRecord): Set<number> {
    const sinceMs = this.#world.time.now() - reviewMs;
    const inSync = record.inSync.map(fileOf);
    const copies = [
      ...currentCopies(this.#world, record),
      ...this.#spoiled.of(record.id).filter(({ atMs }) => atMs >= sinceMs),
    ].filter(({ file }) => inSync.includes(file));
    return new Set(copies.map(({ block }) => block));
  }
}
