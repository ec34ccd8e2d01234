// Which device pools a project may use, and what its members see of them.

import { expect, it } from 'vitest';
import { password } from '../access/remote-host.ts';
import { twoProjects } from './two-projects.ts';

async function withPools() {
  const world = await twoProjects();
  const { passthrough } = world.cluster.machine('host-1').virtual;
  for (const name of ['dongle', 'secret-pool']) {
    await world.manager.pools.create({ name, bus: 'usb' });
    const { address } = passthrough.add('usb', { serial: `secret-${name}` });
    await world.manager.pools.add(name, { host: 'host-1', address });
  }
  await world.manager.pools.create({ name: 'gpu', bus: 'pci' });
  await world.manager.pools.add('gpu', { host: 'host-1', address: passthrough.add('gpu').address });
  await world.cluster.run(3000);
  return world;
}

it('holds a project to its pools', async () => {
  const { ann, manager, addVm, run } = await withPools();
  const refusal = { code: 'forbidden' };
  await expect(addVm('web', { project: 'shop', pci: ['gpu'] })).rejects.toMatchObject(refusal);
  await addVm('outsider', { pci: ['gpu'] });
  await expect(manager.changeVm('outsider', { project: 'shop' })).rejects.toMatchObject(refusal);

  await run('project set shop --pools gpu');
  await addVm('web', { project: 'shop', pci: ['gpu'] });
  await run('snapshot create web before');
  const add = async (pool: string) =>
    (await ann('PATCH /v1/vms/web', { addUsb: [pool] })).text.replaceAll(pool, 'X');
  expect(await add('secret-pool')).toBe(await add('no-pool'));

  await run('project set shop --pools none');
  const status = async (change: object) => (await ann('PATCH /v1/vms/web', change)).status;
  expect(await status({ addPci: ['gpu'] })).toBe(403);
  expect((await run('vm clone web copy')).err).toContain('may not use the device pool gpu');
  expect(await status({ pci: ['gpu:optional'] })).toBe(200);
  expect(await status({ pci: [] })).toBe(200);
  expect((await run('snapshot revert web before --yes')).err).toContain(
    'may not use the device pool',
  );
});

it('shows a member only its pools, and no other VM', async () => {
  const { ann, runVm, run } = await withPools();
  await run('project set shop --pools dongle');
  await runVm('secret-db', 'host-1', { usb: ['dongle'] });
  expect((await ann('GET /v1/device-pools')).body).toMatchObject([
    { name: 'dongle', devices: [{ state: 'used' }], vms: [] },
  ]);
  for (const path of ['device-pools', 'device-pools/dongle', 'hosts', 'cluster'])
    expect((await ann(`GET /v1/${path}`)).text).not.toMatch(/secret|gpu/);
  expect((await ann('GET /v1/hosts/host-1/passthrough-devices')).status).toBe(403);
  expect((await ann('DELETE /v1/device-pools/dongle')).status).toBe(403);
});

it('skips none of several identical devices in a list with pages', async () => {
  const { cluster, access, as } = await withPools();
  for (const _ of [1, 2]) cluster.machine('host-1').virtual.passthrough.add('gpu');
  await access.users.create({ name: 'vera', role: 'viewer', password });
  const vera = as(await access.logins.login('vera', password, 'set-up'));
  const list = '/v1/hosts/host-1/passthrough-devices';
  let pages = 0;
  for (let path = `${list}?limit=1`; path !== undefined; pages += 1) {
    const { headers } = (await vera.open(`GET ${path}`)).resume();
    path = /<(.*)>/.exec(headers.link ?? '')?.[1];
  }
  expect(pages).toBeGreaterThan(3);
  expect((await vera(`GET ${list}`)).body).toHaveLength(pages);
});
