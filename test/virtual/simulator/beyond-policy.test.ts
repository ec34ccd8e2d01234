// The exploration beyond the policy: its faults reach the middle of copies, and its invariant tells the last copy of a block
// from a spare one.

import { crc32 } from 'node:zlib';
import { expect, it } from 'vitest';
import { inOwnTurn, settlePromises } from '../../../src/platform/promises.ts';
import { readScenario } from '../../../src/scenario/read.ts';
import { writeScenario } from '../../../src/scenario/write.ts';
import { Invariants } from '../../../src/simulator/checkers/invariants.ts';
import { planBeyondPolicy } from '../../../src/simulator/explore/draw/beyond-policy.ts';
import { play } from '../../../src/simulator/run/script.ts';
import { createWorld, setUp } from '../../../src/simulator/run/set-up.ts';
import type { VirtualDisk } from '../../../src/simulator/world/disk/disk.ts';
import type { StoredFile } from '../../../src/simulator/world/disk/stored-file.ts';

const options = { settle: settlePromises(), crc32, log: null };

it('draws plans that a scenario file can hold', () => {
  for (let seed = 1; seed <= 20; seed += 1) {
    const { scenario } = planBeyondPolicy(seed);
    expect(readScenario(writeScenario(scenario)).steps).toEqual(scenario.steps);
  }
});

type Erase = (drive: VirtualDisk, file: StoredFile) => void;

/** Erases one of two replicas after `fault` has hit the other's drive, and returns the violations. */
function erasing(erase: Erase, fault: (other: VirtualDisk) => void): Promise<string[]> {
  const scenario = readScenario(`{
    name: two replicas, duration: 1s, cluster: { hosts: 3 },
    vms: [{ name: vm1, on: h1, components: [h1, h2, h3] }] }`);
  return inOwnTurn(() => {
    const workload = { intervalMs: 300, blocks: 4, hotBlocks: 1 };
    const world = createWorld(scenario, { ...options, workload });
    const invariants = new Invariants(world);
    invariants.watchLastCopies(world);
    play(setUp(world, scenario));
    world.advanceTo(1000);
    // Only data at rest can rot.
    world.machine('h2').disk.cutPower('keep');
    fault(world.machine('h2').disk);
    const { disk } = world.machine('h1');
    for (const [name, file] of disk.files) if (name.endsWith('.data')) erase(disk, file);
    return invariants.violations.map(({ invariant, text }) => `${invariant}: ${text}`);
  });
}

const remove: Erase = (drive, file) => drive.removed(file);

it.each<[string, Erase]>([
  ['deletes', remove],
  ['overwrites', (drive, file) => drive.admitWrite(file, file.name, 700, Uint8Array.of(1))],
  ['discards', (drive, file) => drive.discarded(file, 0, 4096)],
  ['cuts off', (drive, file) => drive.admitResize(file, 0)],
])('reports a host that %s a block whose other copy has rotted', async (how, erase) => {
  expect(await erasing(erase, (other) => other.corrupt(4))).toEqual([
    expect.stringContaining(`last-copy-kept: vm1 disk0: h1 ${how} the last copy of block 0`),
  ]);
});

it('counts a copy on a drive without power, and none on a dead drive', async () => {
  expect(await erasing(remove, () => {})).toEqual([]);
  expect(await erasing(remove, (other) => Object.assign(other, { isFailed: true }))).toHaveLength(
    1,
  );
});
