// A guest whose host keeps the lock through the witness, but reaches no replica: when it is restarted on the other host,
// and what users are told when it is not.

import { expect, it } from 'vitest';
import type { VmRequest } from '../../../../src/manager/api.ts';
import { hostId } from '../../../../src/model/ids.ts';
import { stateWord } from '../../../../src/model/vm/vm-words.ts';
import { secondPool } from '../../../../src/simulator/world/ceph/rados.ts';
import {
  Cluster,
  fastDevices,
  fastPolicy,
  GiB,
  type Machine,
  MiB,
} from '../../../support/cluster.ts';
import { onCeph } from '../ceph/web-on-ceph.ts';

const [a, b] = [hostId('host-1'), hostId('host-2')];
/** Longer than a handover takes. */
const patienceMs = 30_000;
const onMainDevice = [
  { sizeBytes: 4 * MiB, policy: { ...fastPolicy, deviceClass: 'large' } as const },
];

/** The VMs run on host-1, whose fast drive has failed. */
async function withoutLocalReplica(
  vms: Record<string, Partial<VmRequest>>,
  prepare?: (manager: Machine['manager']) => Promise<unknown>,
): Promise<Cluster> {
  const cluster = await Cluster.started({
    hosts: 3,
    witnesses: ['host-3'],
    devices: fastDevices,
    memoryBytes: 8 * GiB,
    writeIntervalMs: 1000,
  });
  const disks = [{ sizeBytes: 4 * MiB, policy: fastPolicy }];
  for (const [name, more] of Object.entries(vms)) {
    await cluster.makeWeb({ name, disks, ...more });
    await cluster.machine(a).startVm(name);
  }
  if (prepare) await cluster.wait(prepare(cluster.machine(a).manager));
  await cluster.run(1000);
  for (const { disk } of cluster.machine(a).virtual.devices) disk.isFailed = true;
  await cluster.run(3000);
  return cluster;
}

function cutLink({ world }: Cluster, network: 'both' | 'storage' = 'both'): void {
  world.block(network, a, b);
  world.block(network, b, a);
}

async function expectWrites(cluster: Cluster, name: string, host: string, boots: number) {
  const before = cluster.writes(name);
  await cluster.until(() => cluster.writes(name) > before + 1, 45_000, 250);
  expect([name, cluster.running(name), cluster.boots(name)]).toEqual([name, [host], boots]);
}

it.each(['both', 'storage'] as const)(
  'a stuck group follows its disks (cut: %s), and a healthy guest stays',
  async (network) => {
    const cluster = await withoutLocalReplica({
      web: { together: 'shop' },
      db: { together: 'shop', isolationResponse: 'kill' },
      healthy: { disks: onMainDevice },
    });
    cutLink(cluster, network);
    await expectWrites(cluster, 'web', b, 2);
    await expectWrites(cluster, 'db', b, 2);
    await expectWrites(cluster, 'healthy', a, 1);
    expect(cluster.machine(b).manager.vm('web').trouble).toBeUndefined();
  },
);

it('a stuck guest with an image stays while a placement group of Ceph is silent', async () => {
  const cluster = await Cluster.started({
    hosts: 3,
    witnesses: ['host-3'],
    devices: fastDevices,
    ceph: true,
    writeIntervalMs: 1000,
  });
  await cluster.addCeph();
  await cluster.runWeb({ disks: [{ sizeBytes: 4 * MiB, policy: fastPolicy }, onCeph] });
  for (const { disk } of cluster.machine(a).virtual.devices) disk.isFailed = true;
  await cluster.run(3000);
  cutLink(cluster);
  // The other host's ordinary probes get to this group only after the handover would have begun.
  cluster.world.ceph.rados.setGroupsSilent([8], true);
  await cluster.run(patienceMs);
  expect([cluster.running('web'), cluster.boots('web')]).toEqual([[a], 1]);
  cluster.world.ceph.rados.setGroupsSilent([8], false);
  await expectWrites(cluster, 'web', b, 2);
});

it("a stuck guest with an image leaves although another VM's data pool is silent", async () => {
  const cluster = await Cluster.started({
    hosts: 3,
    witnesses: ['host-3'],
    devices: fastDevices,
    ceph: true,
    writeIntervalMs: 1000,
  });
  const { ceph } = cluster.world;
  await cluster.addCeph();
  const db = { name: 'db', memoryBytes: 96 * MiB, disks: [onCeph] };
  await cluster.wait(cluster.machine(a).manager.createVm(db));
  ceph.useSecondPool('data');
  await cluster.runWeb({ disks: [{ sizeBytes: 4 * MiB, policy: fastPolicy }, onCeph] });
  ceph.rados.setGroupsSilent([secondPool], true);
  await cluster.run(40_000);
  for (const { disk } of cluster.machine(a).virtual.devices) disk.isFailed = true;
  await cluster.run(3000);
  cutLink(cluster);
  await cluster.run(patienceMs);
  await expectWrites(cluster, 'web', b, 2);
});

it('a guest that must stay is not even paused, and every host says why', async () => {
  const kill = { isolationResponse: 'kill' } as const;
  const cluster = await withoutLocalReplica({
    plain: { ...kill, protected: false },
    pinned: { ...kill, affinity: { hosts: [a], required: true } },
    limited: { ...kill, maxRestarts: 0 },
    rival: { ...kill, separate: 'db', separateRequired: true },
    bound: { ...kill, together: 'shop' },
    partner: { together: 'shop', disks: onMainDevice },
    split: {
      ...kill,
      disks: [...onMainDevice, { sizeBytes: 4 * MiB, policy: fastPolicy }],
      memoryBytes: 4 * GiB,
    },
  });
  await cluster.makeWeb({
    disks: onMainDevice,
    separate: 'db',
    separateRequired: true,
    memoryBytes: 5 * GiB,
  });
  await cluster.machine(b).startVm('web');
  cutLink(cluster);
  await cluster.run(patienceMs / 2);
  cluster.machine(a).guest('pinned').isHung = true;
  cluster.machine(a).guest('pinned').expireWatchdog();
  await cluster.run(patienceMs / 2);
  const obstacles = {
    plain: 'it is not protected',
    pinned: 'on host-2, its affinity',
    limited: 'its limit of restarts',
    rival: 'on host-2, a placement rule',
    bound: 'together with a VM that stays',
    split: 'on host-2, ',
  };
  for (const { manager } of cluster.machines) {
    for (const [name, obstacle] of Object.entries(obstacles)) {
      expect(stateWord(manager.vm(name))).toEqual(['stuck', 'danger']);
      expect(manager.vm(name).note).toContain(obstacle);
    }
    const why = await cluster.wait(manager.why.vm('rival'));
    expect(why).toMatchObject({ state: 'stuck', reason: 'storage', host: a });
    expect(why.findings[0]?.next).toContain(obstacles.rival);
    expect(manager.status().warnings.map(({ code }) => code)).toContain('vm-stuck');
  }
  cluster.world.heal('both');
  for (const name of Object.keys(obstacles))
    if (name !== 'pinned') await expectWrites(cluster, name, a, 1);
  await cluster.run(4000);
  for (const { manager } of cluster.machines) expect(manager.vm('plain').trouble).toBeUndefined();
});

it('only the guests that fit leave, by priority, and only when HA is armed', async () => {
  const size = { memoryBytes: 3 * GiB, isolationResponse: 'kill' } as const;
  const cluster = await withoutLocalReplica({
    low: { ...size, priority: 'low' },
    high: { ...size, priority: 'high' },
  });
  const { manager } = cluster.machine(a);
  await cluster.makeWeb({ disks: onMainDevice, memoryBytes: 3 * GiB });
  await cluster.machine(b).startVm('web');
  await cluster.wait(manager.ha.disarm({ forMs: patienceMs + 5000 }));
  cutLink(cluster);
  await cluster.run(patienceMs);
  expect(manager.vm('high').note).toContain('elsewhere: HA is disarmed');
  await expectWrites(cluster, 'high', b, 2);
  await cluster.run(patienceMs / 2);
  expect(manager.vm('low').note).toContain('on host-2, the memory');
  expect([cluster.running('low'), cluster.boots('low')]).toEqual([[a], 1]);
  expect((await cluster.wait(manager.stopVm('low', { force: true }))).power).toBe('off');
});

it('a guest resumes if the other host dies in the handover, and continues when that is back', async () => {
  const cluster = await withoutLocalReplica({ web: {} });
  cutLink(cluster);
  await cluster.until(() => cluster.running('web').length === 0, patienceMs);
  cluster.machine(b).crash();
  await cluster.run(patienceMs);
  expect(cluster.machine(a).manager.vm('web')).toMatchObject({
    power: 'running',
    trouble: 'stuck',
  });
  cluster.world.heal('both');
  await cluster.machine(b).boot();
  await expectWrites(cluster, 'web', a, 1);
});

it('a guest follows its disk also after its daemon was restarted', async () => {
  const cluster = await withoutLocalReplica({ web: {} });
  cutLink(cluster);
  await cluster.run(10_000);
  cluster.machine(a).killDaemon();
  await cluster.machine(a).boot();
  await expectWrites(cluster, 'web', b, 2);
});

it('a guest that does not use its disk is left alone', async () => {
  const cluster = await withoutLocalReplica({ web: { whenHung: 'leave' } });
  cluster.machine(a).guest('web').isHung = true;
  await cluster.run(1000);
  cutLink(cluster);
  await cluster.run(patienceMs);
  expect([cluster.running('web'), cluster.boots('web')]).toEqual([[a], 1]);
});

it('a VM does not return at once to the host that it has left', async () => {
  const cluster = await withoutLocalReplica({ web: {} });
  const { manager, virtual } = cluster.machine(b);
  cutLink(cluster);
  await expectWrites(cluster, 'web', b, 2);
  cluster.world.heal('both');
  for (const { disk } of cluster.machine(a).virtual.devices) disk.isFailed = false;
  await cluster.until(() => manager.vm('web').redundancy.tolerates === 1, 120_000, 1000);
  for (const { disk } of virtual.devices) disk.isFailed = true;
  await cluster.run(3000);
  cutLink(cluster);
  await cluster.run(patienceMs);
  expect(manager.vm('web').note).toContain('on host-1, it was cut off');
  expect(cluster.running('web')).toEqual([b]);
});

it('a guest with a snapshot follows its disk out of a migration that the cut has broken', async () => {
  const cluster = await withoutLocalReplica({ web: {} }, (manager) =>
    manager.snapshots.create('web', { name: 'before' }, null),
  );
  const { manager } = cluster.machine(a);
  expect(manager.vm('web').spec.snapshots).toHaveLength(1);
  await cluster.wait(manager.migrations.start('web', { to: b, bandwidthBytesPerSecond: MiB }));
  await cluster.run(2000);
  expect(manager.vm('web').migration).toBeDefined();
  cutLink(cluster);
  await expectWrites(cluster, 'web', b, 2);
});
