// The status and `doctor` name the guests whose QEMU has a known defect, and a step that cures it.

import { expect, it } from 'vitest';
import { checkGuestsQemu } from '../../../../src/daemon/doctor/guest-checks.ts';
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
  return { cluster, manager, install, warnings: () => manager.status().warnings };
}

it('goes by the binary of the guest, through an update of its host and a migration', async () => {
  const { cluster, manager, install, warnings } = await clusterOn('10.0.2');
  expect(warnings()).toMatchObject([
    {
      code: 'qemu-defect',
      text: expect.stringMatching(/^web on host-1 runs in QEMU 10\.0\.2, .* loses writes/),
      fix: expect.stringContaining('Install QEMU 10.0.10 or later'),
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
