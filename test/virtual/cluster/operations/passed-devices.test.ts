// What works, and what is refused, while a guest has a PCI device.

import { expect, it } from 'vitest';
import { addPool } from '../../../support/device-pools.ts';
import { QuietCluster } from '../maintenance/fixture.ts';

it('takes snapshots, reverts, clones and drills, and neither migrates nor saves its memory', async () => {
  const cluster = await QuietCluster.started({ hosts: 3 });
  await addPool(cluster, 'nic', 'nic', ['host-1']);
  await cluster.runVm('router', 1, { pci: ['nic'] });
  const manager = cluster.at(2);
  const result = (begun) => cluster.wait(begun.then((task) => manager.tasks.resultOf(task)));
  const refusal = (hint: string) => ({
    message: expect.stringContaining('a PCI device from pool nic'),
    hint: expect.stringContaining(hint),
  });
  const snapshot = (request) => manager.snapshots.create('router', request, null);
  await result(snapshot({ name: 'with' }));
  expect(await result(manager.cloneVm('router', { name: 'copy' }, null))).toMatchObject({
    notes: expect.arrayContaining(['It starts only where a PCI device from pool nic is free']),
  });
  expect(cluster.boots('router')).toBe(1);
  expect(
    (await cluster.wait(manager.drills.plan({ kind: 'vm', name: 'router' }))).refusals,
  ).toEqual([]);
  expect(
    (await cluster.wait(manager.drills.plan({ kind: 'host', name: 'host-1' }))).refusals,
  ).toEqual([expect.stringMatching(/router would not come back.*nic/)]);
  await result(manager.snapshots.revert('router', 'with', false, null));
  await cluster.untilOn('router', 'host-1');
  await cluster.run(1000);

  // The running guest keeps a device that has left the definition.
  await cluster.wait(manager.changeVm('router', { pci: [] }));
  await expect(cluster.wait(snapshot({ memory: true }))).rejects.toMatchObject(refusal('--memory'));
  await expect(cluster.wait(manager.suspendVm('router', null))).rejects.toMatchObject(
    refusal('vm stop router'),
  );
  await expect(cluster.wait(manager.migrations.start('router', {}))).rejects.toMatchObject(
    refusal('--on HOST'),
  );

  await cluster.wait(manager.pools.removeDevice('nic', 'host-1', '0000:01:00.0'));
  await expect(
    cluster.wait(manager.snapshots.revert('router', 'with', false, null)),
  ).rejects.toThrow('could not start again');
});

it('reboots a guest only if the devices that it requires will be free', async () => {
  const cluster = await QuietCluster.started({ hosts: 3 });
  await addPool(cluster, 'gpu', 'gpu', ['host-1']);
  await addPool(cluster, 'dongle', 'usb', ['host-1']);
  await cluster.runVm('infer', 1, { pci: ['gpu:optional'], usb: ['dongle'] });
  const manager = cluster.at(1);
  const { passthrough } = cluster.machine('host-1').virtual;
  const reboot = () => cluster.wait(manager.rebootVm('infer'));
  await cluster.wait(manager.changeVm('infer', { pci: ['gpu'] }));
  await reboot();

  passthrough.setPulled('1-1', true);
  await expect(reboot()).rejects.toThrow(/not rebooted.*no free device of pool dongle/);
  passthrough.setPulled('1-1', false);
  await cluster.wait(manager.pools.removeDevice('gpu', 'host-1', '0000:01:00.0'));
  await expect(reboot()).rejects.toThrow(/not rebooted.*no free device of pool gpu/);
  expect([cluster.running('infer'), cluster.boots('infer')]).toEqual([['host-1'], 2]);
});
