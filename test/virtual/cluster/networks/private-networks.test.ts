// Private networks as a setting of the cluster, and as something that VMs bring along.

import { expect, it } from 'vitest';
import type { VmRequest } from '../../../../src/manager/requests.ts';
import { isPrivateBridge, vniOf } from '../../../../src/model/network/private-networks.ts';
import { Cluster, type ClusterOptions, MiB } from '../../../support/cluster.ts';

async function started(options: Partial<ClusterOptions> = {}) {
  const cluster = await Cluster.started({ hosts: 3, writeIntervalMs: 5000, ...options });
  const on = (number: number) => cluster.machine(`host-${number}`);
  const definition = (name: string, nics: VmRequest['nics'] = []) => ({
    name,
    memoryBytes: 96 * MiB,
    disks: [{ sizeBytes: MiB }],
    nics,
  });
  return {
    cluster,
    on,
    definition,
    create: (name: string, by = 1) => cluster.wait(on(by).manager.privateNetworks.create({ name })),
    remove: (name: string, by = 1) => cluster.wait(on(by).manager.privateNetworks.remove(name)),
    list: () => cluster.wait(on(1).manager.privateNetworks.list()),
    addVm: (name: string, nics: VmRequest['nics'], by = 1) =>
      cluster.wait(on(by).manager.createVm(definition(name, nics))),
    bridges: () =>
      cluster.machines.map(({ virtual }) => virtual.capabilities.bridges.filter(isPrivateBridge)),
  };
}

const backend = [{ privateNetwork: 'backend' }];

it('is on every host, through a clone, a migration, a failover and a reboot, and goes only without VMs', async () => {
  const { cluster, on, create, remove, addVm, bridges } = await started();
  cluster.allowViolation('removed-by-user');
  const { bridge, hosts } = await create('backend');
  expect(hosts.map(({ state }) => state)).toEqual(['ready', 'ready', 'ready']);
  await addVm('web', backend);
  const { manager } = on(1);
  await cluster.wait(
    manager.tasks.resultOf(await cluster.wait(manager.cloneVm('web', { name: 'copy' }, null))),
  );
  expect(manager.vm('copy').spec.nics).toMatchObject([{ bridge, privateNetwork: 'backend' }]);
  await on(1).startVm('web');
  await cluster.wait(manager.migrations.start('web', { to: on(3).name }));
  await cluster.until(() => cluster.running('web').join() === 'host-3', 30_000);
  await cluster.run(3000);
  on(3).crash();
  await cluster.until(() => cluster.running('web').length === 1, 60_000);
  expect((await cluster.wait(manager.privateNetworks.show('backend'))).hosts[2]?.state).toBe(
    'unknown',
  );
  expect(bridges()[2]).toEqual([]);
  await on(3).boot();
  await cluster.until(() => bridges()[2]?.join() === bridge, 5000);

  await expect(remove('backend', 2)).rejects.toThrow('is used by VM copy and 1 more');
  await cluster.wait(manager.stopVm('web', true));
  for (const name of ['web', 'copy']) await cluster.wait(manager.removeVm(name));
  await remove('backend', 2);
  await cluster.until(() => bridges().flat().length === 0, 2000);
  expect(vniOf((await create('backend')).bridge)).not.toBe(vniOf(bridge));
});

it('has tunnels to the hosts that run VMs, and follows their removal', async () => {
  const { cluster, on, create, bridges } = await started({ hosts: 4, witnesses: ['host-4'] });
  on(3).crash();
  await cluster.run(10_000);
  const { bridge, pendingOn } = await create('backend');
  expect([pendingOn, bridges()]).toEqual([['host-3'], [[bridge], [bridge], [], []]]);
  const peers = () => on(2).virtual.privateBridges.layout.peers;
  expect(peers()).toHaveLength(2);
  await cluster.wait(on(1).manager.removeHost('host-3', true));
  await cluster.until(() => peers().length === 1, 5000);
});

it('says why a host lacks it, and starts no VM there', async () => {
  const { on, create, addVm } = await started();
  on(2).virtual.privateBridges.failure = 'no VXLAN';
  const { hosts } = await create('backend');
  expect(hosts[1]).toEqual({ host: 'host-2', state: 'missing', problem: 'no VXLAN' });
  await addVm('web', backend);
  await expect(on(2).startVm('web')).rejects.toThrow('bridge hfn');
});

it('keeps two networks apart that got one name in a split, and one that was removed under a VM', async () => {
  const { cluster, create, remove, addVm, list, bridges, on } = await started();
  const old = await create('old');
  cluster.world.partition('both', [['host-1', 'host-2'], ['host-3']]);
  await cluster.run(10_000);
  const [first, second] = [await create('backend', 1), await create('backend', 3)];
  await remove('old', 3);
  const request = { name: 'web', memoryBytes: 96 * MiB, disks: [{ sizeBytes: MiB }] };
  const nics = [...backend, { privateNetwork: 'old' }];
  await cluster.wait(on(1).manager.createVm({ ...request, nics, allowDegraded: true }));
  cluster.world.heal('both');
  await cluster.run(20_000);

  expect(vniOf(first.bridge)).not.toBe(vniOf(second.bridge));
  expect(bridges().map((all) => all.length)).toEqual([3, 3, 3]);
  await expect(addVm('db', backend)).rejects.toThrow('Several private networks are named backend');
  expect((await list()).at(-1)).toMatchObject({ name: 'old', kind: 'orphan', bridge: old.bridge });
  const { privateNetworks } = on(1).manager;
  await cluster.wait(privateNetworks.create({ name: 'again', bridge: old.bridge }));
  expect((await list())[0]).toMatchObject({ name: 'again', kind: 'defined', vms: [{}] });
});

it('connects neither of two networks with one VNI', async () => {
  const { cluster, on, create, addVm } = await started();
  const { bridge } = await create('backend');
  const twin = `hfn${bridge[3] === '0' ? '1' : '0'}${bridge.slice(4)}`;
  await addVm('web', [{ bridge: twin, privateNetwork: 'twin' }]);
  expect(on(3).virtual.privateBridges.layout.networks).toMatchObject([
    { vni: null },
    { vni: null },
  ]);
  const { hosts } = await cluster.wait(on(1).manager.privateNetworks.show('backend'));
  expect(hosts[0]?.problem).toContain('same VNI');
});

it('refuses a card that cannot work, and plans no change for one that names its network', async () => {
  const { cluster, on, create, addVm, definition } = await started();
  await create('backend');
  for (const [card, text] of [
    [{ privateNetwork: 'none' }, 'There is no private network none'],
    [{ bridge: 'hfn000000000000' }, 'There is no private network hfn'],
    [{ bridge: 'hft000000000000', privateNetwork: 'backend' }, 'belongs to a test'],
    [{ ...backend[0], bridge: 'br0' }, 'excludes'],
    [{ ...backend[0], user: true }, 'excludes'],
    [{ ...backend[0], vlan: 5 }, 'no VLANs'],
    [{ ...backend[0], mtu: 9001 }, 'at most 9000'],
  ] as const)
    await expect(addVm('web', [card])).rejects.toThrow(text);
  await expect(create('backend')).rejects.toMatchObject({ code: 'name-in-use' });
  await addVm('web', backend);
  const plans = await cluster.wait(on(1).manager.planVms([definition('web', backend)]));
  expect(plans).toMatchObject([{ action: 'none' }]);
});
