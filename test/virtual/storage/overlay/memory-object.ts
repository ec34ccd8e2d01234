// An object in memory that keeps no more promises than the store does: requests land and end in any order, a survey may find too
// much or nothing, and a power cut leaves each unflushed sector with any content that it has had.

import { HoldfastError } from '../../../../src/model/errors.ts';
import { objectId } from '../../../../src/model/ids.ts';
import type {
  BlockDevice,
  Done,
  ReadDone,
  ZeroOptions,
} from '../../../../src/storage/block/block-device.ts';
import type { Range } from '../../../../src/storage/block/piece-map.ts';
import { cutAt, unionOf, unsurveyed } from '../../../../src/storage/block/range-lists.ts';
import type { SeededRandom } from '../../../support/seeded-random.ts';

export const sector = 512;
export const block = 4096;

/** Runs the steps of all objects in a random order. */
export class Scheduler {
  steps: (() => void)[] = [];
  readonly random: SeededRandom;

  constructor(random: SeededRandom) {
    this.random = random;
  }

  async step(): Promise<void> {
    const [next] = this.steps.splice(Math.floor(this.random.next() * this.steps.length), 1);
    next?.();
    for (let turn = 0; turn < 40; turn += 1) await Promise.resolve();
  }

  async until<Result>(work: Promise<Result>): Promise<Result> {
    let isOver = false;
    const end = () => (isOver = true);
    work.then(end, end);
    for (let idle = 0; !isOver; idle = this.steps.length === 0 ? idle + 1 : 0) {
      if (idle > 1000) throw new Error('the work hangs');
      await this.step();
    }
    return work;
  }
}

type Content = Uint8Array | undefined;

export class MemoryObject implements BlockDevice {
  readonly canUnmap = true;
  readonly object;
  sizeBytes: number;
  reads = 0;
  flushes = 0;
  /** The chance that a survey covers nothing. */
  blindness = 0;
  /** Changes wait, as on a full device. */
  stalled: (() => void)[] | null = null;
  readonly bad = new Set<number>();
  readonly sectors = new Map<number, Uint8Array>();
  /** By sector: the durable content, and all that it has had since. */
  readonly #unflushed = new Map<number, Content[]>();
  readonly #scheduler: Scheduler;

  constructor(scheduler: Scheduler, name: string, sizeBytes: number) {
    this.#scheduler = scheduler;
    this.object = objectId(name.padEnd(32, '0'));
    this.sizeBytes = sizeBytes;
  }

  read(offset: number, length: number, done: ReadDone): void {
    this.reads += 1;
    this.#run(offset, length, () => {
      const start = offset - (offset % sector);
      const bytes = new Uint8Array(length + 2 * sector);
      for (const [at, content] of this.sectors)
        if (at >= start && at < offset + length) bytes.set(content, at - start);
      const isBad = [...this.bad].some((at) => at + block > offset && at < offset + length);
      const error = isBad ? new HoldfastError('bad-block', 'unreadable') : null;
      return () => done(error, bytes.subarray(offset - start, offset - start + length));
    });
  }

  emptyBytes(offset: number, length: number, done: (bytes: number) => void): void {
    this.#run(offset, length, () => {
      const next = this.#used({ offset, length })[0]?.offset ?? offset + length;
      return () => done(Math.max(0, next - offset));
    });
  }

  survey(range: Range) {
    const { random } = this.#scheduler;
    return new Promise<typeof unsurveyed>((done) =>
      this.#run(range.offset, range.length, () => {
        const used = unionOf(this.#used(range), random.pick([0, 0, 4 * block]));
        const end = (random.chance(0.3) && used[1]?.offset) || range.offset + range.length;
        const isBlind = random.chance(this.blindness);
        return () => done(isBlind ? unsurveyed : { end, used: cutAt(used, end) });
      }),
    );
  }

  write(offset: number, bytes: Uint8Array, fua: boolean, done: Done): void {
    if (offset % sector !== 0 || bytes.length % sector !== 0) throw new Error('a part of a sector');
    this.#change(offset, bytes.length, done, () => {
      for (let at = 0; at < bytes.length; at += sector)
        this.#set(offset + at, bytes.slice(at, at + sector), fua);
    });
  }

  zero(offset: number, length: number, { fua }: ZeroOptions, done: Done): void {
    this.#change(offset, length, done, () => {
      for (const at of [...this.sectors.keys(), ...this.#unflushed.keys()])
        if (at >= offset && at < offset + length) this.#set(at, undefined, fua);
    });
  }

  settled(then: () => void): void {
    then();
  }

  flush(done: Done): void {
    this.flushes += 1;
    const covered = [...this.#unflushed].map(([at, all]) => [at, all, all.at(-1)] as const);
    this.#run(0, 0, () => {
      for (const [at, all, last] of covered)
        if (this.#unflushed.get(at) === all) all.splice(0, Math.max(0, all.indexOf(last)));
      return () => done(null);
    });
  }

  cutPower(): void {
    for (const [at, all] of this.#unflushed) this.#set(at, this.#scheduler.random.pick(all), true);
  }

  #set(at: number, content: Content, isDurable: boolean): void {
    // Each version of a sector is an object of its own, so that a flush can tell which one it covers.
    const version = content ?? new Uint8Array(0);
    if (isDurable) this.#unflushed.delete(at);
    else this.#unflushed.getOrInsert(at, [this.sectors.get(at)]).push(version);
    if (version.length === 0) this.sectors.delete(at);
    else this.sectors.set(at, version);
  }

  #change(offset: number, length: number, done: Done, apply: () => void): void {
    const begin = () =>
      this.#run(offset, length, () => {
        apply();
        for (const at of this.bad)
          if (at >= offset && at + block <= offset + length) this.bad.delete(at);
        return () => done(null);
      });
    if (this.stalled === null) begin();
    else this.stalled.push(begin);
  }

  #used({ offset, length }: Range): Range[] {
    const blocks = [...this.sectors.keys(), ...this.bad].map((at) => at - (at % block));
    const within = blocks.filter((at) => at + block > offset && at < offset + length);
    return unionOf(within.map((at) => ({ offset: at, length: block })));
  }

  /** `land` returns the step that answers. */
  #run(offset: number, length: number, land: () => () => void): void {
    if (offset + length > this.sizeBytes) throw new Error(`${this.object} ends before the request`);
    this.#scheduler.steps.push(() => this.#scheduler.steps.push(land()));
  }
}
