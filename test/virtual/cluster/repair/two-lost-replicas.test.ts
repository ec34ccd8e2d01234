// Of three copies two are lost. For the first there is no place, the host of the second is back with an empty disk.

import { expect, it } from 'vitest';
import { Cluster, MiB } from '../../../support/cluster.ts';
import { slowWrites } from '../../../support/effort.ts';
import { settlesWithin } from '../../../support/settles-within.ts';

const repairDelayMs = 20_000;

it.each(['running', 'off'])('makes the one anew that can be (the VM is %s)', async (power) => {
  const cluster = await Cluster.started({
    hosts: 5,
    writeIntervalMs: slowWrites(1000),
    witnesses: ['host-4', 'host-5'],
    timings: { repairDelayMs },
  });
  const web = {
    disks: [{ sizeBytes: 2 * MiB }],
    policy: 'mirror-3',
    hosts: cluster.machines.map(({ name }) => name),
  };
  await (power === 'running' ? cluster.runWeb(web) : cluster.makeWeb(web));
  const { manager } = cluster.machine('host-1');
  cluster.machine('host-2').crash(); // for good
  await cluster.run(repairDelayMs + 60_000);
  cluster.machine('host-3').virtual.replaceDisk();
  await settlesWithin(cluster, 600_000, () => {
    const states = manager
      .object('web/disk0')
      .components.map(({ host, state }) => `${host} ${state}`);
    expect(states).toContain('host-3 active');
  });
});
