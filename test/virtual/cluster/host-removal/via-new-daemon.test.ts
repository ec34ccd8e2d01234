// A daemon that has just started has no connections yet: the other hosts redial after up to 400 ms (`maxRedialMs` in
// src/platform/net/tls-transport.ts). It must not take them for dead, whether it removes a host or is asked to agree.

import { expect, it } from 'vitest';
import { hostId } from '../../../../src/model/ids.ts';
import { Cluster } from '../../../support/cluster.ts';

it.each([
  [3, 'host-3', 'host-2', false, 1],
  [4, 'host-4', 'host-4', true, 0],
])(
  'of %i hosts %s removes none that lives, while %s is new (force: %s)',
  async (hosts, asked, anew, force, failuresToTolerate) => {
    const cluster = await Cluster.started({ hosts });
    const one = cluster.machine('host-1');
    const disks = [{ sizeBytes: 4 * 2 ** 20 }];
    await cluster.wait(
      one.manager.createVm({
        name: 'web',
        memoryBytes: 96 * 2 ** 20,
        disks,
        policy: { failuresToTolerate, stripes: 1 },
      }),
    );
    await cluster.wait(one.manager.startVm('web', { on: hostId('host-1') }));
    await cluster.run(5000);
    const cut = (a: string, b: string) => {
      for (const [from, to] of [
        [a, b],
        [b, a],
      ] as const)
        cluster.world.block('both', from, to);
    };
    if (asked !== anew) cut('host-1', asked);
    await cluster.run(20_000);
    cluster.machine(anew).killDaemon();
    cut('host-1', anew);
    await cluster.machine(anew).boot();
    const removed = cluster
      .machine(asked)
      .manager.removeHost('host-1', { force })
      .then(() => 'removed', String);
    await cluster.run(300);
    cluster.world.heal('both');
    const said = await cluster.wait(removed);
    await cluster.run(20_000);
    expect([said, cluster.running('web')]).toEqual([
      expect.stringContaining('host-1 is still online'),
      ['host-1'],
    ]);
  },
);
