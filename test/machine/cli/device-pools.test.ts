// `holdfast pool`, and the options that give a VM a pool.

import { expect, it } from 'vitest';
import { served } from './served-cluster.ts';

async function withPools() {
  const world = await served();
  const devices = world.cluster.machine('host-2').virtual.passthrough;
  await world.run('pool create gpu --pci');
  await world.run('pool create dongle --usb');
  const said = async (line: string) => {
    const { out, err } = await world.run(line);
    return out + err;
  };
  return { ...world, devices, said };
}

it('lists the devices of any host, and adds only those that the host can spare', async () => {
  const { devices, said, json, run, manager } = await withPools();
  devices.add('gpu', { name: 'Evil\u001b[2J\nGPU', functions: ['0000:01:00.1'] });
  const blocked = (kind: 'no-iommu' | 'host-storage' | 'infrastructure' | 'shared-group') => ({
    obstacle: { kind, detail: `of ${kind}` },
  });
  devices.add('gpu', { ...blocked('no-iommu'), product: '20b5' });
  devices.add('nic', blocked('host-storage'));
  devices.add('nic', blocked('infrastructure'));
  devices.add('gpu', { ...blocked('shared-group'), address: '0000:01:00.1' });
  devices.add('usb');
  expect(await said('pool devices')).toContain('Evil\\u001b[2J\\nGPU');
  expect(await json('pool devices host-2')).toHaveLength(5);
  expect(await json('pool devices host-2 --all')).toHaveLength(6);

  expect(await said('pool add gpu host-2 01:00.0')).toContain('together with 0000:01:00.1');
  expect(await said('pool add gpu host-2 02:00.0')).toContain('--force');
  expect(await said('pool add gpu host-2 02:00.0 --force')).toMatch(/No guest gets it.*\n.*differ/);
  for (const address of ['03:00.0', '04:00.0', '01:00.1', '09:00.0', '1-1']) {
    const { status, err } = await run(`pool add gpu host-2 ${address} --force`);
    expect([status === 0, err.includes('--force')], err).toEqual([false, false]);
  }
  await run('pool create other --pci');
  expect(await said('pool add other host-2 01:00.0')).toContain('is in pool gpu');
  await run('pool add gpu host-2 01:00.0');
  expect((await json('pool show gpu')).devices).toMatchObject([
    { state: 'free' },
    { state: 'blocked', problem: 'of no-iommu' },
  ]);
  expect(manager.events().map(({ type }) => type)).toContain('pool.deviceAdded');
});

it('tells USB devices with one serial number apart by their ports', async () => {
  const { devices, json, run } = await withPools();
  for (const serial of ['0001', '0001', 'A7']) {
    const { address } = devices.add('usb', { serial });
    await run(`pool add dongle host-2 ${address}`);
  }
  const members = async () =>
    (await json('pool show dongle')).devices.map(({ address, serial }) => `${address} ${serial}`);
  expect(await members()).toEqual(['1-1 0001', '1-2 null', '1-3 A7']);
  await run('pool remove-device dongle host-2 A7');
  await run('pool remove-device dongle host-2 1-2');
  expect(await members()).toEqual(['1-1 0001']);
});

it('completes the names of pools and hosts', async () => {
  const { said, socketPath } = await withPools();
  const words = (line: string) => said(`__complete -- --socket ${socketPath} ${line}`);
  expect(await words('pool add g')).toContain('gpu');
  expect(await words('pool add gpu host-')).toContain('host-2');
  expect(await words('vm set web --add-usb d')).toContain('dongle');
});

it("checks and edits a VM's pools, and shows what its guest has", async () => {
  const { cluster, devices, said, json, run, runVm, file, manager, send } = await withPools();
  await run(`pool add gpu host-2 ${devices.add('gpu').address}`);
  await run(`pool add dongle host-2 ${devices.add('usb').address}`);
  const create = 'vm create new --memory 96M --disk size=4M';
  expect(await said(`${create} --pci gpuu`)).toContain('Did you mean gpu?');
  expect(await said(`${create} --pci dongle`)).toContain('dongle is a pool of USB devices');
  expect(await said(`${create} --usb 046d:c52b`)).toContain('not an address');

  await runVm('web', 'host-2', { pci: ['gpu', 'gpu:optional'], usb: ['dongle'] });
  expect(await said('vm show web')).toMatch(
    /Passed devices +gpu: 0000:01:00.0 of host-2\n +gpu: none was free.*\n +dongle: 1-1 of host-2\n/,
  );
  expect((await send('GET /metrics')).body).toContain(
    'pool_devices_used{pool="gpu",host="host-2"} 1',
  );
  expect(await said('vm set web --add-usb dongle')).toContain('Pool dongle has no free USB device');
  await run('vm set web --remove-usb dongle');
  devices.setPulled('1-1', true);
  await cluster.run(12_000);
  expect(await said('vm show web')).toContain('dongle: 1-1 of host-2, which is pulled out');
  expect(await said('cluster status')).toContain('Device 1-1 of host-2 in pool dongle is missing');
  expect(await said('vm set web --add-usb nothing')).toContain('Pools of USB devices: dongle.');
  expect(await said('vm set web --remove-usb gpu')).toContain('It has dongle.');
  expect(await said('vm set web --remove-pci gpu')).toContain('gpu,gpu:optional -> gpu:optional');
  await run('vm set web --remove-pci gpu --add-pci gpu');
  expect((await json('vm show web')).spec).toEqual(expect.objectContaining({ pci: ['gpu'] }));
  expect(manager.vm('web').spec).not.toHaveProperty('addPci');
  expect(await said('vm set web --affinity host-2,failback=yes')).toContain('will not fail back');

  expect(await said('pool remove gpu')).toContain('named by web');
  expect(await said('pool remove-device gpu host-2 01:00.0')).toContain(
    'VM web keeps 0000:01:00.0',
  );
  expect(await said('cluster status')).toContain('Device pool gpu is empty');
  await run('vm set web --unset pci');
  expect((await run('pool remove gpu')).status).toBe(0);

  const apply = (usb: string) =>
    said(
      `apply -f ${file('db.yaml', `name: db\nmemory: 96MiB\ndisks: [{size: 4MiB}]\nusb: ${usb}\n`)}`,
    );
  expect(await apply('[dongel]')).toContain('Did you mean dongle?');
  await apply('[dongle]');
  await apply('["dongle:optional"]');
  await cluster.run(500);
  expect(manager.vm('db').spec.usb).toEqual(['dongle:optional']);
});
