// The only host of an optional disk is lost permanently while the guest waits for that disk. After a restart, the guest
// would run without it.

import { expect, it } from 'vitest';
import { hostId } from '../../../../src/model/ids.ts';
import { Cluster, MiB } from '../../../support/cluster.ts';
import { settlesWithin } from '../../../support/settles-within.ts';

it.each([
  [true, false],
  [false, false],
  [false, true],
])(
  'a guest that hangs on it is started without it (daemon restarted: %s, told so only then: %s)',
  async (isRestarted, isToldLate) => {
    const cluster = await Cluster.started({ hosts: 4, timings: { repairDelayMs: 60_000 } });
    const policy = { failuresToTolerate: 0, stripes: 1 };
    await cluster.runWeb({
      disks: [{ sizeBytes: 4 * MiB }, { sizeBytes: 4 * MiB, required: isToldLate, policy }],
      objectHosts: { disk1: [hostId('host-4')] },
    });
    await cluster.run(5000);
    cluster.machine('host-4').crash();
    await cluster.run(5000);
    if (isRestarted) cluster.machine('host-1').virtual.restartDaemon();
    if (isToldLate) {
      await cluster.wait(cluster.machine('host-1').manager.setRequired('web', 'disk1', false));
    }
    await settlesWithin(cluster, 1_200_000, () => {
      expect(cluster.boots('web')).toBe(2);
    });
  },
);
