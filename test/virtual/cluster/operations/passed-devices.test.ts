// What works, and what is refused, while a guest has a PCI device.

import { expect, it } from 'vitest';
import { GiB } from '../../../support/cluster.ts';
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

/** The VM `cad` on host-1, whose snapshot `before` has the hardware `then`, and whose guest has `now`. */
async function changedSinceSnapshot(cluster, then: object, now: object) {
  const manager = cluster.at(2);
  const result = (begun) => cluster.wait(begun.then((task) => manager.tasks.resultOf(task)));
  await cluster.runVm('cad', 1, then);
  await result(manager.snapshots.create('cad', { name: 'before' }, null));
  await cluster.wait(manager.changeVm('cad', now));
  await cluster.wait(manager.rebootVm('cad'));
  await cluster.run(1500);
  return { manager, revert: () => result(manager.snapshots.revert('cad', 'before', false, null)) };
}

it('kills no guest for a revert whose device or memory others have taken since', async () => {
  const cluster = await QuietCluster.started({ hosts: 3 });
  await addPool(cluster, 'gpu', 'gpu', ['host-1']);
  const { manager, revert } = await changedSinceSnapshot(
    cluster,
    { pci: ['gpu'], memoryBytes: 4 * GiB },
    { pci: [], memoryBytes: GiB },
  );
  await cluster.runVm('taker', 1, { pci: ['gpu'] });
  await cluster.run(1500);
  await expect(revert()).rejects.toThrow('host-1 has no free device of pool gpu, and no other');
  await cluster.wait(manager.stopVm('taker', { force: true }));
  await cluster.runVm('large', 1, { memoryBytes: 5 * GiB });
  await cluster.run(1500);
  await expect(revert()).rejects.toThrow(/host-1 has less than .* of free memory/);
  expect(cluster.boots('cad')).toBe(2);
  await cluster.wait(manager.stopVm('large', { force: true }));
  await cluster.run(1500);
  await revert();
  await cluster.untilOn('cad', 'host-1');
});

it('says that the pool of a reverted VM is gone, also if one on the other bus has its name', async () => {
  const cluster = await QuietCluster.started({ hosts: 3 });
  await addPool(cluster, 'gpu', 'gpu', ['host-1']);
  const { manager, revert } = await changedSinceSnapshot(cluster, { pci: ['gpu'] }, { pci: [] });
  await cluster.wait(manager.stopVm('cad', { force: true }));
  await cluster.wait(manager.pools.remove('gpu'));
  await cluster.run(1500);
  await addPool(cluster, 'gpu', 'usb', ['host-1']);
  const text = 'there is no PCI pool gpu';
  expect(await revert()).toMatchObject({ notes: [expect.stringContaining(text)] });
  await cluster.run(1500);
  await expect(cluster.wait(manager.startVm('cad', {}))).rejects.toThrow(text);
  const why = JSON.stringify(await cluster.wait(manager.why.vm('cad')));
  expect(why).toContain(text);
  expect(why).toContain('holdfast vm set cad --remove-pci gpu');
});

it('names the device that is missing, and blames only its pool', async () => {
  const cluster = await QuietCluster.started({ hosts: 3 });
  await addPool(cluster, 'gpu', 'gpu', ['host-1']);
  await addPool(cluster, 'nic', 'nic', ['host-1']);
  await cluster.runVm('cad', 1, { pci: ['gpu', 'nic'] });
  const manager = cluster.at(2);
  await cluster.wait(manager.stopVm('cad', { force: true }));
  cluster.machine('host-1').virtual.passthrough.setPulled('0000:01:00.0', true);
  await cluster.run(12_000);
  const why = JSON.stringify(await cluster.wait(manager.why.vm('cad')));
  expect(why).toContain('a device of pool gpu on host-1 is missing');
  expect(why).toContain('holdfast vm set cad --pci gpu:optional --pci nic"');
});

it('tells of a renamed VM that runs without its USB device, and restarts it where one is', async () => {
  const cluster = await QuietCluster.started({ hosts: 3 });
  await addPool(cluster, 'stick', 'usb', ['host-2']);
  cluster.machine('host-1').virtual.passthrough.add('usb'); // in no pool
  await cluster.runVm('old', 1);
  const manager = cluster.at(3);
  await cluster.wait(manager.changeVm('old', { name: 'home', usb: ['stick'] }));
  await cluster.run(1500);
  expect((await cluster.wait(manager.why.vm('home'))).findings).toContainEqual(
    expect.objectContaining({ reason: 'device-absent' }),
  );
  expect(JSON.stringify(manager.status().warnings)).toContain('VM home runs without the device');
  cluster.machine('host-1').crash();
  await cluster.untilOn('home', 'host-2');
});
