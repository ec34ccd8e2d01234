// A cluster whose VM `web` is about to be restored live over its own disks.

import { expect } from 'vitest';
import type { VmRequest } from '../../../../src/manager/api.ts';
import type { ClusterOptions } from '../../../support/cluster.ts';
import { QuietCluster } from '../maintenance/fixture.ts';
import { ended } from '../tasks/support.ts';
import { blocks, RestoredWeb } from './restored-web.ts';

/** `web` has run on since its backup, and is off. */
export async function outdated(
  request: Partial<VmRequest> = {},
  options: Partial<ClusterOptions> = {},
) {
  const cluster = await QuietCluster.started({ hosts: 3, ...options });
  const web = new RestoredWeb(cluster);
  cluster.allowViolation('removed-by-user'); // it knows only the requests of scenarios
  for (const machine of cluster.world.machines)
    machine.capabilities = { ...machine.capabilities, hasTpm: true, firmwares: ['uefi'] };
  if (options.ceph) await cluster.addCeph();
  await cluster.run(1000);
  const { kept } = web;
  const done = async (task: Parameters<typeof ended>[2]) =>
    expect((await ended(cluster, web.manager, task)).error).toBeNull();
  Object.assign(cluster.workload, { blocks, intervalMs: 10 });
  await cluster.runVm('web', 1, request);
  await web.stop();
  await done(web.manager.createBackup('web', { repository: kept.path }, null));
  await web.start();
  await cluster.run(500);
  await web.stop();
  cluster.workload.intervalMs = 2000;
  const backup = kept.newestOf('web');
  const begin = (more = {}, on = 1) =>
    cluster
      .at(on)
      .restores.inPlace(
        'web',
        { repository: kept.path, backup, live: true, ...more },
        () => null,
        null,
      );
  const stored = () =>
    [
      ...cluster.ledger.disks().map(({ id }) => id),
      ...(options.ceph ? cluster.world.ceph.images.keys() : []),
    ].sort();
  const cancel = (on = 2) => cluster.at(on).restores.live.cancel('web', true);
  async function replace(more = {}): Promise<void> {
    await done(begin(more));
    await web.writes();
  }
  return { web, cluster, kept, done, begin, replace, cancel, stored };
}
