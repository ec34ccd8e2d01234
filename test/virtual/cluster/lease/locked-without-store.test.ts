// A host served a disk of a VM that is off. Its daemon was restarted where its store can not be used, so it can not give the
// VM's lock back, and it is there all the time.

import { expect, it } from 'vitest';
import { DiskError } from '../../../../src/ports/disk.ts';
import { Cluster, MiB } from '../../../support/cluster.ts';
import { settlesWithin } from '../../../support/settles-within.ts';

const repairDelayMs = 20_000;

it('the disks of the VM are repaired all the same', async () => {
  const cluster = await Cluster.started({ hosts: 5, timings: { repairDelayMs } });
  await cluster.makeWeb({ disks: [{ sizeBytes: 4 * MiB }] });
  const server = cluster.machine('host-5');
  const request = { disk: 'disk0', socket: '/s/web.sock', readOnly: false, onEnded: () => {} };
  await cluster.wait(server.manager.serveDisk('web', request));
  server.killDaemon();
  server.disk.fault = ({ kind }) => (kind === 'sync' ? new DiskError('failed', 'I/O error') : null);
  await server.boot();
  cluster.machine('host-2').crash(); // for good
  await settlesWithin(cluster, repairDelayMs + 120_000, () => {
    const { manager } = cluster.machine('host-1');
    expect(manager.object('web/disk0').problems).toEqual([]);
    expect(manager.object('web/namespace').problems).toEqual([]);
  });
});
