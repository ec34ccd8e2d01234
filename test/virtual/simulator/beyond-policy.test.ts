// The exploration beyond the policy: its faults reach the middle of copies, and its invariant tells the last copy of a block
// from a spare one.

import { readFileSync } from 'node:fs';
import { crc32 } from 'node:zlib';
import { expect, it } from 'vitest';
import { inOwnTurn, settlePromises } from '../../../src/platform/promises.ts';
import { readScenario } from '../../../src/scenario/read.ts';
import { writeScenario } from '../../../src/scenario/write.ts';
import { Invariants } from '../../../src/simulator/checkers/invariants.ts';
import { planBeyondPolicy } from '../../../src/simulator/explore/draw/beyond-policy.ts';
import { explore } from '../../../src/simulator/explore/explore-run.ts';
import { copyKinds } from '../../../src/simulator/explore/fault-points/copies.ts';
import { play } from '../../../src/simulator/run/script.ts';
import { createWorld, setUp } from '../../../src/simulator/run/set-up.ts';
import type { VirtualDisk } from '../../../src/simulator/world/disk/disk.ts';
import type { StoredFile } from '../../../src/simulator/world/disk/stored-file.ts';
import { firstOf } from '../../support/effort.ts';

const options = { settle: settlePromises(), crc32, log: null };

it('draws plans that a scenario file can hold', () => {
  for (let seed = 1; seed <= 20; seed += 1) {
    const { scenario } = planBeyondPolicy(seed);
    expect(readScenario(writeScenario(scenario)).steps).toEqual(scenario.steps);
  }
});

/** Each has failed, or finds a planted bug. A change to the product may change what a seed does. */
const seeds: [seed: number, what: string][] = [
  [5, 'a replica that is dropped has the only good copy of a block'],
  [8084, 'a damaged page of the head file lets rot pass for a torn write'],
  [30, 'the target of a resync has the only good copy of a block'],
  [134, 'the newest writes are only on an unfinished replica'],
  [418, 'most blocks are only on a replica without a head file'],
  [26, 'a block is restored from a retired replica'],
  [161, 'the source of a rebuild takes rot for torn writes'],
  [370, 'the last replica has rotted and lost its checksums'],
  [458, 'a bad block looks torn after a power cut'],
  [1018, 'the last replica has lost a page of its log'],
  [1097, 'the data file of the last replica is cut'],
  [7043, 'rot that looks torn is copied to a new layout'],
  [7161, 'the only voter is lost in a drain, and all hosts restart'],
  [7307, 'a block is known to be bad before a power cut'],
  [7626, 'the right bytes of blocks without checksums are on two hosts'],
  [8020, 'the last replica has rotted, and a bit of its head file has flipped'],
];

it.each(firstOf(5, seeds))('finds nothing in seed %i, where %s', async (seed) => {
  const run = await inOwnTurn(() => explore(planBeyondPolicy(seed), options));
  expect([...run.violations, ...run.livenessProblems]).toEqual([]);
});

it('aims faults at the middle of each kind of copy', async () => {
  const missed = new Set(copyKinds);
  for (let seed = 1; seed <= 20 && missed.size > 0; seed += 1) {
    const { midCopy } = await inOwnTurn(() =>
      explore(planBeyondPolicy(seed), { ...options, skipsRecovery: true }),
    );
    for (const kind of copyKinds) if (midCopy[kind] > 0) missed.delete(kind);
  }
  expect([...missed]).toEqual([]);
});

it('says for each exception of the guarantee what the checks allow', () => {
  const rowsAfter = (file: string, opening: string, row: RegExp): number => {
    const [, rest = ''] = readFileSync(file, 'utf8').split(opening);
    return rest.split('\n\n')[1]?.match(row)?.length ?? 0;
  };
  const exceptions = rowsAfter('docs/reference/failures.md', 'has these exceptions:', /^- /gm);
  expect(exceptions).toBeGreaterThan(0);
  expect(rowsAfter('docs/internals/simulator.md', 'and no others:', /^\| /gm) - 1).toBe(exceptions);
});

type Erase = (drive: VirtualDisk, file: StoredFile) => void;

/** Erases one of two replicas after `fault` has hit the other's drive, and returns the violations. */
function erasing(erase: Erase, fault: (other: VirtualDisk) => void): Promise<string[]> {
  const scenario = readScenario(`{
    name: two replicas, duration: 1s, cluster: { hosts: 3 },
    vms: [{ name: vm1, on: h1, storageHosts: [h1, h2, h3] }] }`);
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
