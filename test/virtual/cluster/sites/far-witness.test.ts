// A witness behind 200 ms, a line of 2 Mbit/s and a tunnel that drops large frames slows no guest and blocks no failover.

import { describe, expect, it } from 'vitest';
import { Cluster, MiB } from '../../../support/cluster.ts';
import { firstOf } from '../../../support/effort.ts';

const disks = [{ sizeBytes: MiB }];

/** Hosts h1, h2 and so on at these sites. The last is the witness, and all its connections share one line. */
async function withFarWitness(sites: readonly string[], writeIntervalMs = 500): Promise<Cluster> {
  const witness = `h${sites.length + 1}`;
  const cluster = await Cluster.started({
    hosts: sites.length + 1,
    hostPrefix: 'h',
    sites: [...sites, 'far'],
    witnesses: [witness],
    memoryBytes: 64 * 1024 * MiB,
    writeIntervalMs,
  });
  const { world, machines } = cluster;
  const line = () => ({ delayMs: 100, bitsPerSecond: 2e6, queue: { lastSentMs: 0 } });
  const [there, back, far] = [line(), line(), cluster.machine(witness).name];
  for (const network of world.networks('both')) {
    for (const { name } of machines) {
      network.setLine(name, far, there);
      network.setLine(far, name, back);
    }
  }
  world.dropLargeFrames('both', witness);
  await cluster.wait(cluster.machine('h1').manager.ha.setSecondPath(true));
  return cluster;
}

/** The VMs run on these hosts in turn. */
async function runVms(
  cluster: Cluster,
  prefix: string,
  count: number,
  hosts: readonly string[],
): Promise<string[]> {
  const names = Array.from({ length: count }, (_, index) => `${prefix}${index}`);
  for (const [index, name] of names.entries()) {
    const host = cluster.machine(hosts[index % hosts.length] as string);
    await cluster.wait(host.manager.createVm({ name, memoryBytes: 16 * MiB, disks }));
    await host.startVm(name);
  }
  return names;
}

/** Returns the virtual time until all these VMs run again. */
async function lose(
  cluster: Cluster,
  hosts: readonly string[],
  vms: readonly string[],
): Promise<number> {
  await cluster.run(6000);
  const lostAtMs = cluster.now();
  for (const host of hosts) cluster.machine(host).crash();
  await cluster.until(() => vms.every((vm) => cluster.running(vm).length === 1), 60_000, 50);
  return cluster.now() - lostAtMs;
}

function harm(cluster: Cluster): string[] {
  const types = /paused|quarantined|pathBlackHole|etour|startFailed|stuck/;
  const events = cluster.machines.flatMap((it) => it.events as { type?: string; text: string }[]);
  return events.filter(({ type }) => types.test(type ?? '')).map(({ text }) => text);
}

describe('two rooms', () => {
  const rooms = ['east', 'east', 'west', 'west'];

  it("restart a room's VMs within 1.5 times the time of a host's on one switch", async () => {
    const near = await Cluster.started({ hosts: 4, hostPrefix: 'h', writeIntervalMs: 500 });
    const ofHostMs = await lose(near, ['h1'], await runVms(near, 'v', 12, ['h1']));
    const far = await withFarWitness(rooms);
    const ofRoomMs = await lose(far, ['h1', 'h2'], await runVms(far, 'v', 12, ['h1', 'h2']));
    expect(ofRoomMs / ofHostMs).toBeLessThan(1.5);
    expect(harm(far)).toEqual([]);
  });

  it.each(
    firstOf(1, [
      { count: 8, metadataKiB: 100 },
      { count: 100, metadataKiB: 0 },
    ]),
  )(
    'restart $count VMs with $metadataKiB KiB of metadata, and pause no other',
    async ({ count, metadataKiB }) => {
      const cluster = await withFarWitness(rooms, 5000);
      await runVms(cluster, 'bystander', 2, ['h3', 'h4']);
      const vms = await runVms(cluster, 'v', count, ['h1', 'h2']);
      for (const vm of vms) {
        for (let key = 0; key < metadataKiB / 10; key += 1) {
          const change = {
            vm,
            service: 'notes',
            key: `k${key}`,
            value: 'x'.repeat(10_240),
            expected: null,
          };
          await cluster.wait(cluster.machine('h1').manager.setMetadata([change]));
        }
      }
      await lose(cluster, ['h1', 'h2'], vms);
      await cluster.run(40_000); // the votes retreat
      expect(harm(cluster)).toEqual([]);
      expect(vms.filter((vm) => cluster.boots(vm) !== 2)).toEqual([]);
    },
  );
});

it('is called faulty by nobody, and delays no write and no migration', async () => {
  const cluster = await withFarWitness(['east', 'west'], 100);
  await runVms(cluster, 'v', 1, ['h1']);
  const before = cluster.writes('v0');
  await cluster.run(60_000);
  expect(cluster.writes('v0') - before).toBeGreaterThan(500);
  await cluster.wait(cluster.machine('h1').manager.migrations.start('v0', {}));
  await cluster.until(() => cluster.machine('h2').isRunning('v0'), 30_000);
  expect(harm(cluster)).toEqual([]);
  for (const { manager } of cluster.machines) expect(manager.status().warnings).toEqual([]);
});

it('opens a disk whose other replica is on a dead host', async () => {
  const cluster = await withFarWitness(['east', 'west', 'west']);
  await cluster.makeWeb({ disks, hosts: ['h1', 'h2', 'h4'] }, 'h1');
  cluster.machine('h1').crash();
  await cluster.run(4000);
  const { manager } = cluster.machine('h4');
  const request = { disk: 'disk0', socket: '/s/web.sock', readOnly: false, onEnded: () => {} };
  await cluster.wait(manager.serveDisk('web', request));
  expect(manager.object('web/disk0').inSync).toHaveLength(1);
});

it('lets a room of one host hand its VM to the preferred site', async () => {
  const cluster = await withFarWitness(['east', 'west', 'east']);
  await cluster.wait(cluster.machine('h1').manager.ha.setPreferredSite('east'));
  await runVms(cluster, 'v', 1, ['h2']);
  await cluster.run(3000);
  cluster.world.setLink('both', ['east', 'west'], false);
  await cluster.until(() => cluster.boots('v0') === 2, 14_000, 250);
  expect(cluster.running('v0')).toEqual([expect.stringMatching(/^h[13]$/)]);
});

describe('a host that is left with the witness', () => {
  async function writerWithWitness(): Promise<Cluster> {
    const cluster = await withFarWitness(['east', 'west', 'west']);
    await cluster.wait(cluster.machine('h1').manager.ha.setSecondPath(false));
    await cluster.makeWeb({ disks, hosts: ['h1', 'h2', 'h4'] }, 'h1');
    await cluster.machine('h1').startVm('web');
    await cluster.run(3000);
    return cluster;
  }

  it.each(['dead', 'cut off'])('writes on if the other hosts are %s', async (fault) => {
    const cluster = await writerWithWitness();
    if (fault === 'dead') for (const host of ['h2', 'h3']) cluster.machine(host).crash();
    else
      for (const host of ['h2', 'h3']) {
        cluster.world.block('both', 'h1', host);
        cluster.world.block('both', host, 'h1');
      }
    await cluster.run(1000);
    const before = cluster.writes('web');
    await cluster.until(() => cluster.writes('web') > before, 5000);
    expect(cluster.boots('web')).toBe(1);
  });

  it('evicts nothing if its own port drops large frames, and hands the VM over', async () => {
    const cluster = await writerWithWitness();
    cluster.world.dropLargeFrames('storage', 'h1');
    await cluster.until(() => cluster.running('web').some((host) => host !== 'h1'), 90_000);
    await cluster.run(5000);
    const { components, inSync } = cluster.machine('h3').manager.object('web/disk0');
    expect(components.filter(({ component }) => inSync.includes(component))).toMatchObject([
      { host: 'h2' },
    ]);
  });
});
