// A change of the timings is being rolled out: host-1 already has slower heartbeats, each of which comes after the others
// have begun to suspect it. A host that fails meanwhile is one failure like any other.

import { expect, it } from 'vitest';
import { hostId } from '../../../../src/model/ids.ts';
import { type Timings, timings, timingsProblem } from '../../../../src/model/limits.ts';
import { Cluster, MiB } from '../../../support/cluster.ts';
import { settlesWithin } from '../../../support/settles-within.ts';

it('a VM is failed over though one host beats less often than the others expect', async () => {
  const cluster = new Cluster({ hosts: 3 });
  const slower: Timings = {
    ...timings,
    heartbeatIntervalMs: 2000,
    suspectAfterMs: 6000,
    failAfterMs: 10_000,
    leaseDurationMs: 15_000,
    safetyMarginMs: 3000,
  };
  expect(timingsProblem(slower)).toBe(null);
  const options = cluster.world.options as { timings: Timings };
  options.timings = slower;
  cluster.machine('host-1').virtual.powerOn();
  options.timings = timings;
  await cluster.start();
  await cluster.run(10_000);
  await cluster.makeWeb({ disks: [{ sizeBytes: 4 * MiB }] });
  const { manager } = cluster.machine('host-1');
  await cluster.wait(manager.startVm('web', { on: hostId('host-2') }));
  await cluster.until(() => manager.vm('web').protection.status === 'protected', 20_000);
  cluster.machine('host-2').crash();
  await settlesWithin(cluster, 600_000, () => {
    expect(cluster.running('web')).toHaveLength(1);
  });
});
