// A voter that was out of touch protects a lock for one lease from when it has heard the host that asks. So it may call
// the lock free to the master a moment sooner than to the host that is told to start the VM.

import { expect, it } from 'vitest';
import { Cluster } from '../../../support/cluster.ts';

it.each([100, 400])(
  'starts a VM at the first attempt on a host that listened for %i ms before its first heartbeat',
  async (recoverMs) => {
    const cluster = await Cluster.started({ hosts: 3 });
    await cluster.runWeb({ disks: [{ sizeBytes: 2 ** 20 }] });
    const returning = cluster.machine('host-2');
    cluster.machine('host-1').crash();
    returning.crash();
    await cluster.run(20_000);

    // The master, host-3, has only a vote; host-2 has the copy.
    returning.virtual.recoverMs = recoverMs;
    await returning.boot();
    await cluster.until(() => cluster.running('web').length > 0, 20_000);

    expect(cluster.running('web')).toEqual(['host-2']);
    expect(cluster.log.filter((line) => line.includes('starting (ordered on'))).toHaveLength(1);
  },
);
