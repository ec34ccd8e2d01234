// What hosts remember of a VM that is removed.

import { expect, it, vi } from 'vitest';
import { VmLocations } from '../../../../src/ha/membership/vm-locations.ts';
import { Cluster } from '../../../support/cluster.ts';

it('no host remembers where a VM ran that is removed, master or not', async () => {
  const lists = vi.spyOn(VmLocations.prototype, 'update');
  const cluster = await Cluster.started({ hosts: 3 });
  await cluster.runWeb({ disks: [{ sizeBytes: 2 ** 20 }] });
  const { manager } = cluster.machine('host-1');
  const { id } = manager.vm('web');
  const hosts = [...new Set(lists.mock.contexts)] as VmLocations[];
  lists.mockRestore();
  expect(hosts.map((host) => host.lastSeen(id)?.host)).toEqual(['host-1', 'host-1', 'host-1']);
  await cluster.wait(manager.stopVm('web', { force: true }));
  await cluster.wait(manager.removeVm('web'));
  await cluster.run(20_000);
  expect(hosts.map((host) => host.lastSeen(id))).toEqual([null, null, null]);
});
