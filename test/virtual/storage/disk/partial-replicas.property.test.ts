// A disk with partial replicas under random faults, against an oracle of what its reads may return.

import { describe, expect, it } from 'vitest';
import type { HostId } from '../../../../src/model/ids.ts';
import { components } from '../../../../src/model/record.ts';
import { DiskWorld, type DiskWorldOptions } from '../../../support/disk-world.ts';
import { seedCount } from '../../../support/effort.ts';
import { addPartial } from '../../../support/partial-replicas.ts';
import { haveRegionsOf } from '../../../support/small-regions.ts';

function use(world: DiskWorld): void {
  for (let burst = world.random.below(3); burst >= 0; burst -= 1) {
    const dice = world.random.next();
    if (dice < 0.35) world.write(world.random.chance(0.1));
    else if (dice < 0.5) world.zero();
    else if (dice < 0.85) world.read(dice < 0.55);
    else world.flush();
  }
}

/** Does what repair would, and also gives partial replicas to replicas that are in sync, as before a planned stop. */
function repair(world: DiskWorld): void {
  const { record, random, hosts } = world;
  const { mirrors } = record.blueprint;
  const spare = hosts.slice(mirrors.length).filter((host) => world.running.has(host));
  for (const stripe of mirrors[0]?.stripes.keys() ?? []) {
    const replicas = mirrors.flatMap(({ stripes }) => stripes[stripe] ?? []);
    const absent = replicas.filter(({ id }) => !record.inSync.includes(id));
    const partial = record.partials?.find((one) => one.stripe === stripe);
    if (partial !== undefined) {
      if (record.inSync.includes(partial.base) && random.chance(absent.length > 0 ? 1 : 0.1))
        world.session?.disk?.removePartial(partial.id, 'unwanted').catch(() => undefined);
    } else if (spare.length > 0 && (absent.length > 0 || random.chance(0.2))) {
      const base = random.pick(absent.length > 0 ? absent : replicas);
      addPartial(world, random.pick(spare), base.host, stripe).catch(() => undefined);
    }
  }
}

function trouble(world: DiskWorld, cuts: [HostId, HostId][]): void {
  const { random, record, session } = world;
  const dice = random.next();
  const host = random.pick(world.hosts);
  const replicas = components(record.blueprint);
  const [last] = replicas.filter(({ id }) => record.inSync.includes(id));
  if (last !== undefined && record.partials?.[0]?.isComplete && dice < 0.3) {
    if (world.running.has(last.host)) world.crash(last.host, random.chance(0.7));
    for (const one of replicas)
      if (one.host !== last.host && !world.running.has(one.host)) world.startHost(one.host);
  } else if (!world.running.has(host)) {
    if (!replicas.some((one) => one.host === host) || random.chance(0.2)) world.startHost(host);
  } else if (dice < 0.4) world.changeTrouble = random.pick([0, 0, 0, 0.4]);
  else if (dice < 0.45) session?.setGate(!session.isOpen);
  else if (dice < 0.55) for (const cut of cuts.splice(0)) world.network.healBothWays(...cut);
  else if (dice < 0.7) world.open(host);
  else if (dice < 0.9) world.crash(host, random.chance(0.6));
  else if (session !== null && session.host !== host) {
    world.note(`cut ${host} from the writer`);
    world.network.cutBothWays(host, session.host);
    cuts.push([host, session.host]);
  }
}

async function live(world: DiskWorld): Promise<string | null> {
  const { random, clock, oracle } = world;
  const cuts: [HostId, HostId][] = [];
  await world.start();
  world.slowestMs = random.pick([1, 10, 100]);
  for (let step = 0; step < 150 && oracle.problems.length === 0; step += 1) {
    const dice = random.next();
    if (world.session === null && dice < 0.6) world.open(random.pick(world.hosts));
    else if (dice < 0.6) use(world);
    else if (dice < 0.8) repair(world);
    else trouble(world, cuts);
    await clock.run(random.next() * random.pick([0.5, 10, 100, 1000, 2000]));
  }
  world.note('all faults end');
  for (const cut of cuts) world.network.healBothWays(...cut);
  world.changeTrouble = 0;
  for (const host of world.hosts) if (!world.running.has(host)) world.startHost(host);
  world.session?.setGate(true);
  await clock.run(5000);
  const pending = world.session?.pending ?? 0;
  if (pending > 0) return `${pending} requests hang`;
  for (const host of world.hosts) {
    world.open(host);
    await clock.until(() => world.session?.disk != null && world.isWhole(), 10_000);
    world.read(true);
    await clock.run(500);
  }
  return oracle.problems[0] ?? world.difference();
}

async function survey(make: (seed: number) => DiskWorldOptions): Promise<void> {
  const problems: string[] = [];
  const only = process.env['SEED'];
  let merges = 0;
  for (let seed = 0; seed < seedCount(5, 40); seed += 1) {
    if (only !== undefined && String(seed) !== only) continue;
    const world = new DiskWorld(make(seed));
    const problem = await live(world).catch((error: unknown) => String((error as Error).stack));
    if (problem !== null) problems.push(`seed ${seed}: ${problem}`);
    if (problem !== null && only !== undefined) console.log(world.trace.join('\n'));
    merges += world.trace.filter((line) => line.includes('partialMerged')).length;
  }
  expect(problems).toEqual([]);
  expect(merges).toBeGreaterThan(0);
}

describe('a disk with partial replicas, under random faults', () => {
  haveRegionsOf(16_384);
  const sizeBytes = 64 * 1024;

  it('serves nothing stale and ends with equal replicas', () =>
    survey((seed) => ({ seed: `partial ${seed}`, hosts: 3 + (seed % 2), sizeBytes })));

  it('does so with two stripes, or three replicas', () =>
    survey((seed) => ({
      seed: `wide partial ${seed}`,
      hosts: 4,
      sizeBytes,
      ...(seed % 2 === 0 ? { stripes: 2, stripeBytes: 16_384 } : { copies: 3 }),
    })));
});
