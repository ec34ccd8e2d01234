// The journal keeps a map of small texts (`key=value`), as the acceptor keeps registers. Each test compares it with
// what was called back. Whatever the disk does, a reopened journal must show for every key a value that was given, and
// one at least as new as the last acknowledged one.

import { beforeEach, describe, expect, it } from 'vitest';
import { isLongRun } from '../../../test/support/effort.ts';
import { fc } from '../../../test/support/fast-check.ts';
import { SeededRandom } from '../../../test/support/seeded-random.ts';
import { SilentLog } from '../../../test/support/silent-log.ts';
import { TestDisk, VirtualClock } from '../../../test/support/virtual-ports.ts';
import { type HoldfastError, isError } from '../../model/errors.ts';
import { hostId } from '../../model/ids.ts';
import { DiskError } from '../../ports/disk.ts';
import { type Journal, type JournalBounds } from './journal.ts';
import { openJournal } from './open-journal.ts';
import { journalFile, slots } from './superblock.ts';

const folder = 'registers';
const text = (bytes: Uint8Array) => new TextDecoder().decode(bytes);
const bytes = (value: string) => new TextEncoder().encode(value);

class Bench {
  readonly clock = new VirtualClock();
  readonly disk = new TestDisk(this.clock);
  readonly log = new SilentLog();
  /** What the owner holds in memory in this run. */
  readonly state = new Map<string, number>();
  /** The greatest value per key that was acknowledged, or given, in any run. */
  readonly acknowledged = new Map<string, number>();
  readonly given = new Map<string, number>();
  journal!: Journal;
  #run = this.clock.process();
  #opened = 0;
  readonly bounds: Partial<JournalBounds>;

  constructor(bounds: Partial<JournalBounds> = {}) {
    this.bounds = { spareBytes: 0, ...bounds };
  }

  open(host = 'host-1'): Promise<Journal> {
    this.#opened += 1;
    return openJournal({
      disk: this.disk.attach(),
      folder,
      host: hostId(host),
      random: new SeededRandom(`${this.#opened}`),
      log: this.log,
      clock: this.#run,
      bounds: this.bounds,
    });
  }

  async start(): Promise<void> {
    this.#run.kill();
    this.#run = this.clock.process();
    this.state.clear();
    this.journal = await this.clock.wait(this.open());
    this.journal.begin(
      (entry) => {
        const [key, value] = text(entry).split('=') as [string, string];
        this.state.set(key, Number(value));
      },
      () => this.#live(),
    );
  }

  /** Starts while the power may fail again. Returns true if the journal came up. */
  async tryStart(limitMs = 1000): Promise<boolean> {
    let settled = false;
    let failure: unknown = null;
    this.start().then(
      () => {
        settled = true;
      },
      (error: unknown) => {
        settled = true;
        failure = error;
      },
    );
    await this.clock.until(() => settled || this.disk.isOff, limitMs);
    if (failure !== null) throw failure as Error;
    return settled;
  }

  put(key: string, done: (error: HoldfastError | null) => void = () => {}): number {
    const value = (this.given.get(key) ?? 0) + 1;
    this.given.set(key, value);
    this.state.set(key, value);
    this.journal.append(bytes(`${key}=${value}`), (error) => {
      if (error === null) {
        this.acknowledged.set(key, Math.max(value, this.acknowledged.get(key) ?? 0));
      }
      done(error);
    });
    return value;
  }

  async putAll(count: number, keys = 3): Promise<void> {
    for (let index = 0; index < count; index += 1) {
      this.put(`k${index % keys}`);
      await this.clock.run(1);
    }
  }

  spareBytes(): number {
    const names = [...this.disk.files.keys()].filter((name) => name.startsWith(`${folder}/spare`));
    return names.reduce((sum, name) => sum + this.disk.bytesOf(name).length, 0);
  }

  verify(): void {
    for (const [key, value] of this.acknowledged) {
      expect(this.state.get(key) ?? 0).toBeGreaterThanOrEqual(value);
    }
    for (const [key, value] of this.state)
      expect(value).toBeLessThanOrEqual(this.given.get(key) ?? 0);
  }

  async verifyAfterPowerCut(): Promise<void> {
    this.disk.cutPower('lose');
    await this.start();
    this.verify();
  }

  current(): string {
    return journalFile(folder, this.journal.superblock.state.journalGeneration);
  }

  *#live(): Iterable<Uint8Array> {
    for (const [key, value] of this.state) yield bytes(`${key}=${value}`);
  }
}

let bench: Bench;

/** Replaces the bench by a new one, whose journal is open. */
async function startAnew(bounds: Partial<JournalBounds> = {}): Promise<void> {
  bench = new Bench(bounds);
  await bench.start();
}

beforeEach(() => startAnew());

async function rejection(promise: Promise<unknown>): Promise<HoldfastError> {
  return bench.clock.wait(
    promise.then(
      () => expect.fail('was expected to fail'),
      (error: unknown) => error as HoldfastError,
    ),
  );
}

describe('group commit', () => {
  it('calls back only after the sync, and shares one sync among what collects meanwhile', async () => {
    const before = bench.disk.syncs;
    const done: string[] = [];
    bench.put('first', () => done.push('first'));
    for (let index = 0; index < 100; index += 1)
      bench.put(`k${index}`, () => done.push(`k${index}`));
    bench.clock.advance(0.4);
    expect(done).toEqual([]);
    bench.clock.advance(0.1);
    expect(done).toEqual(['first']);
    bench.clock.advance(1);
    expect(done.length).toBe(101);
    expect(bench.disk.syncs - before).toBe(2);
  });

  it('writes lazy entries with the next batch, at the close, or after a second', async () => {
    bench.journal.appendLazily(bytes('lazy=1'));
    bench.clock.advance(100);
    const before = bench.disk.syncs;
    bench.put('k');
    bench.clock.advance(10);
    expect(bench.disk.syncs - before).toBe(1);
    bench.clock.advance(1000);
    expect(bench.disk.syncs - before).toBe(1);
    bench.journal.appendLazily(bytes('alone=1'));
    bench.clock.advance(1100);
    expect(bench.disk.syncs - before).toBe(2);
    bench.journal.appendLazily(bytes('late=1'));
    await bench.clock.wait(bench.journal.close());
    const refused: unknown[] = [];
    bench.journal.append(bytes('x=1'), (error) => refused.push(error?.code));
    bench.clock.advance(1);
    expect(refused).toEqual(['stopped']);
    await bench.start();
    expect([...bench.state]).toEqual([
      ['lazy', 1],
      ['k', 1],
      ['alone', 1],
      ['late', 1],
    ]);
  });

  it('gives every opening a new incarnation and keeps the rest of the superblock', async () => {
    const first = bench.journal.superblock.state;
    await bench.clock.wait(bench.journal.superblock.update({ longestLeaseMs: 7000 }));
    bench.disk.cutPower('lose');
    await bench.start();
    const second = bench.journal.superblock.state;
    expect(second.store).toBe(first.store);
    expect(second.incarnation).toBeGreaterThan(first.incarnation);
    expect(second.longestLeaseMs).toBe(7000);
  });

  it('a new store does not begin with the numbers of the one that it replaces', async () => {
    const first = bench.journal.superblock.state;
    bench.disk.files.clear();
    bench.disk.cutPower('lose');
    await bench.start();
    const second = bench.journal.superblock.state;
    expect(second.store).not.toBe(first.store);
    expect(Math.abs(second.incarnation - first.incarnation)).toBeGreaterThan(1000);
  });
});

describe('loss of power', () => {
  it('keeps what was acknowledged, whatever happens to the un-synced writes', async () => {
    await fc.assert(
      fc.property(fc.integer(), fc.integer({ min: 0, max: 40 }), async (seed, appends) => {
        const random = new SeededRandom(seed);
        await startAnew({
          compactionBytes: 4096,
          compactionFactor: 2,
          batchBytes: 600,
        });
        for (let run = 0; run < 3; run += 1) {
          for (let index = 0; index < appends; index += 1) {
            bench.put(`k${random.below(5)}`);
            await bench.clock.run(random.next());
          }
          if (random.chance(0.2)) bench.disk.kill(random);
          else bench.disk.cutPower(random);
          await bench.start();
          bench.verify();
        }
      }),
      { numRuns: isLongRun ? 150 : 40 },
    );
  });

  it('is readable when the power goes at any byte of any file, also while it is being opened', async () => {
    // One run counts the bytes that are written in all. Then there is one run per power cut, at each byte.
    const life = async (): Promise<void> => {
      if (!(await bench.tryStart())) return;
      for (let index = 0; index < 14 && !bench.disk.isOff; index += 1) {
        bench.put(`k${index % 3}`);
        bench.put(`m${index % 2}`);
        await bench.clock.run(2);
      }
    };
    const bounds = { compactionBytes: 2048, compactionFactor: 1 };
    bench = new Bench(bounds);
    const cuts: number[] = [];
    bench.disk.fault = ({ kind, file, bytes }) => {
      // The rest of a superblock's block is padding.
      const end = kind === 'write' ? Math.min(bytes, file.includes('superblock') ? 520 : bytes) : 0;
      for (let at = 0; at < end; at += at % 512 < 48 ? 1 : 29) {
        cuts.push(bench.disk.writtenBytes + at);
      }
      return null;
    };
    await life();
    expect(bench.journal.superblock.state.journalGeneration).toBeGreaterThan(2);
    // Seven shares no factor with the moduli below, so the sample has each kind of loss.
    for (const cut of cuts.filter((_, index) => isLongRun || index % 7 === 0)) {
      bench = new Bench(bounds);
      bench.disk.cutPowerAfter(cut);
      await life();
      bench.disk.cutPower(cut % 2 === 0 ? 'keep' : new SeededRandom(cut));
      // The power fails once more during the recovery.
      bench.disk.cutPowerAfter(cut % 1400);
      await bench.tryStart();
      bench.disk.cutPower(cut % 3 === 0 ? new SeededRandom(cut) : 'keep');
      await bench.start();
      bench.verify();
      await bench.putAll(3);
      await bench.verifyAfterPowerCut();
    }
  });

  it('drops a torn end, says where, and wipes it', async () => {
    await bench.putAll(4);
    const size = bench.disk.bytesOf(bench.current()).length;
    for (let index = 0; index < 60; index += 1) bench.put(`long-key-number-${index}`);
    bench.disk.cutPowerAfter(700);
    bench.clock.advance(5);
    bench.disk.cutPower('keep');
    // Two batches: the first one short (whole), the second one torn.
    await bench.start();
    bench.verify();
    const line = bench.log.find('warn', 'torn');
    expect(line?.fields).toMatchObject({ file: bench.current(), offset: size + 512 });
    expect(bench.disk.bytesOf(bench.current()).length).toBe(size + 512);
  });
});

describe('damage', () => {
  it('is told from a torn end: file, offset and number of the batch', async () => {
    await bench.putAll(10);
    for (const offset of [3 * 512 + 4, 3 * 512 + 30, 3 * 512 + 35]) {
      bench.disk.cutPower('lose');
      bench.disk.damage(bench.current(), offset);
      const error = await rejection(bench.open());
      expect(isError(error, 'store-damaged')).toBe(true);
      expect(error.message).toContain(bench.current());
      expect(error.message).toContain('byte 1536');
      expect(error.message).toContain('batch 4 ');
      bench.disk.damage(bench.current(), offset);
    }
  });

  it('is noticed even where only a torn batch follows, by its header', async () => {
    await bench.putAll(2);
    for (let index = 0; index < 200; index += 1) bench.put(`long-key-number-${index}`);
    await bench.clock.run(0.6);
    bench.disk.cutPowerAfter(1000);
    bench.clock.advance(5);
    bench.disk.cutPower('keep');
    bench.disk.damage(bench.current(), 2 * 512 + 33);
    expect((await rejection(bench.open())).code).toBe('store-damaged');
  });

  it('of the last batch is noticed after an orderly end', async () => {
    await bench.putAll(3);
    await bench.clock.wait(bench.journal.close());
    bench.disk.damage(bench.current(), 2 * 512 + 33);
    expect((await rejection(bench.open())).message).toContain('batch 3 ');
  });

  it('of any single byte never makes the journal serve what was not acknowledged as such', async () => {
    await fc.assert(
      fc.property(fc.nat(), fc.integer({ min: 1, max: 255 }), async (position, mask) => {
        await startAnew();
        await bench.putAll(8);
        bench.disk.cutPower('lose');
        const name = bench.current();
        const size = bench.disk.bytesOf(name).length;
        const offset = position % size;
        bench.disk.damage(name, offset, mask);
        const opened = await bench.clock.wait(
          bench.start().then(
            () => true,
            (error: unknown) => {
              expect(isError(error, 'store-damaged')).toBe(true);
              return false;
            },
          ),
        );
        if (!opened) return;
        // The damage was not noticed: it hit the padding, or the very last batch, which then looks torn.
        if (offset < size - 512) bench.verify();
      }),
      { numRuns: isLongRun ? 100 : 25 },
    );
  });

  it.each(slots)('of the place of %s is mended by the next start', async (copy) => {
    await bench.putAll(2);
    bench.disk.cutPower('lose');
    let isBad = true;
    // To write a part of a block, the kernel reads the rest of it first.
    bench.disk.fault = ({ kind, file, bytes }) => {
      if (file !== `${folder}/${copy}` || (kind !== 'read' && kind !== 'write')) return null;
      if (kind === 'write' && bytes >= 4096) isBad = false;
      return isBad ? new DiskError('failed', 'injected') : null;
    };
    await bench.start();
    bench.verify();
    expect(isBad).toBe(false);
  });

  it.each([1, 2, 3])(
    'of one superblock copy is survived; of both it is not (start %d)',
    async (starts) => {
      for (const copy of slots) {
        // What a start adds to the incarnation is random, so it may be greater by luck.
        for (let times = 0; times < 5; times += 1) {
          bench = new Bench();
          for (let start = 0; start < starts + times; start += 1) {
            await bench.start();
            await bench.putAll(2);
            bench.disk.cutPower('lose');
          }
          const { incarnation } = bench.journal.superblock.state;
          bench.disk.damage(`${folder}/${copy}`, 20);
          await bench.start();
          bench.verify();
          expect(bench.journal.superblock.state.incarnation).toBeGreaterThan(incarnation);
        }
      }
      await startAnew();
      bench.disk.cutPower('lose');
      bench.disk.damage(`${folder}/superblock.a`, 20);
      bench.disk.damage(`${folder}/superblock.b`, 20);
      expect((await rejection(bench.open())).code).toBe('store-damaged');
    },
  );

  it.each(['a', 'b'])(
    'of superblock copy %s is survived after the journal was compacted',
    async (copy) => {
      await startAnew({ compactionBytes: 4096 });
      await bench.putAll(100);
      expect(bench.journal.superblock.state.journalGeneration).toBeGreaterThan(2);
      await bench.clock.run(100);
      bench.disk.cutPower('lose');
      bench.disk.damage(`${folder}/superblock.${copy}`, 20);
      await bench.start();
      bench.verify();
    },
  );

  it('does not count a store that was emptied in use: the next start creates a new one', async () => {
    await bench.putAll(2);
    const { store } = bench.journal.superblock.state;
    bench.disk.files.clear();
    await bench.clock.wait(bench.journal.close());
    // A superblock without its journal would be taken for damage.
    expect([...bench.disk.files.keys()]).toEqual([]);

    await bench.start();
    // The old id must not come back: other hosts would count on the votes that the store has lost.
    const { store: newStore } = bench.journal.superblock.state;
    expect(newStore).not.toBe(store);
    expect(bench.state.size).toBe(0);

    const value = bench.put('new');
    await bench.clock.run(100);
    await bench.start();
    expect(bench.journal.superblock.state.store).toBe(newStore);
    expect([...bench.state]).toEqual([['new', value]]);
  });

  it('refuses everything once it is found to be removed', async () => {
    await bench.putAll(2);
    await bench.clock.wait(bench.journal.assertExists());
    bench.disk.files.clear();
    const error = await bench.clock.wait(bench.journal.assertExists().catch((error) => error));
    expect(error.code).toBe('store-damaged');
    expect(bench.journal.failure).toBe(error);
  });

  it('finds out that it was removed also where a compaction has come first', async () => {
    await startAnew({ compactionBytes: 2048, compactionFactor: 1 });
    await bench.putAll(2);
    const { disk } = bench;
    disk.files.clear();
    await bench.putAll(12);
    const error = await bench.clock.wait(bench.journal.assertExists().catch((error) => error));
    expect([...disk.files.keys()]).toEqual([]);
    expect(error?.code).toBe('store-damaged');
  });

  it('is a journal without superblock, and a superblock without its journal', async () => {
    await bench.putAll(2);
    bench.disk.cutPower('lose');
    const journal = bench.disk.files.get(bench.current());
    bench.disk.files.delete(bench.current());
    expect((await rejection(bench.open())).message).toContain('is missing');
    bench.disk.files.clear();
    bench.disk.files.set(bench.current(), journal as NonNullable<typeof journal>);
    expect((await rejection(bench.open())).code).toBe('store-damaged');
  });

  it('the store of another host is refused', async () => {
    bench.disk.cutPower('lose');
    const error = await rejection(bench.open('host-2'));
    expect(error.code).toBe('bad-request');
    expect(error.message).toContain('belongs to host host-1');
  });
});

describe('a device that fails', () => {
  it('full: refuses, acknowledges nothing of the batch, and goes on when there is space', async () => {
    await bench.putAll(2);
    bench.disk.capacityBytes = bench.disk.usedBytes + 100;
    const errors: unknown[] = [];
    bench.put('k0', (error) => errors.push(error?.code));
    bench.put('k1', (error) => errors.push(error?.code));
    await bench.clock.run(10);
    expect(errors).toEqual(['disk-full', 'disk-full']);
    bench.disk.capacityBytes = Number.POSITIVE_INFINITY;
    await bench.putAll(2);
    expect(bench.acknowledged.get('k0')).toBe(3);
    await bench.verifyAfterPowerCut();
  });

  it('full by what others wrote: goes on in the space that is its own, and has that again later', async () => {
    const spareBytes = 256 * 1024;
    await startAnew({ spareBytes });
    await bench.clock.run(601_000);
    expect(bench.spareBytes()).toBe(spareBytes);
    bench.disk.capacityBytes = bench.disk.usedBytes;
    await bench.putAll(200);
    expect(bench.acknowledged.get('k0')).toBe(67);
    expect(bench.spareBytes()).toBeLessThan(spareBytes);
    await bench.verifyAfterPowerCut();
    bench.disk.capacityBytes = Number.POSITIVE_INFINITY;
    await bench.clock.run(601_000);
    expect(bench.spareBytes()).toBeGreaterThanOrEqual(spareBytes);
  });

  it('full, and takes nothing even in its old place, as Btrfs below a snapshot: opens with the space that is its own', async () => {
    const spareBytes = 1024 * 1024;
    await startAnew({ spareBytes });
    await bench.clock.run(601_000);
    await bench.putAll(2);
    const fullBytes = bench.spareBytes() - 300 * 1024;
    bench.disk.fault = ({ kind }) =>
      kind === 'write' && bench.spareBytes() > fullBytes ? new DiskError('full', 'no space') : null;
    await bench.verifyAfterPowerCut();
    expect(bench.spareBytes()).toBe(spareBytes / 2);
  });

  it('full, and guests wait for space: what it does not need itself of its own stays its own', async () => {
    await startAnew({ spareBytes: 256 * 1024 });
    await bench.clock.run(601_000);
    for (let times = 0; times < 200; times += 1) {
      bench.disk.capacityBytes = bench.disk.usedBytes;
      await bench.putAll(1);
    }
    expect(bench.acknowledged.get('k0')).toBe(200);
  });

  it.each([
    ['full', 'disk-full'],
    ['failed', 'disk-error'],
  ] as const)(
    '%s while the store is made or opened: told as that, whatever met it',
    async (kind, code) => {
      bench = new Bench();
      /** Lets each operation of a start fail in turn, until one start needs no more of them. */
      async function startWithFaults(): Promise<number> {
        for (let last = 1; ; last += 1) {
          let count = 0;
          bench.disk.fault = () => {
            count += 1;
            return count === last ? new DiskError(kind, 'it does not work') : null;
          };
          const error = await bench.clock.wait(
            bench.open().then(
              () => null,
              (why: unknown) => why,
            ),
          );
          bench.disk.fault = () => null;
          if (count < last) return last;
          if (error !== null) expect(error).toMatchObject({ code });
          bench.disk.cutPower('lose');
        }
      }
      expect(await startWithFaults()).toBeGreaterThan(10);
      await bench.start();
      await bench.putAll(2);
      bench.disk.cutPower('lose');
      expect(await startWithFaults()).toBeGreaterThan(10);
      await bench.start();
      bench.verify();
    },
  );

  it('full during a compaction: the old journal goes on, and the compaction is made later', async () => {
    await startAnew({ compactionBytes: 2048, compactionFactor: 1 });
    bench.disk.fault = ({ kind, file }) =>
      kind === 'write' && file === journalFile(folder, 2)
        ? new DiskError('full', 'no space')
        : null;
    await bench.putAll(12);
    expect(bench.current()).not.toBe(journalFile(folder, 2));
    expect(bench.journal.superblock.state.journalGeneration).toBeGreaterThan(2);
    await bench.verifyAfterPowerCut();
  });

  it('a failed sync: everything is refused until the restart, and what was read then is durable', async () => {
    await bench.putAll(2);
    bench.disk.fault = ({ kind }) =>
      kind === 'sync' ? new DiskError('failed', 'I/O error') : null;
    const errors: unknown[] = [];
    bench.put('k0', (error) => errors.push(error?.code));
    bench.put('k1', (error) => errors.push(error?.code));
    await bench.clock.run(5);
    bench.disk.fault = () => null;
    bench.put('k2', (error) => errors.push(error?.code));
    await bench.clock.run(5);
    expect(errors).toEqual(['disk-error', 'disk-error', 'disk-error']);
    expect(bench.journal.failure?.code).toBe('disk-error');
    // The daemon restarts; the kernel still shows the batch whose sync failed.
    bench.disk.kill('keep');
    await bench.start();
    expect(bench.state.get('k0')).toBe(2);
    for (const [key, value] of bench.state) bench.acknowledged.set(key, value);
    await bench.putAll(2);
    await bench.verifyAfterPowerCut();
  });

  it('a failed sync of the superblock leaves one good copy on the disk', async () => {
    for (let failing = 1; failing <= 4; failing += 1) {
      await startAnew();
      const first = bench.journal.superblock.state.incarnation;
      await bench.putAll(2);
      let syncs = 0;
      bench.disk.fault = ({ kind, file }) => {
        if (kind !== 'sync' || !file.includes('superblock')) return null;
        syncs += 1;
        return syncs === failing ? new DiskError('failed', 'I/O error') : null;
      };
      for (let change = 0; change < 5; change += 1) {
        await bench.clock.wait(
          bench.journal.superblock.update({ longestLeaseMs: change }).catch(() => {}),
        );
      }
      bench.disk.fault = () => null;
      bench.disk.kill('keep');
      await bench.start();
      bench.disk.cutPower(new SeededRandom(failing));
      await bench.start();
      bench.verify();
      expect(bench.journal.superblock.state.incarnation).toBeGreaterThan(first);
    }
  });

  it('the incarnation never goes back, also if the power goes after a failed sync', async () => {
    for (let cut = 0; cut < 1600; cut += 37) {
      await startAnew();
      bench.disk.cutPower('lose');
      await bench.start();
      const second = bench.journal.superblock.state.incarnation;
      bench.disk.fault = ({ kind }) => (kind === 'sync' ? new DiskError('failed', 'I/O') : null);
      await bench.clock.wait(
        bench.journal.superblock.update({ longestLeaseMs: 1 }).catch(() => {}),
      );
      bench.disk.fault = () => null;
      // The daemon restarts on what the kernel still shows, and the power fails during that.
      bench.disk.kill('keep');
      bench.disk.cutPowerAfter(cut);
      const opened = await bench.tryStart();
      const least = opened ? bench.journal.superblock.state.incarnation : second;
      bench.disk.cutPower('keep');
      await bench.start();
      expect(bench.journal.superblock.state.incarnation).toBeGreaterThan(least);
    }
  });
});

describe('a compaction', () => {
  it('bounds the file, loses no append made meanwhile, and delays none for long', async () => {
    await startAnew({
      compactionBytes: 64 * 1024,
      compactionFactor: 2,
      batchBytes: 4096,
    });
    let slowestMs = 0;
    let acknowledged = 0;
    for (let index = 0; index < 3000; index += 1) {
      const beganMs = bench.clock.now();
      bench.put(`key-${index % 100}-${'x'.repeat(50)}`, (error) => {
        expect(error).toBe(null);
        acknowledged += 1;
        slowestMs = Math.max(slowestMs, bench.clock.now() - beganMs);
      });
      await bench.clock.run(0.3);
    }
    await bench.clock.run(20);
    expect(acknowledged).toBe(3000);
    expect(bench.journal.superblock.state.journalGeneration).toBeGreaterThan(5);
    expect(bench.disk.usedBytes).toBeLessThan(80 * 1024);
    // An append waits at most for the sync of its own batch, two at the end of the compaction and one of the
    // superblock.
    expect(slowestMs).toBeLessThan(4);
    await bench.verifyAfterPowerCut();
    expect(bench.state.size).toBe(100);
  });
});
