// A host's list of guests follows the guest, also if the answer to a resume is lost.

import { expect, it, vi } from 'vitest';
import { HoldfastError } from '../../../../src/model/errors.ts';
import { Cluster, MiB } from '../../../support/cluster.ts';

it('lists a guest as running whose resume has failed after it took effect', async () => {
  const cluster = await Cluster.started({ hosts: 3 });
  await cluster.runWeb({ disks: [{ sizeBytes: MiB }], protected: false });
  const host = cluster.machine('host-1');
  const guest = host.guest('web');
  const resume = guest.resume.bind(guest);
  vi.spyOn(guest, 'resume').mockImplementationOnce((deadlineMs) => {
    resume(deadlineMs);
    throw new HoldfastError('timeout', 'its guard did not answer');
  });
  cluster.world.isolate('both', 'host-1');
  await cluster.until(() => host.manager.vm('web').power === 'paused', 10_000);
  cluster.world.heal('both');
  await cluster.run(8000);
  expect([cluster.running('web'), host.manager.vm('web').power]).toEqual([['host-1'], 'running']);
});
