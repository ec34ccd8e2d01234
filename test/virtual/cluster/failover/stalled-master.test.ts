// A master stalls for a moment, too briefly to abdicate, and reads a VM's protection state before the heartbeats that
// arrived meanwhile. The VM must still be restarted when its host dies later.

import { expect, it } from 'vitest';
import { hostId } from '../../../../src/model/ids.ts';
import { Cluster, MiB } from '../../../support/cluster.ts';
import { firstOf } from '../../../support/effort.ts';
import { settlesWithin } from '../../../support/settles-within.ts';

it.each(firstOf(1, [150, 0, 350]))(
  'a VM that was switched off and on again is protected (phase %i ms)',
  async (phaseMs) => {
    const cluster = await Cluster.started({ hosts: 3 });
    await cluster.makeWeb({ disks: [{ sizeBytes: 4 * MiB }] });
    const one = cluster.machine('host-1');
    const two = cluster.machine('host-2');
    expect(one.manager.status().master).toBe('host-1');
    const isProtected = () => two.manager.vm('web').protection.status === 'protected';
    await cluster.wait(two.manager.startVm('web', { on: hostId('host-2') }));
    await cluster.until(isProtected, 10_000);
    await cluster.wait(two.manager.stopVm('web', { force: true }));
    await cluster.run(3000 + phaseMs);

    let isStill = false;
    cluster.world.observe({
      reached(machine, point) {
        if (isStill || machine !== one.virtual) return;
        if (point.at !== 'protection.set' || !point.protected) return;
        isStill = true;
        cluster.world.time.after(5, () => one.virtual.freezeDaemon());
      },
    });
    await cluster.wait(two.manager.startVm('web', { on: hostId('host-2') }));
    await cluster.until(() => isStill, 5000);
    await cluster.run(1445);
    one.virtual.thawDaemon();
    await cluster.run(20_000);
    expect(one.manager.status().master).toBe('host-1');
    expect(cluster.log.filter((line) => line.includes('stalled for'))).toEqual([]);
    expect(isProtected()).toBe(true);

    two.crash();
    await settlesWithin(cluster, 120_000, () => {
      expect(cluster.running('web')).toHaveLength(1);
    });
  },
);
