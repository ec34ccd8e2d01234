// The configuration of one host once asked for a long lease, and was corrected. All voters had noted that length for good, and
// waited for it whenever one of them had been restarted or cut off: hours later VMs stayed off for as long.

import { expect, it } from 'vitest';
import { hostId } from '../../../../src/model/ids.ts';
import { type Timings, timingsProblem } from '../../../../src/model/limits.ts';
import { Cluster, MiB } from '../../../support/cluster.ts';
import { slowWrites } from '../../../support/effort.ts';

const longMs = 60_000;

/** Starts the host's daemon anew with this lease in its configuration. */
async function configure(cluster: Cluster, name: string, leaseDurationMs: number): Promise<void> {
  const options = cluster.world.options as { timings: Timings };
  const { timings } = options;
  const safetyMarginMs = Math.max(1000, leaseDurationMs / 50);
  options.timings = { ...timings, leaseDurationMs, safetyMarginMs };
  expect(timingsProblem(options.timings)).toBe(null);
  cluster.machine(name).killDaemon();
  await cluster.machine(name).boot();
  options.timings = timings;
}

it.each(['restarted', 'cut off for a moment'])(
  'a VM is restarted in time long after a lease was too long (a voter was %s)',
  async (what) => {
    const cluster = await Cluster.started({ hosts: 4, writeIntervalMs: slowWrites(5000) });
    await cluster.runWeb({ disks: [{ sizeBytes: 4 * MiB }] });
    const { manager } = cluster.machine('host-2');
    await cluster.until(() => manager.vm('web').protection.status === 'protected', 10_000);
    await configure(cluster, 'host-4', longMs);
    await cluster.run(5000);
    await configure(cluster, 'host-4', 4000);
    // Every promise of that length is long over.
    await cluster.run(3 * longMs);
    if (what === 'restarted') {
      cluster.machine('host-2').killDaemon();
      await cluster.machine('host-2').boot();
    } else {
      const others = ['host-1', 'host-3', 'host-4'].map(hostId);
      cluster.world.partition('storage', [['host-2'], others]);
      await cluster.run(2000);
      cluster.world.heal('storage');
    }
    await cluster.run(20_000);
    expect(cluster.running('web')).toEqual(['host-1']);
    cluster.machine('host-1').crash();
    const beganMs = cluster.now();
    await cluster.until(() => cluster.running('web').length === 1, 2 * longMs);
    expect(cluster.now() - beganMs).toBeLessThan(20_000);
  },
);
