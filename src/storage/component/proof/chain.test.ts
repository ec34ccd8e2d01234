// The chain of checksums under power cuts at any byte: in a flush, a checkpoint, a vouching and the conversion. A crash is
// never taken for damage, and costs no flushed block.

import { expect, it } from 'vitest';
import { seedCount } from '../../../../test/support/effort.ts';
import { SeededRandom } from '../../../../test/support/seeded-random.ts';
import { SilentLog } from '../../../../test/support/silent-log.ts';
import { TestDisk, VirtualClock } from '../../../../test/support/virtual-ports.ts';
import { componentId, epoch, hostId, objectId } from '../../../model/ids.ts';
import { DiskError } from '../../../ports/disk.ts';
import { RegionSet } from '../../block/region-set.ts';
import { soleDevice } from '../../devices/pool.ts';
import type { OpenComponent } from '../component.ts';
import { createComponentFiles } from '../files.ts';
import { OpenComponents } from '../open-components.ts';

const id = componentId('disk.m0.s0');
const blockBytes = 4096;
const sizeBytes = 12 * 2 ** 20;
const places = Array.from({ length: 48 }, (_, at) => at * 61);

class Life {
  readonly clock = new VirtualClock();
  readonly device = new TestDisk(this.clock);
  readonly random: SeededRandom;
  /** By block: the last flushed value, and those written since. */
  readonly allowed = new Map(places.map((block) => [block, [0]]));
  open!: OpenComponents;
  token = '';
  #runs = 0;
  #value = 0;

  constructor(seed: string) {
    this.random = new SeededRandom(seed);
    this.device.latencyMs = () => this.random.next();
  }

  get component(): OpenComponent {
    return this.open.get(id) as OpenComponent;
  }

  async create(format: 2 | undefined, component = id, size = sizeBytes) {
    const fence = { epoch: epoch(0), open: 0 };
    const identity = { component, object: objectId('disk'), sizeBytes: size, fence };
    await this.clock.wait(createComponentFiles(this.device.attach(), identity, { format }));
  }

  async start() {
    this.#runs += 1;
    const { clock } = this;
    const pool = soleDevice(this.device.attach());
    const options = { self: hostId('h'), clock, pool, log: new SilentLog(), timeoutMs: 2000 };
    this.open = new OpenComponents({ ...options, incarnation: this.#runs });
    await clock.wait(this.take());
  }

  async take() {
    const fence = { epoch: epoch(this.#runs), open: 1 };
    this.token = (await this.open.openAndFence(id, fence)).response.token;
  }

  async check() {
    for (const [block, values] of this.allowed) {
      const read = (adopt: boolean) =>
        this.clock.wait(
          new Promise<string | number[]>((resolve) =>
            this.component.read(this.token, block * blockBytes, blockBytes, adopt, (error, bytes) =>
              resolve(error?.code ?? [...new Set(bytes)]),
            ),
          ),
        );
      let found = await read(false);
      // Only a block that was being written may fail its checksum.
      if (values.length > 1 && found === 'unsettled-block') found = await read(true);
      expect(values, `block ${block}`).toEqual(expect.arrayContaining([found].flat()));
    }
    expect(this.component.mended).toBeNull();
  }

  /** Ends with the first error. */
  async work(rounds: number, isOver = () => false) {
    const call = (start: (done: (error: Error | null) => void) => void) =>
      new Promise<void>((resolve, reject) => start((error) => (error ? reject(error) : resolve())));
    for (let round = 0; round < rounds && !isOver(); round += 1) {
      const blocks = new Set([1, 2, 3].map(() => this.random.pick(places)));
      const value = (this.#value = (this.#value % 255) + 1);
      const bytes = new Uint8Array(blockBytes).fill(value);
      for (const block of blocks) this.allowed.get(block)?.push(value);
      const { component, token } = this;
      await Promise.all(
        [...blocks].map((block) =>
          call((done) => component.write(token, block * blockBytes, bytes, false, done)),
        ),
      );
      await call((done) => component.flush(token, done));
      for (const block of blocks) this.allowed.set(block, [value]);
      if (this.random.chance(0.1))
        component.clearIntent(token, RegionSet.of(Array.from({ length: 12 }, (_, at) => at)));
    }
  }

  /** Runs `work` until it ends, or the power has failed after so many bytes. */
  async cutAfter(bytes: number, work: Promise<unknown>) {
    let isOver = false;
    this.device.cutPowerAfter(bytes);
    void work.catch(() => undefined).finally(() => (isOver = true));
    await this.clock.until(() => isOver || this.device.isOff, 60_000);
    if (this.device.isOff || this.random.chance(0.7)) return this.device.cutPower(this.random);
    this.device.cutPowerAfter(Number.POSITIVE_INFINITY);
    this.device.kill(this.random);
  }
}

it('takes no power cut for damage, and keeps what was flushed', async () => {
  let generation = 0;
  for (let seed = 0; seed < seedCount(3, 3); seed += 1) {
    const life = new Life(`chain ${seed}`);
    await life.create(2);
    await life.start();
    for (let cut = 0; cut < 12; cut += 1) {
      await life.cutAfter(life.random.below(1_500_000), life.work(200));
      await life.start();
      await life.check();
    }
    generation = Math.max(generation, life.component.meta.proof?.start.generation ?? 0);
  }
  expect(generation).toBeGreaterThan(2);
});

it('survives a power cut at each write of a checkpoint', async () => {
  for (let writes = 0; writes < 6; writes += 1) {
    const life = new Life(`checkpoint ${writes}`);
    await life.create(2);
    await life.start();
    let left: number | null = null;
    life.device.fault = ({ kind, file, offset }) => {
      if (kind !== 'write') return null;
      const isTable = file.endsWith('.data') && offset >= sizeBytes && offset < sizeBytes + 12_288;
      if (isTable) left ??= writes;
      if (left !== null && (isTable || file.endsWith('.head')) && left-- === 0)
        life.device.cutPowerAfter(1);
      return null;
    };
    await life.cutAfter(Number.POSITIVE_INFINITY, life.work(400));
    expect(left).toBeLessThan(0);
    await life.start();
    await life.check();
  }
});

it('has the table durably before a checkpoint frees the log', async () => {
  const life = new Life('freed');
  await life.create(2);
  await life.start();
  let isFreed = () => false;
  const work = life.work(400, () => isFreed());
  // The guest stops once the first segment is full, so none of its flushes syncs the table.
  life.device.fault = ({ kind, offset }) => {
    if (kind === 'write' && offset === sizeBytes + 12_288 + 16_384) isFreed = () => true;
    return null;
  };
  life.device.latencyMs = ({ kind }) => (kind === 'read' ? 20 : 0.1);
  await life.clock.wait(work);
  await life.clock.until(() => life.component.meta.proof?.start.generation === 1);
  life.device.cutPower('lose');
  await life.start();
  await life.check();
});

it('does not replay a stale record that lies behind a torn one', async () => {
  const life = new Life('stale');
  await life.create(2);
  await life.start();
  const put = (block: number, value: number) =>
    life.clock.wait(
      new Promise((resolve) => {
        const bytes = new Uint8Array(blockBytes).fill(value);
        life.component.write(life.token, block * blockBytes, bytes, true, resolve);
      }),
    );
  await put(0, 1);
  await put(61, 2);
  life.device.cutPower('keep');
  // As if neither write had been acknowledged, and the power cut had torn the first record.
  life.device.damage(`components/${id}.data`, sizeBytes + 12_288 + 60);
  await life.start();
  await put(0, 3);
  life.device.cutPower('keep');
  await expect(life.start()).resolves.toBeUndefined();
  life.allowed.set(0, [3]).set(61, [0, 2]);
  await life.check();
});

it('is not opened with a bitmap that has lost a write', async () => {
  const life = new Life('marks');
  const head = `components/${id}.head`;
  await life.create(2);
  const blank = life.device.bytesOf(head).slice(8192, 16_384);
  await life.start();
  await life.clock.wait(life.work(2));
  life.device.cutPower('keep');
  const bytes = life.device.bytesOf(head).slice();
  bytes.set(blank, 8192);
  life.device.put(head, bytes);
  await expect(life.start()).rejects.toThrow('bitmap is corrupt');
});

it('is not opened with both files of another component', async () => {
  const life = new Life('swapped');
  const other = componentId('other.m0.s0');
  await life.create(2, other);
  for (const file of ['head', 'data'])
    life.device.put(`components/${id}.${file}`, life.device.bytesOf(`components/${other}.${file}`));
  await expect(life.start()).rejects.toThrow(`${id}.head is damaged: it belongs to another`);
});

it('does not take a failed sync for damage', async () => {
  for (let seed = 0; seed < seedCount(3, 3); seed += 1) {
    const life = new Life(`sync ${seed}`);
    await life.create(2);
    await life.start();
    for (let time = 0; time < 6; time += 1) {
      life.device.fault = ({ kind }) =>
        (kind === 'sync' || kind === 'write') && life.random.chance(0.01)
          ? new DiskError('failed', 'injected')
          : null;
      await life.clock.wait(life.work(200).catch(() => undefined));
      life.device.fault = () => null;
      await life.clock.run(50);
      await life.clock.wait(life.take());
      await life.check();
      await life.cutAfter(life.random.below(100_000), life.work(5));
      await life.start();
      await life.check();
    }
  }
});

it('converts a component wherever the power fails, and changes no byte', async () => {
  const formats = new Set<boolean>();
  for (let bytes = 1; bytes < 70_000; bytes += 3500) {
    const life = new Life(`conversion ${bytes}`);
    await life.create(undefined);
    await life.start();
    await life.clock.wait(life.work(10));
    const convert = () => life.open.convert(id, life.component, life, () => {});
    await life.cutAfter(bytes, convert());
    await life.start();
    formats.add(life.component.meta.proof !== undefined);
    await life.check();
    await life.clock.wait(convert().then(() => life.take()));
    expect(life.component.meta.proof).toBeDefined();
    await life.clock.wait(life.work(3));
    await life.cutAfter(0, Promise.resolve());
    await life.start();
    await life.check();
    expect([...life.device.files.keys()]).toHaveLength(2);
  }
  expect(formats.size).toBe(2);
});

it('converts an empty stripe, and opens it again', async () => {
  const life = new Life('empty');
  await life.create(undefined, id, 0);
  await life.start();
  await life.clock.wait(life.open.convert(id, life.component, life, () => {}));
  await life.cutAfter(0, Promise.resolve());
  await life.start();
  expect(life.component.meta.proof).toBeDefined();
});

it('keeps serving in format 1 while the device has no room for the conversion', async () => {
  const life = new Life('full');
  await life.create(undefined);
  await life.start();
  await life.clock.wait(life.work(10));
  const convert = () => life.clock.wait(life.open.convert(id, life.component, life, () => {}));
  life.device.capacityBytes = life.device.usedBytes;
  await expect(convert()).rejects.toMatchObject({ kind: 'full' });
  await life.check();
  life.device.capacityBytes = Number.MAX_SAFE_INTEGER;
  life.device.fault = ({ kind, file }) =>
    kind === 'write' && file.endsWith('.draft') ? new DiskError('full', 'injected') : null;
  await expect(convert()).rejects.toMatchObject({ kind: 'full' });
  expect([...life.device.files.keys()]).toHaveLength(2);
  await life.clock.wait(life.take());
  await life.check();
  life.device.fault = () => null;
  await convert();
  await life.clock.wait(life.take());
  await life.check();
});

it('writes little more than the guest, checkpoints included', async () => {
  const life = new Life('cost');
  await life.create(2);
  await life.start();
  let pages = 0;
  life.device.fault = ({ kind, file, offset, bytes }) => {
    const isChecksums = kind === 'write' && file.endsWith('.data') && offset >= sizeBytes;
    if (isChecksums) pages += Math.ceil((offset + bytes) / 4096) - Math.floor(offset / 4096);
    return null;
  };
  await life.clock.wait(life.work(500));
  expect(life.component.meta.proof?.start.generation).toBeGreaterThan(1);
  expect(pages / 500).toBeLessThan(1.1);
});
