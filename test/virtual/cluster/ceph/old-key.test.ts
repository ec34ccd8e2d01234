import { expect, it } from 'vitest';
import { storage, WebOnCeph } from './web-on-ceph.ts';

it('names the VMs that use the former key, until they have migrated or stopped', async () => {
  const web = await WebOnCeph.running();
  const { cluster, manager } = web;
  const users = async () => (await cluster.wait(manager.storages.show(storage))).oldKeyUsers;
  const change = async (user: string) => {
    web.ceph.users.add(user);
    const saved = await cluster.wait(manager.storages.change(storage, { user }));
    await cluster.run(3000);
    return saved.oldKeyUsers;
  };
  expect(await users()).toEqual([]);
  expect(await change('second')).toEqual([{ vm: 'web', user: 'holdfast' }]);
  const [migration] = await cluster.wait(manager.migrations.start('web', { to: 'host-3' }));
  await cluster.wait(manager.migrations.wait(migration?.id ?? ''));
  await cluster.run(2000);
  expect(await users()).toEqual([]);
  expect(await change('third')).toEqual([{ vm: 'web', user: 'second' }]);
  await cluster.wait(manager.stopVm('web', { force: true }));
  await cluster.run(1000);
  expect(await users()).toEqual([]);
});
