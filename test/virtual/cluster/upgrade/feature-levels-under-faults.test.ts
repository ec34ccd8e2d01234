// `cluster upgrade finish` amid crashes, partitions, rollbacks and a join, at moments that a seed chooses. Checked
// throughout: no host is at the new level while the last release could open the store of any member.

import { expect, it } from 'vitest';
import { thisBuild } from '../../../../src/model/feature-level.ts';
import { SeededRandom } from '../../../../src/simulator/world/random.ts';
import { type Cluster, lastRelease, type Machine } from '../../../support/cluster.ts';
import { seedCount } from '../../../support/effort.ts';
import { levelsOf, withLateHost } from '../../../support/upgrades.ts';

const seeds = seedCount(3, 15);

/** Watches the superblocks as they are written, independently of what the hosts report. */
function watchFloors(cluster: Cluster): (machine: Machine) => boolean {
  const floors = new Map<string, number>();
  cluster.world.observe({
    wrote({ name }, file, _offset, bytes) {
      const [, floor] = /"floor":(\d)/.exec(new TextDecoder().decode(bytes)) ?? [];
      if (/superblock\.[ab]$/.test(file)) floors.set(`${name}${file.at(-1)}`, Number(floor));
    },
  });
  return ({ name }) =>
    ['a', 'b'].every((copy) => floors.get(name + copy) === thisBuild.supportedLevel);
}

function restart({ virtual }: Machine, build = thisBuild): void {
  virtual.killDaemon();
  virtual.build = build;
  virtual.powerOn();
  virtual.startDaemon();
}

it.each(Array.from({ length: seeds }, (_, index) => index + 1))('seed %d', async (seed) => {
  const { cluster, join } = await withLateHost(seed);
  const { world, machines } = cluster;
  const random = new SeededRandom(seed).stream('upgrade faults');
  const pick = <T>(all: readonly T[]) => all[Math.floor(random.next() * all.length)] as T;
  const members = machines.slice(0, 3);
  const isLockedOut = watchFloors(cluster);
  for (const { virtual } of machines) virtual.config.levelWriteMs = random.next() * 4;

  let wasRaised = false;
  function assertInvariant(): void {
    wasRaised ||= levelsOf(cluster).includes(thisBuild.supportedLevel);
    if (!wasRaised) return;
    for (const member of members) {
      expect(isLockedOut(member), `${member.name} can be rolled back`).toBe(true);
      const runsOld = member.host !== null && member.virtual.build === lastRelease;
      expect(runsOld, `${member.name} runs the last release`).toBe(false);
    }
  }
  function run(ms: number, everyMs: number): Promise<void> {
    const endMs = cluster.now() + ms;
    const isOver = () => {
      assertInvariant();
      return cluster.now() >= endMs;
    };
    return cluster.until(isOver, ms + 1000, everyMs);
  }

  const finish = () => {
    const { host, virtual } = pick(members);
    if (virtual.build === thisBuild) host?.manager.upgrade.finish().catch(() => {});
  };
  const joinOldHost = () => {
    if (members.length === 3 && join(pick(members).name, lastRelease)) {
      members.push(cluster.machine('host-4'));
    }
  };
  const faults = [
    finish,
    () => pick(members).crash(),
    () => pick(members).killDaemon(),
    () => restart(pick(members)),
    () => restart(pick(members), lastRelease),
    () => {
      const machine = pick(members);
      machine.crash();
      restart(machine, lastRelease);
    },
    () => {
      const machine = pick(members);
      machine.killDaemon();
      machine.virtual.config.levelFile = 'damaged';
      restart(machine);
    },
    () => world.isolate(pick(['storage', 'ha', 'both'] as const), pick(members).name),
    () => world.block('both', pick(members).name, pick(members).name),
    () => world.heal('both'),
    joinOldHost,
  ];

  // Undisturbed, the steps of the upgrade take some 15 ms together.
  finish();
  if (random.next() < 0.25) joinOldHost();
  for (let count = 0; count < 4; count += 1) {
    await run(random.next() * 6, 0.5);
    pick(faults)();
  }
  for (let count = 0; count < 4; count += 1) {
    await run(random.next() * 3000, 20);
    pick(faults)();
  }
  await run(6000, 20);

  world.heal('both');
  for (const member of members) restart(member);
  await run(8000, 20);
  // An upgrade that had begun completes by itself.
  const { upgrade } = cluster.machine('host-1').manager;
  const { state } = await cluster.wait(upgrade.status());
  expect(['ready', 'complete']).toContain(state);
  await cluster.wait(upgrade.finish());
  await run(100, 20);
  expect(levelsOf(cluster).slice(0, members.length)).toEqual(
    members.map(() => thisBuild.supportedLevel),
  );
});
