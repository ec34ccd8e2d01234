// Drives that fail at some places for some time, and need long to say so, under a disk in use whose hosts are
// restarted. Each read returns what was written, or an error, and every request ends.

import { expect, it } from 'vitest';
import { DiskError } from '../../../../src/ports/disk.ts';
import { DiskInHand } from '../../../support/disk-in-hand.ts';
import { seedCount } from '../../../support/effort.ts';
import { SeededRandom } from '../../../support/seeded-random.ts';

const blocks = 24;
const sectorsPerBlock = 8;
const sectorBytes = 512;
const blockBytes = sectorsPerBlock * sectorBytes;
const firstSeed = Number(process.env['SEED'] ?? 0);

class User {
  readonly disk: DiskInHand;
  readonly random: SeededRandom;
  /** What each sector holds. */
  readonly #held = Array.from({ length: blocks * sectorsPerBlock }, () => 7);
  readonly #busy = new Set<number>();
  pending = 0;
  wrong: string | null = null;

  constructor(disk: DiskInHand, random: SeededRandom) {
    this.disk = disk;
    this.random = random;
  }

  #begin(): () => void {
    this.pending += 1;
    return () => {
      this.pending -= 1;
    };
  }

  flush(): void {
    this.disk.opened?.flush(this.#begin());
  }

  /** Reads or writes some sectors or whole blocks where no request is in flight. */
  use(): void {
    const { random } = this;
    const isWhole = random.chance(0.5);
    const at = random.below(this.#held.length);
    const start = isWhole ? at - (at % sectorsPerBlock) : at;
    const length = isWhole ? sectorsPerBlock * (1 + random.below(2)) : 1 + random.below(4);
    const sectors = [...this.#held.keys()].slice(start, start + length);
    if (sectors.some((one) => this.#busy.has(one))) return;
    for (const one of sectors) this.#busy.add(one);
    const ended = this.#begin();
    const free = () => {
      for (const one of sectors) this.#busy.delete(one);
      ended();
    };
    const [offset, bytes] = [start * sectorBytes, sectors.length * sectorBytes];
    if (random.chance(0.5)) {
      const value = 1 + random.below(250);
      const done = () => {
        for (const one of sectors) this.#held[one] = value;
        free();
      };
      this.disk.opened?.write(offset, new Uint8Array(bytes).fill(value), random.chance(0.1), done);
    } else {
      this.disk.opened?.read(offset, bytes, (error, found) => {
        if (error === null) this.#compare(sectors, found);
        free();
      });
    }
  }

  #compare(sectors: readonly number[], found: Uint8Array): void {
    for (const [index, sector] of sectors.entries()) {
      const value = found[index * sectorBytes];
      const held = this.#held[sector];
      if (value !== held) this.wrong ??= `sector ${sector} holds ${value}, not ${held}`;
    }
  }
}

/** Gives a drive trouble at a random place, or none at all. The returned function ends it. */
function trouble(disk: DiskInHand, number: number, random: SeededRandom): () => void {
  const device = disk.world.disk(disk.host(number));
  const { fault, latencyMs } = device;
  const kinds = random.pick([['read'], ['write'], ['read', 'write'], ['sync']]);
  const start = random.below(blocks) * blockBytes;
  const end = start + (1 + random.below(6)) * blockBytes;
  const takesMs = random.pick([5, 800, 1500, 3000, 7000]);
  const isOnlySlow = random.chance(0.2);
  type Operation = Parameters<typeof latencyMs>[0];
  const isIt = ({ kind, file, offset, bytes }: Operation) =>
    file.endsWith('.data') &&
    kinds.includes(kind) &&
    (kind === 'sync' || (offset < end && offset + bytes > start));
  device.fault = (one) => (!isOnlySlow && isIt(one) ? new DiskError('failed', 'injected') : null);
  device.latencyMs = (one) => (isIt(one) ? takesMs : latencyMs(one));
  return () => Object.assign(device, { fault, latencyMs });
}

async function live(seed: number): Promise<string | null> {
  const random = new SeededRandom(seed);
  const disk = await DiskInHand.open({ sizeBytes: 4 * 2 ** 20, seed }, 3);
  const { world } = disk;
  await world.clock.until(() => disk.opened !== null, 50_000);
  await disk.writeAndFlush(7, 0, { length: blocks * blockBytes });
  const user = new User(disk, random);
  const ends = new Map<number, () => void>();
  const restart = async (number: number, hasPower: boolean) => {
    world.crash(disk.host(number), !hasPower);
    for (let times = random.below(12); times > 0; times -= 1) user.use();
    await disk.run(random.pick([1, 50, 300, 1000, 20_000]));
    world.startHost(disk.host(number));
  };
  for (let round = 0; round < 60 && user.wrong === null && !disk.hasLostWrites; round += 1) {
    const number = 1 + random.below(2);
    if (random.chance(0.3)) {
      ends.get(number)?.();
      ends.delete(number);
      if (random.chance(0.6)) ends.set(number, trouble(disk, number, random));
    }
    for (let times = random.below(12); times > 0; times -= 1) user.use();
    if (random.chance(0.3)) user.flush();
    await disk.run(random.pick([1, 10, 100, 1000, 5000, 20_000]));
    if (random.chance(0.2))
      await restart(number, world.record.inSync.length < 2 || random.chance(0.7));
  }
  for (const end of ends.values()) end();
  await disk.run(900_000);
  // Two drives were in trouble at once. What is lost then is reported, and nothing is promised about the rest.
  if (disk.hasLostWrites) return null;
  for (let times = 0; times < 400; times += 1) {
    user.use();
    if (times % 20 === 0) await disk.run(500);
  }
  await disk.run(60_000);
  if (user.wrong !== null) return user.wrong;
  if (user.pending > 0) return `${user.pending} requests do not end`;
  return world.record.inSync.length < 2 ? `in sync are only ${world.record.inSync.join()}` : null;
}

it('no request hangs, and nothing wrong is read, whatever drives are slow to refuse', async () => {
  const more = seedCount(2);
  // The first two seeds are regression cases.
  const seeds = [336, 545, ...Array.from({ length: more }, (_, index) => firstSeed + index)];
  const problems: string[] = [];
  for (const seed of seeds) {
    const problem = await live(seed);
    if (problem !== null) problems.push(`seed ${seed}: ${problem}`);
  }
  expect(problems).toEqual([]);
});
