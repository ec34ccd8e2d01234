// The status and `doctor` name the guests whose QEMU has a known defect, and a step that cures it.

import { expect, it } from 'vitest';
import { checkGuestsQemu } from '../../../../src/daemon/doctor/guest-checks.ts';
import { HoldfastError } from '../../../../src/model/errors.ts';
import { Cluster, MiB } from '../../../support/cluster.ts';

async function clusterOn(version: string) {
  const cluster = await Cluster.started({ hosts: 3 });
  const install = async (qemuVersion: string, ...hosts: string[]) => {
    for (const host of hosts) {
      const machine = cluster.world.machine(host);
      machine.capabilities = { ...machine.capabilities, qemuVersion };
    }
    await cluster.run(3000);
  };
  await install(version, 'host-1', 'host-2', 'host-3');
  await cluster.runWeb({ disks: [{ sizeBytes: 4 * MiB }] });
  await cluster.run(3000);
  const { manager } = cluster.machine('host-2');
  /** Resolves with a task's result, and rejects with its error. */
  const done = async (begun) => {
    const { id } = await cluster.wait(begun);
    for (; ; await cluster.run(200)) {
      const { endedAt, error, result } = await cluster.wait(manager.tasks.get(id));
      if (error !== null) throw Object.assign(new Error(), error);
      if (endedAt !== null) return result;
    }
  };
  return { cluster, manager, done, install, warnings: () => manager.status().warnings };
}

it('goes by the binary of the guest, through an update of its host and a migration', async () => {
  const { cluster, manager, install, warnings } = await clusterOn('10.0.2');
  expect(warnings()).toMatchObject([
    {
      code: 'qemu-defect',
      text: expect.stringMatching(/^web on host-1 runs in QEMU 10\.0\.2, .* loses writes/),
      fix: expect.stringContaining('Install QEMU 10.0.10, or a later 10.0.x'),
    },
  ]);

  await install('10.0.13', 'host-1');
  expect(manager.vm('web').qemuVersion).toBe('10.0.2');
  expect(warnings()[0].fix).toContain('`holdfast vm reboot web`');

  await install('7.2.22', 'host-2');
  expect(warnings()[0].fix).not.toContain('--to');

  await install('10.0.13', 'host-3');
  expect(warnings()[0].fix).toContain('`holdfast vm migrate web --to host-3`');
  const doctorOf = (host: string) =>
    checkGuestsQemu({ status: cluster.machine(host).manager.status() });
  expect(await doctorOf('host-1')).toMatchObject([{ status: 'warning', fix: warnings()[0].fix }]);
  expect(await doctorOf('host-2')).toEqual([]);

  await cluster.wait(manager.migrations.start('web', { to: 'host-3' }));
  await cluster.until(() => manager.vm('web').qemuVersion === '10.0.13', 60_000);
  expect(warnings()).toEqual([]);
});

it('offers no migration that a rule forbids', async () => {
  const { cluster, manager, install, warnings } = await clusterOn('8.2.2');
  const affinity = { hosts: ['host-1', 'host-2'], required: true };
  await cluster.wait(manager.changeVm('web', { affinity }));
  await install('10.0.13', 'host-3');
  expect(warnings()[0].fix).not.toContain('--to');
});

it('refuses to grow the disk of a guest whose QEMU would hang, and blocks nothing', async () => {
  const { cluster, manager, done } = await clusterOn('8.1.2');
  await done(manager.snapshots.create('web', { name: 'before' }, null));
  const grow = () => done(manager.resizeDisk('web', 'disk0', { addBytes: MiB }, null));
  await expect(grow()).rejects.toMatchObject({
    message: expect.stringContaining('8.1.2 would hang'),
  });
  await cluster.wait(manager.stopVm('web', { force: true }));
  expect(await grow()).toMatchObject({ sizeBytes: 5 * MiB });
});

it('does not repeat a merge that would pause the guest for too long', async () => {
  const { cluster, manager, done } = await clusterOn('10.0.2');
  cluster.workload.forcesQcow2 = true;
  await done(manager.snapshots.create('web', { name: 'before' }, null));
  const { layers } = cluster.machine('host-1').guest('web');
  const seenBy = layers.seenBy.bind(layers);
  let attempts = 0;
  const mergeProgress = async () => {
    attempts += 1;
    throw new HoldfastError('guest-failed', 'too slow', { details: { kind: 'pause-too-long' } });
  };
  layers.seenBy = (daemon) => Object.assign(seenBy(daemon), { mergeProgress });
  const remove = () => done(manager.snapshots.remove('web', 'before', null));
  await expect(remove()).rejects.toMatchObject({ todo: expect.stringContaining('newer QEMU') });
  await cluster.run(45_000);
  expect([attempts, cluster.boots('web')]).toEqual([1, 1]);

  await cluster.wait(manager.stopVm('web', { force: true }));
  await remove();
  expect(manager.vm('web').spec.snapshots).toBeUndefined();
});
