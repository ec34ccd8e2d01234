// The death of a host is survived though the link between the two voters that are left fails again and again.

import { expect, it } from 'vitest';
import { hostId } from '../../../../src/model/ids.ts';
import { Cluster, MiB } from '../../../support/cluster.ts';

it.each([
  [2000, 1800],
  [1500, 1800],
])(
  'a VM is restarted though its voters reach each other for %i ms, and then not for %i',
  async (upMs, downMs) => {
    const [a, b, dies] = ['host-4', 'host-5', 'host-3'];
    const cluster = await Cluster.started({ hosts: 5 });
    await cluster.makeWeb(
      { disks: [{ sizeBytes: 4 * MiB }], hosts: [a, b, dies].map(hostId) },
      'host-4',
    );
    const { manager } = cluster.machine('host-4');
    await cluster.wait(manager.startVm('web', { on: hostId(dies) }));
    await cluster.until(() => manager.vm('web').protection.status === 'protected', 10_000);
    const flap = async () => {
      cluster.world.block('storage', a, b);
      cluster.world.block('storage', b, a);
      await cluster.run(downMs);
      cluster.world.heal('storage');
      await cluster.run(upMs);
    };
    for (let times = 0; times < 3; times += 1) await flap();
    cluster.machine(dies).crash();
    const diedAtMs = cluster.now();
    while (cluster.running('web').length === 0 && cluster.now() - diedAtMs < 300_000) await flap();
    const tookMs = cluster.now() - diedAtMs;
    cluster.assertSafe();
    expect(tookMs).toBeLessThan(60_000);
  },
);
