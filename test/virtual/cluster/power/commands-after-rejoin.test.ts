// Commands to a host that has just started or rejoined after a partition: its directory lags by some hundred
// milliseconds.

import { beforeEach, describe, expect, it } from 'vitest';
import { hostId } from '../../../../src/model/ids.ts';
import { Cluster } from '../../../support/cluster.ts';
import { firstOf } from '../../../support/effort.ts';

const setMemory = (cluster: Cluster, bytes: number): void => {
  for (const { virtual } of cluster.machines) virtual.memoryBytes = bytes;
};

describe.each(['started', 'cut off'])('a host that was %s until just now', (how) => {
  let cluster: Cluster;

  /** While host-1 was away the VM was switched on, and its host died. HA has no room for it yet. */
  beforeEach(async () => {
    cluster = await Cluster.started({ hosts: 5 });
    await cluster.makeWeb({ disks: [{ sizeBytes: 4 * 2 ** 20 }] });
    const one = cluster.machine('host-1');
    if (how === 'started') one.crash();
    else cluster.world.isolate('both', 'host-1');
    await cluster.run(5000);
    const { manager } = cluster.machine('host-3');
    await cluster.wait(manager.startVm('web', { on: hostId('host-4') }));
    await cluster.until(() => manager.vm('web').protection.status === 'protected', 10_000);
    setMemory(cluster, 2 ** 20);
    cluster.machine('host-4').crash();
    await cluster.run(20_000);
    if (how === 'started') await one.boot();
    else cluster.world.heal('both');
    await cluster.until(() => one.manager.vm('web').accessible, 10_000);
  });

  it.each(firstOf(1, [0, 100]))('removes no VM that HA is about to restart (%i ms)', async (ms) => {
    await cluster.run(ms);
    const { manager } = cluster.machine('host-1');
    const said = await cluster.wait(manager.removeVm('web').then(() => 'removed', String));
    expect(said).toMatch('Stop it first');
    setMemory(cluster, 2 ** 33);
    await cluster.until(() => cluster.running('web').length === 1, 60_000);
  });

  it.each(firstOf(1, [0, 100]))(
    'does not say that such a VM is off, and leave it on (%i ms)',
    async (ms) => {
      await cluster.run(ms);
      const { manager } = cluster.machine('host-1');
      await cluster.wait(manager.stopVm('web', { force: true }));
      setMemory(cluster, 2 ** 33);
      await cluster.run(60_000);
      expect(cluster.running('web')).toEqual([]);
    },
  );

  it('serves no disk of such a VM', async () => {
    const { manager } = cluster.machine('host-1');
    const request = { disk: 'disk0', socket: '/s/web', readOnly: false, onEnded: () => {} };
    const said = await cluster.wait(manager.serveDisk('web', request).then(() => 'served', String));
    expect(said).toMatch('Stop it first');
  });
});
