import { expect, it } from 'vitest';
import { Cluster, GiB, MiB } from '../../../support/cluster.ts';
import { takeSpace } from '../../../support/taken-space.ts';

async function withWeb(hosts: number, sizeBytes: number) {
  const cluster = await Cluster.started({ hosts, diskBytes: 100 * GiB, writeIntervalMs: 5000 });
  await cluster.runWeb({ disks: [{ sizeBytes }] });
  const status = () => cluster.machine('host-3').manager.status();
  const warnings = () => status().warnings.filter(({ code }) => code.startsWith('device-f'));
  return { cluster, status, warnings };
}

it('names the VM that fills a device, on another host, and is silent once the VM is off', async () => {
  const { cluster, status, warnings } = await withWeb(3, 90 * GiB);
  expect(status().capacity?.storage.forecast).toEqual({
    state: 'unknown',
    first: null,
    unknownDevices: 2,
  });
  takeSpace(cluster, 'host-2', { bytes: 20 * GiB });
  takeSpace(cluster, 'host-2', { vm: 'web', bytesPerSecond: 50 * MiB });
  await cluster.until(() => warnings().length > 0, 150_000, 1000);
  const [filling] = warnings();
  expect(filling).toMatchObject({
    code: 'device-filling',
    subjects: [{ name: 'host-2' }, { name: 'web' }],
    actions: [{ route: 'POST /v1/vms/:vm/stop', params: { vm: 'web' } }],
  });
  expect(filling?.text).toMatch(
    /^Device main of host-2 will be full in about 25 min: 7\d(\.\d)? GiB free. The growth comes from VM web \(2.9 GiB a minute\). A full device takes no new disks. Without free space, /,
  );
  expect(status().capacity?.storage).toMatchObject({
    fullest: { host: 'host-2' },
    forecast: { state: 'filling', first: { host: 'host-2', device: 'main' }, unknownDevices: 1 },
  });
  const explained = await cluster.wait(cluster.machine('host-3').manager.why.host('host-2'));
  expect(explained).toMatchObject({ reason: 'device-filling', takesData: 'yes' });
  await cluster.wait(cluster.machine('host-1').manager.stopVm('web', { force: true }));
  await cluster.until(() => warnings().length === 0, 15_000, 1000);
});

it('blames other files, suggests a drain that works, and forgets a host that is down', async () => {
  const { cluster, status, warnings } = await withWeb(4, 12 * GiB);
  // A replica that grows while its VM is off is being imported or repaired.
  await cluster.wait(cluster.machine('host-1').manager.stopVm('web', { force: true }));
  takeSpace(cluster, 'host-1', { vm: 'web', bytesPerSecond: 100 * MiB });
  takeSpace(cluster, 'host-2', { vm: 'web', bytes: 10 * GiB });
  takeSpace(cluster, 'host-2', { bytes: 76 * GiB, bytesPerSecond: 10 * MiB });
  await cluster.run(130_000);
  expect(warnings()).toMatchObject([
    {
      code: 'device-full',
      text: expect.stringMatching(
        /^Device main of host-2 is nearly full: 12.\d GiB free, enough for about 22 min at the present rate. The growth comes from files that are not VM disks \(60\d MiB a minute\)\. /,
      ),
      fix: expect.stringMatching(/^Find these files on host-2 .* drain-device host-2 main`.$/),
    },
  ]);
  const { deviceDrains } = cluster.machine('host-3').manager;
  await cluster.wait(deviceDrains.start('host-2', 'main'));
  await cluster.until(() => (warnings()[0]?.actions.length ?? 0) === 0, 30_000, 1000);
  await cluster.until(() => status().hosts[1]?.devices[0]?.drain === 'drained', 60_000, 1000);
  expect(status().capacity?.storage.forecast.state).toBe('unknown');
  cluster.machine('host-2').crash();
  await cluster.until(() => warnings().length === 0, 30_000, 1000);
});

it('never advises to remove or move VMs that take next to nothing', async () => {
  const { cluster, warnings } = await withWeb(4, GiB);
  takeSpace(cluster, 'host-2', { bytes: 91 * GiB });
  const fixes = new Set<string>();
  for (let second = 0; second < 40; second++) {
    await cluster.run(1000);
    for (const { fix } of warnings()) fixes.add(fix);
  }
  expect([...fixes].at(-1)).toMatch(/^Find these files on host-2 .* delete or move them\.$/);
  for (const fix of fixes) expect(fix).toMatch(/^Wait a few seconds|delete or move them\.$/);
});

it('names the largest VMs of a full device, and asks for a device if no other has room', async () => {
  const { cluster, status, warnings } = await withWeb(3, 90 * GiB);
  takeSpace(cluster, 'host-2', { vm: 'web', bytes: 80 * GiB });
  takeSpace(cluster, 'host-2', { bytes: 16 * GiB });
  takeSpace(cluster, 'host-3', { bytes: 80 * GiB });
  await cluster.run(25_000);
  expect(warnings()).toMatchObject([
    {
      text: 'Device main of host-2 is full and takes no new disks: 4 GiB free. The space is taken by VM web (80 GiB) and files that are not VM disks (16 GiB). Without free space, its replicas fall out of sync, and a VM without another replica waits with its writes',
      fix: 'Remove VMs or snapshots, or add a device to host-2 with `holdfast host add-device`: its replicas cannot all move elsewhere now.',
    },
  ]);
  expect(status().capacity?.storage.fullest).toMatchObject({ host: 'host-2', isFull: true });
});

it('says that replicas move to a new host, and suggests a rebalance if that is turned off', async () => {
  const cluster = await Cluster.started({ hosts: 3, diskBytes: 100 * GiB });
  const { manager } = cluster.machine('host-1');
  cluster.machine('host-3').crash();
  await cluster.run(10_000);
  const request = { memoryBytes: 96 * MiB, disks: [{ sizeBytes: 45 * GiB }], allowDegraded: true };
  for (const name of ['a', 'b']) await cluster.wait(manager.createVm({ name, ...request }));
  await cluster.machine('host-3').boot();
  await cluster.run(5000);
  for (const vm of ['a', 'b']) takeSpace(cluster, 'host-2', { vm, bytes: 44 * GiB });
  const fix = () => manager.status().warnings.find(({ code }) => code === 'device-full')?.fix;
  await cluster.run(25_000);
  expect(fix()).toBe(
    'Wait: replicas move to other devices by themselves, and `holdfast cluster moves` shows those under way.',
  );
  await cluster.wait(manager.diskBalancing.setAutomatic(false));
  await cluster.run(21_000);
  expect(fix()).toBe(
    'Move replicas to the devices that have room: `holdfast cluster balance --only disks --apply`.',
  );
});
