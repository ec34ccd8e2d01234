// One device has a place that never takes a write, while writers begin anew and hosts restart. In the end everything is
// served.

import { expect, it } from 'vitest';
import { DiskError } from '../../../../src/ports/disk.ts';
import { DiskInHand } from '../../../support/disk-in-hand.ts';
import { seedCount } from '../../../support/effort.ts';
import { SeededRandom } from '../../../support/seeded-random.ts';
import { haveRegionsOf } from '../../../support/small-regions.ts';

const blocks = 6;
const block = 4096;
haveRegionsOf(block);
const firstSeed = Number(process.env['SEED'] ?? 0);

function spoil(disk: DiskInHand, number: number, random: SeededRandom): void {
  const device = disk.world.disk(disk.host(number));
  const { latencyMs } = device;
  const place = random.below(4) * block;
  const kind = random.pick(['full', 'failed'] as const);
  const takesMs = random.pick([1, 50, 1500, 7000]);
  const isIt = (one: Parameters<typeof latencyMs>[0]) =>
    one.kind === 'write' &&
    one.file.endsWith('.data') &&
    one.offset <= place &&
    one.offset + one.bytes > place;
  device.fault = (one) => (isIt(one) ? new DiskError(kind, 'injected') : null);
  device.latencyMs = (one) => (isIt(one) ? takesMs : latencyMs(one));
}

function befall(disk: DiskInHand, copies: number, random: SeededRandom): void {
  const { world } = disk;
  const host = disk.host(1 + random.below(copies));
  if (random.chance(0.3)) world.open(random.pick([...world.running.keys()]));
  else if (world.running.has(host)) world.crash(host, false);
  else world.startHost(host);
}

/** Returns what does not end. */
async function live(seed: number): Promise<string> {
  const random = new SeededRandom(seed);
  const copies = random.pick([2, 2, 3]);
  const disk = await DiskInHand.open({ seed, hosts: 4, copies }, random.pick([1, copies + 1]));
  const { world } = disk;
  await world.clock.until(() => disk.opened !== null, 20_000);
  await disk.writeAndFlush(7, 0, { length: blocks * block });
  spoil(disk, 1 + random.below(copies), random);
  const anywhere = () => random.below(blocks) * block;
  for (let step = 0; step < 12; step += 1) {
    if (world.session === null) world.open(random.pick([...world.running.keys()]));
    else if (random.chance(0.4)) befall(disk, copies, random);
    else if (random.chance(0.5)) void disk.write(10 + step, anywhere());
    else void (random.chance(0.7) ? disk.read(anywhere()) : disk.flush());
    await disk.run(random.pick([1, 20, 100, 1000, 3000]));
  }
  for (const host of world.hosts) if (!world.running.has(host)) world.startHost(host);
  await disk.run(3000);
  for (let tries = 0; tries < 20 && world.session?.disk == null; tries += 1) {
    world.open(disk.host(4));
    await disk.run(5000);
  }
  await disk.run(200_000);
  const left = new Set(['write', 'flush']);
  void disk.write(99, 5 * block).then(() => left.delete('write'));
  void disk.flush().then(() => left.delete('flush'));
  for (let at = 0; at < blocks; at += 1) {
    left.add(`read ${at}`);
    void disk.read(at * block).then(() => left.delete(`read ${at}`));
  }
  await disk.run(60_000);
  return [...left, ...world.oracle.problems].join(', ');
}

it('a place that a device does not take for good costs no more than that', async () => {
  const problems: string[] = [];
  const count = seedCount(12, 60);
  for (let seed = firstSeed; seed < firstSeed + count; seed += 1) {
    const problem = await live(seed);
    if (problem !== '') problems.push(`seed ${seed}: ${problem}`);
  }
  expect(problems).toEqual([]);
});
