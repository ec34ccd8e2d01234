// The cluster requires encrypted devices while guests write. The guests check every block that they read.

import { expect, it } from 'vitest';
import type { VmRequest } from '../../../../src/manager/api.ts';
import { hostId } from '../../../../src/model/ids.ts';
import { Cluster, type ClusterOptions, GiB, MiB } from '../../../support/cluster.ts';

const disks = [{ sizeBytes: 2 * MiB }];
const extra = { name: 'extra', class: 'large', diskBytes: 128 * GiB } as const;
const on = (...numbers: number[]) => numbers.map((one) => hostId(`host-${one}`));

/** `plain`: the hosts whose main device is not encrypted. Data devices are plain. */
async function site(plain: number[], options: Partial<ClusterOptions> = {}) {
  const timings = { repairIntervalMs: 500, repairDelayMs: 20_000 };
  const cluster = new Cluster({ hosts: 4, timings, writeIntervalMs: 1000, ...options });
  for (const { name, disk } of cluster.machines)
    if (!on(...plain).includes(name)) disk.encryption = 'encrypted';
  await cluster.start();
  await cluster.run(1000);
  const asked = () => cluster.machine('host-2').manager;
  const codes = () =>
    asked()
      .status()
      .warnings.map(({ code }) => code);
  const isEmptied = () =>
    asked()
      .hosts()
      .flatMap(({ devices }) => devices)
      .every(({ excluded, components, votes }) => !excluded || components + votes === 0);
  return {
    cluster,
    asked,
    codes,
    status: () => cluster.wait(asked().encryption.status()),
    require: (force = false) => cluster.wait(asked().encryption.set({ required: true, force })),
    create: (name: string, more: Partial<VmRequest> = {}) =>
      cluster.wait(asked().createVm({ name, memoryBytes: 96 * MiB, disks, ...more })),
    async snapshot(memory = true) {
      const begun = asked().snapshots.create('web', { name: 'one', memory }, null);
      const { id } = await cluster.wait(begun);
      const task = () => cluster.wait(asked().tasks.get(id));
      while ((await task()).endedAt === null) await cluster.run(500);
      return task();
    },
    /** Fails if an object has fewer copies or voters at some time than its policy asks for. */
    emptied: () =>
      cluster.until(
        () => {
          for (const { kind, policy, components, voters } of asked().objects({})) {
            const active = components.filter(({ state }) => state === 'active');
            const copies = new Set(active.map(({ host }) => host)).size;
            if (kind === 'disk') expect(copies).toBeGreaterThan(policy.failuresToTolerate);
            expect(voters.length).toBeGreaterThan(2 * policy.failuresToTolerate);
          }
          return isEmptied();
        },
        120_000,
        100,
      ),
  };
}

/** Whether any file of the host's main device has the text. */
function holds(cluster: Cluster, host: string, text: string): boolean {
  return [...cluster.machine(host).disk.files.values()].some(({ content }) => {
    const bytes = Buffer.alloc(Math.min(content.sizeBytes, 8 * MiB));
    content.read(0, bytes);
    return bytes.includes(text);
  });
}

it('moves the replicas and votes of running and stopped VMs off a plain host, which keeps its guest', async () => {
  const { cluster, asked, codes, require, snapshot, emptied } = await site([1]);
  await cluster.runWeb({ disks });
  await cluster.makeWeb({ name: 'off', disks });
  expect((await snapshot()).error).toBeNull();
  expect(codes()).toEqual([]);
  expect(await require()).toMatchObject({ required: true, blocked: [] });
  expect(codes()).toContain('device-unencrypted');
  await emptied();
  expect(codes()).toEqual([]);
  expect([cluster.running('web'), cluster.boots('web')]).toEqual([['host-1'], 1]);
  expect(await cluster.wait(asked().why.host('host-1'))).toMatchObject({
    reason: 'device-unencrypted',
    takesData: 'no',
    takesVms: 'yes',
  });
  expect(asked().status().capacity?.storage.totalBytes).toBe(3 * 64 * GiB);
  expect(await cluster.wait(asked().diskBalancing.status())).toMatchObject({ blocker: null });
});

it('writes nothing of a new VM to a plain witness or host, even one that creates and runs it', async () => {
  const { cluster, require, snapshot, emptied } = await site([1, 5], {
    hosts: 5,
    witnesses: ['host-5'],
  });
  await require();
  const { manager } = cluster.machine('host-1');
  const cloudInit = { userData: '#cloud-config\n# a-secret' };
  const withScratch = [...disks, { sizeBytes: MiB, scratch: true }];
  await cluster.wait(
    manager.createVm({ name: 'web', memoryBytes: 96 * MiB, disks: withScratch, cloudInit }),
  );
  await cluster.wait(cluster.machine('host-1').startVm('web'));
  await cluster.run(3000);
  expect((await snapshot(false)).error).toBeNull();
  await cluster.run(10_000);
  await emptied();
  expect(cluster.running('web')).toEqual(['host-1']);
  expect(
    cluster.machines.filter(({ name }) => holds(cluster, name, 'a-secret')).map(({ name }) => name),
  ).toEqual(on(2, 3, 4));
  expect([...cluster.machine('host-1').disk.files.keys()].join()).not.toContain('components/');
});

it('empties plain data devices within their hosts, and one that loses its encryption later', async () => {
  const { cluster, asked, require, emptied } = await site([], { hosts: 3, devices: [extra] });
  const places = () =>
    asked()
      .object('web/disk0')
      .components.map(({ host, device }) => `${host} ${device}`)
      .sort();
  const { disk } = cluster.machine('host-1').virtual.device('extra');
  disk.encryption = 'encrypted';
  await cluster.runWeb({ disks });
  expect(places()).toEqual(['host-1 extra', 'host-2 extra']);
  await require();
  await emptied();
  expect(places()).toEqual(['host-1 extra', 'host-2 main']);
  disk.encryption = 'unknown';
  await cluster.run(1500);
  await emptied();
  expect(places()).toEqual(['host-1 main', 'host-2 main']);
});

it('refuses without enough hosts; forced, it keeps all copies and voters, and names the setting', async () => {
  const { cluster, asked, codes, status, require, create, snapshot, emptied } = await site([3], {
    hosts: 3,
  });
  await cluster.runWeb({ disks });
  const votes = 'its votes need 3 hosts with an encrypted main device, and 2 are available';
  await expect(require()).rejects.toMatchObject({
    code: 'conflict',
    message: expect.stringContaining(`web: ${votes}`),
  });
  expect((await status()).required).toBe(false);
  await require(true);
  await cluster.run(30_000);
  expect(asked().objects({ problems: true })).toEqual([]);
  expect(codes()).toEqual(['device-unencrypted']);
  expect((await status()).blocked.map(({ object }) => object)).toEqual(['web', 'web/disk0']);
  const setting = 'the cluster requires encrypted devices, which excludes host-3';
  await expect(create('new')).rejects.toThrow(setting);
  // A layer on two voters would keep the VM from surviving a failure.
  expect((await snapshot()).error?.message).toContain(setting);
  expect(JSON.stringify(await cluster.wait(asked().why.vm('web')))).toContain(setting);

  cluster.machine('host-1').crash();
  await cluster.until(
    () => cluster.running('web').length === 1 && cluster.boots('web') === 2,
    30_000,
  );
  await cluster.machine('host-1').boot();
  cluster.machine('host-3').disk.encryption = 'encrypted';
  await cluster.until(() => codes().length === 0, 60_000, 500);
  await emptied();
  await create('new');
});

it('lets a repair wait rather than use a plain device, until encryption is optional', async () => {
  const { cluster, asked, require } = await site([4]);
  await cluster.runWeb({ disks });
  await require();
  const isOnPlain = () =>
    asked()
      .objects({})
      .some(({ voters }) => voters.includes(hostId('host-4')));
  cluster.machine('host-3').crash();
  await cluster.run(40_000);
  expect(isOnPlain()).toBe(false);
  expect(JSON.stringify(await cluster.wait(asked().why.vm('web')))).toContain(
    'requires encrypted devices',
  );
  await cluster.wait(asked().encryption.set({ required: false }));
  await cluster.until(isOnPlain, 60_000, 500);
});

it('puts nothing on a device from the first report that it is plain', async () => {
  const { cluster, asked, require, create } = await site([]);
  await require();
  cluster.machine('host-4').disk.encryption = 'plain';
  const isReported = () => asked().hosts()[3]?.devices[0]?.encryption === 'plain';
  await cluster.until(isReported, 2000, 1);
  await expect(create('new', { hosts: on(4, 1, 2) })).rejects.toThrow('host-4 cannot be used');
});

it('gives a data device that is not unlocked yet the usual time to return', async () => {
  const { cluster, asked, require } = await site([], {
    hosts: 3,
    devices: [extra],
    timings: { repairIntervalMs: 500 },
  });
  for (const { virtual } of cluster.machines) virtual.device('extra').disk.encryption = 'encrypted';
  await cluster.runWeb({ disks, hosts: on(1, 3, 2) });
  await require();
  cluster.machine('host-3').crash();
  cluster.machine('host-3').virtual.device('extra').disk.pull();
  await cluster.machine('host-3').boot();
  await cluster.run(15_000);
  expect(
    asked()
      .object('web/disk0')
      .components.map(({ device }) => device),
  ).toEqual(['extra', 'extra']);
});

const single = { disks: [{ sizeBytes: 2 * MiB, policy: { failuresToTolerate: 0, stripes: 1 } }] };

it('counts no excluded host as a voter of a new VM, and takes no voter from an old one', async () => {
  const { cluster, asked, create, require } = await site([3], { hosts: 3 });
  await create('old', single);
  await require(true);
  await create('new', single);
  await cluster.run(5000);
  const votes = (name: string) => asked().object(`${name}/namespace`);
  expect([votes('old').voters.length, votes('new').policy.failuresToTolerate]).toEqual([3, 0]);
});

it('counts no excluded host among those that an evacuation leaves', async () => {
  const { cluster, asked, create, require } = await site([4]);
  await require();
  await create('single', single);
  await create('mirrored');
  const evacuate = async () =>
    cluster.wait(asked().maintenance.set('host-3', { on: true, evacuateData: true }));
  await expect(evacuate()).rejects.toThrow(/mirrored.*excludes host-4/);
  await cluster.wait(asked().removeVm('mirrored'));
  await evacuate();
  await cluster.until(() => asked().object('single/namespace').voters.length === 1, 60_000, 500);
});

it('is refused with no encrypted host, and while a host has not reported', async () => {
  const { cluster, status, require } = await site([1, 2, 3], { hosts: 3 });
  await expect(require()).rejects.toThrow('No host that holds data has an encrypted main device');
  cluster.machine('host-3').crash();
  cluster.machine('host-2').crash();
  cluster.machine('host-2').disk.encryption = 'encrypted';
  await cluster.machine('host-2').boot();
  await cluster.run(3000);
  await expect(require()).rejects.toThrow('host-3 has not reported its devices');
  expect((await status()).devices.map(({ encryption }) => encryption)).toEqual([
    'plain',
    'encrypted',
    'unknown',
  ]);
});
