// Machine settings, labels and disk settings: how they are stored, changed, planned and given to a guest.

import { afterEach, describe, expect, it } from 'vitest';
import { launchOf } from '../../../../src/runner/start/launch.ts';
import type { Cluster } from '../../../support/cluster.ts';
import { disks, MiB, threeHosts } from './support.ts';

let cluster: Cluster;
afterEach(() => cluster.assertSafe());

const manager = () => cluster.machine('host-2').manager;
const change = (wanted) => cluster.wait(manager().changeVm('web', wanted));
const uuid = '3f2504e0-4f89-41d3-9a0c-0305e82c3301';

describe('the settings of a machine', () => {
  it('are pending unless they are limits or labels, and survive a failover', async () => {
    cluster = await threeHosts();
    await cluster.runWeb({ disks, os: 'linux', balloon: false, tags: [] });
    for (const key of ['os', 'balloon', 'tags'])
      expect(manager().vm('web').spec).not.toHaveProperty(key);
    const needs = () =>
      manager().metadata('ha', 'protection').values[0].value.requires?.needs ?? [];
    await change({ addTags: ['b', 'a'], description: 'Shop' });
    expect(needs()).toEqual([]);

    await change({ disks: { disk0: { limits: { iops: 100, bandwidth: MiB } } } });
    expect(needs()).toEqual(['guest-devices']);
    const limited = await change({ disks: { disk0: { limits: { iops: null, readIops: 5 } } } });
    expect(limited.pending).toEqual([]);
    const { pending } = await change({
      os: 'windows',
      topology: { cores: 2 },
      removeTags: ['b'],
      disks: { disk0: { bus: 'sata' } },
    });
    expect(pending.map(({ field }) => field)).toEqual(['cpus', 'os', 'topology', 'disks']);

    cluster.machine('host-1').crash();
    await cluster.run(7000);
    const vm = manager().vm('web');
    expect(vm).toMatchObject({ power: 'running', pending: [], spec: { tags: ['a'], cpus: 2 } });
    expect(
      launchOf(vm.spec, { disks: [], missing: [] }, () => ({ forLaunch: () => [] })),
    ).toMatchObject({
      settings: { os: 'windows', topology: { sockets: 1, cores: 2, threads: 1 } },
      attachments: { disk0: { bus: 'sata' } },
      diskLimits: { disk0: { readIops: 5, bandwidth: MiB } },
    });
  });

  it('restart a guest whose watchdog has expired, although it still writes', async () => {
    cluster = await threeHosts();
    await cluster.runWeb({ disks, watchdog: true });
    const owner = cluster.machine('host-1');
    cluster.allowViolation('ends-only-hung');
    owner.guest('web').expireWatchdog();
    await cluster.until(() => cluster.boots('web') === 2, 10_000);
    await cluster.run(3000);
    expect(owner.events.find(({ type }) => type === 'vm.hung')?.text).toContain('watchdog');
    expect([cluster.boots('web'), manager().vm('web').power]).toEqual([2, 'running']);
  });

  it('are refused if they contradict, and follow a definition', async () => {
    cluster = await threeHosts();
    const web = { name: 'web', memoryBytes: 96 * MiB, disks };
    const special = {
      ...web,
      uuid: uuid.toUpperCase(),
      topology: { sockets: 2 },
      watchdog: true,
      tags: ['b', 'a'],
      disks: [{ ...disks[0], serial: 'S1', limits: { iops: 9 } }],
    };
    await cluster.wait(manager().createVm(special));
    for (const [wanted, message] of [
      [{ cpus: 3 }, '2 x 1 x 1 = 2 vCPUs'],
      [{ disks: { disk0: { limits: { readIops: 1 } } } }, 'exclude each other'],
      [{ disks: { disk7: { bus: 'scsi' } } }, 'no such disk'],
      [{ boot: 'disk', bootOrder: ['disk1'] }, 'has no disk1'],
    ]) {
      await expect(change(wanted)).rejects.toThrow(message);
    }
    const twin = manager().createVm({ ...web, name: 'twin', uuid });
    await expect(cluster.wait(twin)).rejects.toThrow('in use by VM web');

    const plan = async (request) => (await cluster.wait(manager().planVms([request])))[0];
    expect(await plan(special)).toMatchObject({ action: 'none' });
    const other = { ...web, disks: [{ ...disks[0], bus: 'scsi', limits: { writeIops: 3 } }] };
    for (const request of [other, web, special]) {
      const { spec } = await change((await plan(request)).change);
      expect(spec.uuid).toBe(uuid);
      expect(await plan(request)).toMatchObject({ action: 'none' });
    }
  });
});
