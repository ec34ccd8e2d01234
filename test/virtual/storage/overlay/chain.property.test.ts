// A chain of overlays against a flat disk: a guest writes, zeroes, reads and flushes at random, while snapshots are taken and merged,
// the disk grows, and daemons and hosts die at any step. The guest's part of the disk lies across the end of a span.

import { expect, it } from 'vitest';
import { overlayBytes, spanBytes } from '../../../../src/model/storage/overlay-layout.ts';
import { ChainDevice } from '../../../../src/storage/overlay/chain-device.ts';
import type { OverlayMerge } from '../../../../src/storage/overlay/overlay-merge.ts';
import { seedCount } from '../../../support/effort.ts';
import { ChainRig } from './chain-rig.ts';
import { block, type MemoryObject, sector } from './memory-object.ts';

const start = spanBytes - 6 * block;
const mostSectors = 128;

interface Version {
  readonly value: number;
  isAcknowledged: boolean;
}

class Play {
  readonly rig: ChainRig;
  readonly random;
  /** By sector: the durable version, and all later ones. */
  readonly versions = Array.from({ length: mostSectors }, (): Version[] => [
    { value: 0, isAcknowledged: true },
  ]);
  /** The content below each overlay whose snapshot is not being removed. */
  readonly snapshots = new Map<MemoryObject, number[]>();
  requests = new Set<Promise<unknown>>();
  /** For each read in flight: what its sectors have held since it began. */
  watchers = new Set<Set<number>[]>();
  merging: { object: MemoryObject; merge: OverlayMerge; isComplete?: boolean } | null = null;
  failure: unknown = null;
  value = 0;

  constructor(seed: number) {
    this.rig = new ChainRig(seed, spanBytes - 2 * block);
    this.random = this.rig.scheduler.random;
  }

  get sectors(): number {
    return (this.rig.sizeBytes - start) / sector;
  }

  /** What a read may find now. */
  present(at: number): number[] {
    const all = this.versions[at] as Version[];
    return all.slice(all.findLastIndex((one) => one.isAcknowledged)).map(({ value }) => value);
  }

  range(): [first: number, count: number] {
    const unit = this.random.pick([1, 8, 8]);
    const first = unit * Math.floor((this.random.next() * this.sectors) / unit);
    return [first, Math.min(this.sectors - first, unit * this.random.pick([1, 1, 2, 3, 9]))];
  }

  track(request: Promise<unknown>): void {
    const { requests } = this;
    const tracked: Promise<unknown> = request
      .catch((error: unknown) => (this.failure ??= error))
      .finally(() => requests.delete(tracked));
    requests.add(tracked);
  }

  change(): void {
    const [first, count] = this.range();
    const lists = this.versions.slice(first, first + count);
    if (lists.some((all) => all.at(-1)?.isAcknowledged === false)) return;
    const isZeroing = this.random.chance(0.3);
    const fua = this.random.chance(0.15);
    const added = lists.map((all, at) => {
      const value = isZeroing || this.random.chance(0.15) ? 0 : ++this.value;
      for (const seen of this.watchers) seen[first + at]?.add(value);
      all.push({ value, isAcknowledged: false });
      return all.at(-1) as Version;
    });
    const [offset, values] = [start + first * sector, added.map(({ value }) => value)];
    const done = isZeroing
      ? this.rig.zero(offset, count * sector, fua)
      : this.rig.write(offset, values, fua);
    this.track(
      done.then(() => {
        for (const one of added) one.isAcknowledged = true;
        if (fua) for (const all of lists) all.splice(0, all.length - 1);
      }),
    );
  }

  flush(): Promise<void> {
    const covered = this.versions.map((all) => all.findLast((one) => one.isAcknowledged));
    return this.rig.flush().then(() => {
      for (const [at, all] of this.versions.entries())
        all.splice(0, Math.max(0, all.indexOf(covered[at] as Version)));
    });
  }

  async read(): Promise<void> {
    const [first, count] = this.range();
    const offset = start + first * sector;
    const seen = this.versions.map((_, at) => new Set(this.present(at)));
    this.watchers.add(seen);
    const values = this.random.chance(0.8)
      ? await this.rig.read(offset, count * sector)
      : await new Promise<number>((done) =>
          this.rig.device.emptyBytes(offset, count * sector, done),
        ).then((bytes) => Array.from({ length: Math.ceil(bytes / sector) }, () => 0));
    this.watchers.delete(seen);
    for (const [at, value] of values.entries())
      expect([...(seen[first + at] ?? [])]).toContain(value);
  }

  /** The guest is held. */
  async drain(): Promise<void> {
    await this.rig.run(Promise.all(this.requests));
  }

  async snapshot(): Promise<void> {
    if (this.merging !== null || this.rig.objects.length >= 4) return;
    await this.drain();
    const content = await this.rig.run(this.rig.read(start, this.sectors * sector));
    const object = this.rig.add();
    if (this.random.chance(0.2)) return this.crash(this.random.chance(0.5));
    await this.rig.run(this.rig.follow());
    this.snapshots.set(object, content);
  }

  async grow(): Promise<void> {
    const top = this.rig.objects.at(-1);
    if (top === undefined || this.merging !== null || this.sectors + 24 > mostSectors) return;
    this.rig.sizeBytes += 3 * block;
    top.sizeBytes = overlayBytes(this.rig.sizeBytes);
    await this.rig.run(this.rig.follow());
  }

  /** One step of a merge. */
  async merge(): Promise<void> {
    const { rig, merging, random } = this;
    if (merging === null) {
      if (rig.objects.length === 0) return;
      const object = random.pick(rig.objects);
      this.snapshots.delete(object);
      this.merging = { object, merge: rig.startMerge(object) };
    } else if (random.chance(0.1)) {
      merging.merge.end();
      this.merging = null;
    } else if (merging.isComplete) {
      rig.objects = rig.objects.filter((one) => one !== merging.object);
      this.merging = null;
      // The daemon learns of the commit later.
      for (let count = random.pick([0, 3, 9]); count > 0; count -= 1) await this.request();
      if (random.chance(0.3)) return this.crash(random.chance(0.5));
      await rig.run(rig.follow());
      merging.merge.end();
    } else if (merging.merge.progress().isReady) {
      await rig.run(merging.merge.complete());
      merging.isComplete = true;
    }
  }

  async request(): Promise<void> {
    const kind = this.random.next();
    if (kind < 0.55) this.change();
    else this.track(kind < 0.9 ? this.read() : this.flush());
    for (let count = this.random.pick([0, 2, 6, 20]); count > 0; count -= 1)
      await this.rig.scheduler.step();
  }

  async crash(isPowerCut: boolean): Promise<void> {
    const { rig } = this;
    if (isPowerCut) for (const one of [rig.base, ...rig.objects]) one.cutPower();
    this.requests = new Set();
    this.watchers = new Set();
    this.merging = null;
    this.track(rig.reopen());
    const found = await rig.run(rig.read(start, this.sectors * sector));
    for (const [at, value] of found.entries()) {
      const all = this.versions[at] as Version[];
      expect(isPowerCut ? all.map((one) => one.value) : this.present(at)).toContain(value);
      if (isPowerCut) all.length = 0;
      all.push({ value, isAcknowledged: true });
    }
    // The store's next writer makes durable what it serves, but not before the guest can send a flush.
    if (!isPowerCut) await rig.run(this.flush());
  }

  async checkSnapshots(): Promise<void> {
    const { rig } = this;
    for (const [object, content] of this.snapshots) {
      const view = new ChainDevice(rig.base);
      await rig.run(rig.follow(view, rig.objects.slice(0, rig.objects.indexOf(object))));
      expect(await rig.run(rig.read(start, content.length * sector, view))).toEqual(content);
    }
  }
}

it.each(Array.from({ length: seedCount(12) }, (_, seed) => seed))(
  'a chain reads as a flat disk does, and keeps what is flushed and each snapshot: seed %i',
  async (seed) => {
    const play = new Play(seed);
    for (let round = 0; round < 600 && play.failure === null; round += 1) {
      const kind = play.random.next();
      if (kind < 0.8) await play.request();
      else if (kind < 0.92) await play.merge();
      else if (kind < 0.955) await play.snapshot();
      else if (kind < 0.965) await play.grow();
      else if (kind < 0.98) await play.checkSnapshots();
      else await play.crash(play.random.chance(0.7));
      for (const one of play.rig.objects) one.blindness = play.merging === null ? 0.2 : 0;
    }
    expect(play.failure).toBeNull();
    await play.crash(true);
    await play.checkSnapshots();
  },
);
