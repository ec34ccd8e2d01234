// A disk with overlays in memory. Each sector that a guest writes is filled with one number, and 0 stands for zeros.

import { overlayBytes } from '../../../../src/model/storage/overlay-layout.ts';
import { promised } from '../../../../src/ports/disk-calls.ts';
import { ChainDevice } from '../../../../src/storage/overlay/chain-device.ts';
import { plainElement } from '../../../../src/storage/overlay/element.ts';
import { Overlay } from '../../../../src/storage/overlay/overlay.ts';
import { OverlayMerge } from '../../../../src/storage/overlay/overlay-merge.ts';
import { SeededRandom } from '../../../support/seeded-random.ts';
import { MemoryObject, Scheduler, sector } from './memory-object.ts';

export class ChainRig {
  readonly scheduler: Scheduler;
  readonly base: MemoryObject;
  /** What the record names, from the bottom up. */
  objects: MemoryObject[] = [];
  overlays = new Map<MemoryObject, Overlay>();
  device: ChainDevice;
  sizeBytes: number;
  pace = async (): Promise<void> => {};
  readonly #merges = new WeakMap<Overlay, OverlayMerge>();
  #count = 0;

  constructor(seed: number, sizeBytes: number) {
    this.scheduler = new Scheduler(new SeededRandom(seed));
    this.sizeBytes = sizeBytes;
    this.base = new MemoryObject(this.scheduler, 'b', sizeBytes);
    this.device = new ChainDevice(this.base);
  }

  run<Result>(work: Promise<Result>): Promise<Result> {
    return this.scheduler.until(work);
  }

  overlay(object: MemoryObject): Overlay {
    return this.overlays.getOrInsertComputed(object, () => new Overlay(object, object));
  }

  add(): MemoryObject {
    this.#count += 1;
    const object = new MemoryObject(
      this.scheduler,
      `a${this.#count}f`,
      overlayBytes(this.sizeBytes),
    );
    this.objects.push(object);
    return object;
  }

  async snapshot(): Promise<MemoryObject> {
    const object = this.add();
    await this.run(this.follow());
    return object;
  }

  follow(device = this.device, objects = this.objects): Promise<void> {
    return device.switchTo(
      objects.map((one) => this.overlay(one)),
      this.sizeBytes,
    );
  }

  /** A new writer has nothing of the former one's memory. */
  reopen(): Promise<void> {
    this.scheduler.steps = [];
    this.overlays = new Map();
    this.device = new ChainDevice(this.base);
    return this.follow();
  }

  startMerge(object: MemoryObject): OverlayMerge {
    const lower = this.objects[this.objects.indexOf(object) - 1];
    (lower ?? this.base).sizeBytes = lower ? overlayBytes(this.sizeBytes) : this.sizeBytes;
    const layer = this.overlay(object);
    const below = lower ? this.overlay(lower) : plainElement(this.base);
    const merge = new OverlayMerge(layer, below, this.pace, this.#merges.get(layer) ?? null);
    this.#merges.set(layer, merge);
    return merge;
  }

  async untilReady(merge: OverlayMerge): Promise<void> {
    for (let steps = 0; !merge.progress().isReady; steps += 1) {
      if (steps > 20_000) throw new Error('the merge hangs');
      await this.scheduler.step();
    }
  }

  async merge(object: MemoryObject): Promise<void> {
    const merge = this.startMerge(object);
    await this.untilReady(merge);
    await this.run(merge.complete());
    this.objects = this.objects.filter((one) => one !== object);
    await this.run(this.follow());
    merge.end();
  }

  write(offset: number, values: readonly number[], fua = false): Promise<void> {
    const words = new Uint16Array((values.length * sector) / 2);
    for (const [at, value] of values.entries())
      words.fill(value, (at * sector) / 2, ((at + 1) * sector) / 2);
    return promised((done) => this.device.write(offset, new Uint8Array(words.buffer), fua, done));
  }

  zero(offset: number, length: number, fua = false): Promise<void> {
    return promised((done) => this.device.zero(offset, length, { unmap: true, fua }, done));
  }

  flush(): Promise<void> {
    return promised((done) => this.device.flush(done));
  }

  /** A sector that is not filled with one number reads as -1. */
  async read(offset: number, length: number, device = this.device): Promise<number[]> {
    const bytes = await promised<Uint8Array>((done) => device.read(offset, length, done));
    return Array.from({ length: bytes.length / sector }, (_, at) => {
      const words = new Uint16Array(bytes.slice(at * sector, (at + 1) * sector).buffer);
      return words.every((one) => one === words[0]) ? (words[0] as number) : -1;
    });
  }
}
