// Ceph storages, and the disks on them, through the provider on a simulated cluster.

import { expect, it } from 'vitest';
import { cephDefinition } from '../../../src/simulator/world/ceph/ceph.ts';
import { Cluster } from '../../support/cluster.ts';
import { served } from '../cli/served-cluster.ts';
import { type Configuration, SimulatedTofu } from '../declarative/simulated-tofu.ts';

const { conf, pool, user, key } = cephDefinition;
const storage = (more: object = {}) => ({
  'holdfast_storage.it': { name: 'fast', conf, pool, user: `client.${user}`, key, ...more },
});

async function withTofu() {
  const it = await served(new Cluster({ hosts: 3, ceph: true }));
  it.cluster.allowViolation('removed-by-user');
  it.cluster.world.ceph.users.add('second');
  const tofu = new SimulatedTofu(it.socketPath);
  async function apply(configuration: Configuration): Promise<void> {
    const plan = await tofu.plan(configuration);
    expect(plan.errors).toBe('');
    expect((await plan.apply()).errors).toBe('');
    const { errors, changes } = await tofu.plan(configuration);
    expect({ errors, changes }).toEqual({ errors: '', changes: {} });
  }
  return { ...it, tofu, apply };
}

it('adds a storage with a VM on it, changes its user, and removes it only without disks', async () => {
  const { manager, tofu, apply } = await withTofu();
  const disks = { boot: { sizeBytes: 2 ** 20, storage: 'fast' } };
  const web = { 'holdfast_vm.web': { name: 'web', memoryBytes: 2 ** 26, disks } };
  await apply({ ...storage(), ...web });
  await apply({ ...storage({ user: 'second', isDefault: true }), ...web });
  expect(await manager.storages.show('fast')).toMatchObject({ user: 'second', isDefault: true });
  const replaced = await tofu.plan({ ...storage({ pool: 'other' }), ...web });
  expect(replaced.errors).toContain('has disks of VM web');
  await apply(storage({ user: 'second', isDefault: true }));
  expect((await (await tofu.plan({})).apply()).errors).toContain('purge_on_destroy');
  expect(await manager.storages.show('fast')).toMatchObject({ isDefault: true });
  await apply(storage({ user: 'second', isDefault: true, purgeOnDestroy: true }));
  await apply({});
  expect(await manager.storages.list()).toMatchObject([{ name: 'builtin', isDefault: true }]);
});

it('replaces a storage whose namespace changes', async () => {
  const { cluster, manager, apply } = await withTofu();
  cluster.world.ceph.namespaces.add('blue');
  await apply(storage({ namespace: 'blue' }));
  expect(await manager.storages.show('fast')).toMatchObject({ namespace: 'blue' });
  await apply(storage());
  expect(await manager.storages.show('fast')).not.toHaveProperty('namespace');
});

it('takes another user for drift, and other monitors or an undeclared default for none', async () => {
  const { cluster, manager, tofu, apply } = await withTofu();
  await apply(storage());
  cluster.world.ceph.rados.replaceMonitors();
  await cluster.run(20_000);
  const { conf: followed } = await manager.storages.show('fast');
  expect(followed).not.toBe(conf);
  await manager.storages.setDefault('fast');
  expect((await tofu.plan(storage())).changes).toEqual({});
  await manager.storages.change('fast', { user: 'second' });
  await apply(storage());
  expect(await manager.storages.show('fast')).toMatchObject({
    user,
    conf: followed,
  });
});
