// A device that answers in time, but far more slowly than its peers.

import { expect, it } from 'vitest';
import { hostId } from '../../../../src/model/ids.ts';
import { defaultThresholds } from '../../../../src/storage/devices/fullness.ts';
import { Cluster, type ClusterOptions, MiB } from '../../../support/cluster.ts';

const disks = [{ sizeBytes: 2 * MiB }];
/** Long enough to report a device and to move its replicas. */
const settleMs = 45_000;

type Options = ClusterOptions;

async function withWeb(options: Options, request: object = {}): Promise<Cluster> {
  const cluster = await Cluster.started({ ...options, timings: { slowDeviceAfterMs: 4000 } });
  await cluster.runWeb({ disks, ...request });
  return cluster;
}

const managerOf = (cluster: Cluster) => cluster.machine('host-1').manager;
const replicas = (cluster: Cluster, disk = 'web/disk0') =>
  managerOf(cluster)
    .object(disk)
    .components.map(({ host, device }) => (device === null ? host : `${host}/${device}`))
    .sort();
const slowHosts = (cluster: Cluster) =>
  managerOf(cluster)
    .hosts()
    .flatMap(({ name, devices }) => (devices.some(({ slow }) => slow) ? name : []));
const events = (cluster: Cluster, text: string) =>
  cluster.machines.flatMap((one) => one.events).filter((event) => event.text.includes(text));

it('is reported, loses its replica without a gap in redundancy, and recovers', async () => {
  const cluster = await withWeb({ hosts: 4 });
  cluster.machine('host-2').disk.slowerByMs = 150;
  await cluster.run(settleMs);
  expect(slowHosts(cluster)).toEqual(['host-2']);
  expect(events(cluster, 'main of host-2 is slow')).toHaveLength(1);
  expect(replicas(cluster)).toHaveLength(2);
  expect(replicas(cluster)).not.toContain('host-2');
  expect(managerOf(cluster).object('web/disk0').problems).toEqual([]);
  expect(events(cluster, 'out of sync')).toEqual([]);
  expect(events(cluster, 'Added a replica')).toHaveLength(1);
  cluster.machine('host-2').disk.slowerByMs = 0;
  await cluster.run(settleMs);
  expect(slowHosts(cluster)).toEqual([]);
  expect(events(cluster, 'no longer slower')).toHaveLength(1);
});

it('gets no new replica, although it is idle and the emptiest', async () => {
  const cluster = await withWeb({ hosts: 3 });
  cluster.machine('host-3').disk.slowerByMs = 150;
  await cluster.until(() => slowHosts(cluster).length > 0, settleMs);
  await cluster.wait(managerOf(cluster).createVm({ name: 'db', memoryBytes: 96 * MiB, disks }));
  expect(replicas(cluster, 'db/disk0')).toEqual(['host-1', 'host-2']);
});

it('is not reported when all devices are as slow', async () => {
  const cluster = await withWeb({ hosts: 4 });
  for (const { disk } of cluster.machines) disk.slowerByMs = 150;
  await cluster.run(settleMs);
  expect(events(cluster, 'slow')).toEqual([]);
  expect(replicas(cluster)).toEqual(['host-1', 'host-2']);
});

it.each<[string, Options]>([
  ['is a witness', { hosts: 3, witnesses: ['host-3'] }],
  ['is at the site of the other replica', { hosts: 3, sites: ['a', 'b', 'a'] }],
])('keeps its replica if the only other host %s', async (_, options) => {
  const cluster = await withWeb(options);
  cluster.machine('host-2').disk.slowerByMs = 150;
  await cluster.run(settleMs);
  expect(slowHosts(cluster)).toEqual(['host-2']);
  expect(events(cluster, 'Moving')).toEqual([]);
  expect(replicas(cluster)).toEqual(['host-1', 'host-2']);
});

it('gives its replica to another device of its host if no other host can take it', async () => {
  const devices = ['d1', 'd2'].map(
    (name) => ({ name, class: 'fast', diskBytes: 1000 * MiB }) as const,
  );
  const policy = { failuresToTolerate: 1, stripes: 1, deviceClass: 'fast' };
  const cluster = await withWeb({ hosts: 3, witnesses: ['host-3'], devices }, { policy });
  expect(replicas(cluster)).toContain('host-2/d1');
  cluster.machine('host-2').virtual.device('d1').disk.slowerByMs = 150;
  await cluster.run(settleMs);
  expect(replicas(cluster)).toContain('host-2/d2');
  expect(events(cluster, 'Moving')).toHaveLength(1);
  expect(managerOf(cluster).object('web/disk0').problems).toEqual([]);
});

it('loses the only replica of a disk to a faster one', async () => {
  const policy = { failuresToTolerate: 0, stripes: 1 };
  const cluster = await withWeb({ hosts: 3 }, { policy, hosts: [hostId('host-1')] });
  cluster.machine('host-1').disk.slowerByMs = 150;
  await cluster.run(settleMs);
  expect(replicas(cluster)).toEqual(['host-2']);
  expect(cluster.boots('web')).toBe(1);
});

it('loses its replica of an overcommitted disk', async () => {
  const cluster = new Cluster({ hosts: 3, timings: { slowDeviceAfterMs: 4000 } });
  const overcommit = { ratio: 2, isStrict: false };
  for (const { virtual } of cluster.machines) {
    virtual.hostOptions = { thresholds: { ...defaultThresholds, overcommit } };
  }
  await cluster.start();
  for (const { disk } of cluster.machines) disk.capacityBytes = 32 * MiB;
  await cluster.run(1000);
  await cluster.runWeb({ disks: [{ sizeBytes: 48 * MiB }] });
  cluster.machine('host-2').disk.slowerByMs = 150;
  await cluster.run(settleMs);
  expect(replicas(cluster)).toEqual(['host-1', 'host-3']);
});
