// What users see of the scrub: in the list of devices, the cluster's status and the metrics.

import { expect, it } from 'vitest';
import { DiskError } from '../../../../src/ports/disk.ts';
import { Cluster } from '../../../support/cluster.ts';
import { served } from '../served-cluster.ts';

const intervalMs = 60_000;
const everyMs = 500;

it('shows the last complete pass, and warns while a component cannot be scrubbed', async () => {
  const { cluster, manager, run, send } = await served(
    new Cluster({ hosts: 3, timings: { scrubIntervalMs: intervalMs } }),
  );
  const codes = () =>
    manager
      .status()
      .warnings.map(({ code }) => code)
      .filter((code) => code !== 'vm-not-redundant');
  // A second replica would replace the one that cannot be read.
  const policy = { failuresToTolerate: 0, stripes: 1 };
  const disks = [{ sizeBytes: 4 * 2 ** 20, policy }];
  const vm = { name: 'web', memoryBytes: 96 * 2 ** 20, policy, disks, hosts: ['host-2'] };
  expect((await send('POST /v1/vms', JSON.stringify(vm))).status).toBeLessThan(300);
  expect((await run('host show host-2')).out).toMatch(/^main .* \d+% +never *$/m);
  await cluster.run(intervalMs);
  expect((await run('host show host-2')).out).toMatch(/^main .* \d+% +\d+ s ago *$/m);
  expect(codes()).toEqual([]);

  const { disk } = cluster.machine('host-2');
  disk.fault = ({ kind, file }) =>
    kind === 'open' && file.endsWith('.data') ? new DiskError('missing', 'injected') : null;
  await cluster.until(() => codes().includes('scrub-failing'), 2 * intervalMs, everyMs);
  await cluster.until(() => codes().includes('scrub-overdue'), intervalMs, everyMs);
  expect((await run('cluster status')).out).toMatch(
    /scrub of device main of host-2 has completed no pass for \d+ s, and cannot read component/,
  );
  expect((await run('host show host-2')).out).toContain('the scrub cannot read component');
  const { body } = await send('GET /metrics');
  expect(body).toContain('holdfast_device_scrub_overdue{host="host-1",device="main"} 0');
  expect(body).toContain('holdfast_device_scrub_overdue{host="host-2",device="main"} 1');
  const [, age] = /_scrub_age_seconds\{host="host-2",device="main"\} (\d+)/.exec(body) ?? [];
  expect(1000 * Number(age)).toBeGreaterThanOrEqual(intervalMs);

  disk.fault = () => null;
  await cluster.until(() => codes().length === 0, 2 * intervalMs, everyMs);
});
