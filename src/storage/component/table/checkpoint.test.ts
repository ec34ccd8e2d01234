// What a guest's flush waits for while a checkpoint runs, counted in pages of the table.

import { expect, it } from 'vitest';
import { SeededRandom } from '../../../../test/support/seeded-random.ts';
import { SilentLog } from '../../../../test/support/silent-log.ts';
import { TestDisk, VirtualClock } from '../../../../test/support/virtual-ports.ts';
import { componentId, epoch, hostId, objectId } from '../../../model/ids.ts';
import { DiskError } from '../../../ports/disk.ts';
import { pageSpanBytes } from '../../block/entries.ts';
import { soleDevice } from '../../devices/pool.ts';
import type { OpenComponent } from '../component.ts';
import { createComponentFiles } from '../files.ts';
import { dataFileBytes, tablePages } from '../layout.ts';
import { OpenComponents } from '../open-components.ts';

const id = componentId('disk.m0.s0');
const blockBytes = 4096;
/** A grown component keeps its small log, so that 87 flushes fill a segment, and change some 1,300 pages. */
const firstBytes = 2 ** 27;
const sizeBytes = 2 ** 36;
const flushesPerSegment = 87;

class Guest {
  readonly clock = new VirtualClock();
  readonly device = new TestDisk(this.clock);
  readonly flushed = new Map<number, number>();
  readonly random = new SeededRandom('checkpoint');
  /** For each flush: the pages of the table that were written since the flush before it had ended. */
  readonly pagesPerFlush: number[] = [];
  checkpointReadMs = 0.05;
  isTableFull = false;
  component!: OpenComponent;
  #token = '';
  #runs = 0;
  #pages = 0;
  /** The pages of the table that the guest's own writes need. */
  #writing = new Set<number>();

  static async create(): Promise<Guest> {
    const guest = new Guest();
    const fence = { epoch: epoch(0), open: 0 };
    const identity = { component: id, object: objectId('disk'), sizeBytes: firstBytes, fence };
    await guest.clock.wait(createComponentFiles(guest.device.attach(), identity, { format: 2 }));
    await guest.start();
    // The pages that the growth has added are the end of the file.
    const addedPages = tablePages(sizeBytes) - tablePages(firstBytes);
    const tableAt = dataFileBytes(guest.component.meta, sizeBytes) - addedPages * blockBytes;
    guest.device.latencyMs = ({ kind, offset }) => {
      const page = tablePages(firstBytes) + (offset - tableAt) / blockBytes;
      const isOfCheckpoint = kind === 'read' && offset >= tableAt && !guest.#writing.has(page);
      return isOfCheckpoint ? guest.checkpointReadMs : 0.05;
    };
    guest.device.fault = ({ kind, offset }) => {
      if (kind !== 'write' || offset < tableAt) return null;
      guest.#pages += 1;
      return guest.isTableFull ? new DiskError('full', 'injected') : null;
    };
    return guest;
  }

  get checkpoints(): number {
    return this.component.meta.proof?.start.generation ?? 0;
  }

  async start(): Promise<void> {
    this.#runs += 1;
    const { clock } = this;
    const pool = soleDevice(this.device.attach());
    const options = { self: hostId('h'), clock, pool, log: new SilentLog(), timeoutMs: 2000 };
    const open = new OpenComponents({ ...options, incarnation: this.#runs });
    const fence = { epoch: epoch(this.#runs), open: 1 };
    this.#token = (await clock.wait(open.openAndFence(id, fence, { sizeBytes }))).response.token;
    this.component = open.get(id) as OpenComponent;
  }

  /** Each flush follows 16 scattered writes. */
  async flush(times: number): Promise<void> {
    const call = (start: (done: (error: Error | null) => void) => void) =>
      new Promise<void>((resolve, reject) => start((error) => (error ? reject(error) : resolve())));
    const { component } = this;
    const work = async () => {
      for (let time = 0; time < times; time += 1) {
        const bytes = new Uint8Array(blockBytes).fill(1 + this.random.below(255));
        const offsets = Array.from(
          { length: 16 },
          () => this.random.below(sizeBytes / blockBytes) * blockBytes,
        );
        this.#writing = new Set(offsets.map((at) => Math.floor(at / pageSpanBytes)));
        await Promise.all(
          offsets.map((at) => call((done) => component.write(this.#token, at, bytes, false, done))),
        );
        await call((done) => component.flush(this.#token, done));
        for (const at of offsets) this.flushed.set(at, bytes[0] as number);
        this.pagesPerFlush.push(this.#pages);
        this.#pages = 0;
      }
    };
    await this.clock.wait(work(), 600_000);
  }

  async expectAllFlushed(): Promise<void> {
    const reads = [...this.flushed.keys()].map(
      (at) =>
        new Promise((resolve) =>
          this.component.read(this.#token, at, 1, false, (error, bytes) =>
            resolve(error?.code ?? bytes[0]),
          ),
        ),
    );
    expect(await this.clock.wait(Promise.all(reads))).toEqual([...this.flushed.values()]);
    expect(this.component.mended).toBeNull();
  }
}

it('spreads a checkpoint evenly over the flushes that fill the next segment', async () => {
  const guest = await Guest.create();
  await guest.flush(3 * flushesPerSegment);
  expect(guest.checkpoints).toBe(2);
  expect(Math.max(...guest.pagesPerFlush)).toBeLessThanOrEqual(32);
});

it('has a flush wait for one batch at most if the checkpoint is slower than the guest', async () => {
  const guest = await Guest.create();
  await guest.flush(flushesPerSegment);
  guest.checkpointReadMs = 50;
  await guest.flush(2 * flushesPerSegment);
  expect(guest.checkpoints).toBe(2);
  expect(Math.max(...guest.pagesPerFlush)).toBeGreaterThan(32);
  expect(Math.max(...guest.pagesPerFlush)).toBeLessThanOrEqual(2 * 128);
});

it('does a checkpoint again after a power cut, and no flush waits for all of it', async () => {
  const guest = await Guest.create();
  await guest.flush(flushesPerSegment);
  for (let cut = 0; cut < 2; cut += 1) {
    await guest.flush(25);
    guest.device.cutPower(guest.random);
    await guest.start();
    await guest.expectAllFlushed();
  }
  await guest.flush(flushesPerSegment / 2);
  expect(guest.checkpoints).toBe(1);
  expect(Math.max(...guest.pagesPerFlush)).toBeLessThanOrEqual(3 * 128);
  guest.device.cutPower('lose');
  await guest.start();
  await guest.expectAllFlushed();
});

it('goes on flushing while the table has no space, and catches up afterwards', async () => {
  const guest = await Guest.create();
  await guest.flush(flushesPerSegment + 10);
  guest.isTableFull = true;
  await guest.flush(30);
  expect(guest.checkpoints).toBe(0);
  guest.isTableFull = false;
  await guest.flush(40);
  expect(guest.checkpoints).toBe(1);
  guest.device.cutPower('lose');
  await guest.start();
  await guest.expectAllFlushed();
});
