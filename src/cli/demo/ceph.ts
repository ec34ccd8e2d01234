// The Ceph cluster of `holdfast demo --ceph`. It becomes the default storage, so the VMs are created as without it.

import { join } from 'node:path';
import { LocalCeph } from '../../lab/ceph/local-ceph.ts';
import type { ClusterOptions, DemoCluster } from './cluster.ts';

const storage = 'ceph';

/** Its processes are the demo's, and end with it. */
export async function addCeph(
  { client }: DemoCluster,
  { folder, network, reporter, signal }: ClusterOptions,
): Promise<void> {
  reporter.say('starting Ceph: a monitor, a manager and three OSDs');
  const ceph = new LocalCeph({
    folder: join(folder, 'ceph'),
    prefix: network.onClient,
    osds: 3,
    address: await network.addCephAddress(),
    pool: { name: 'vms', placementGroups: 8, size: 3, minSize: 2 },
  });
  await ceph.start();
  await ceph.addTo(client, storage, signal);
  await client.call('POST /v1/storages/:storage/default', { storage });
  reporter.say(`pool ${ceph.pool} is the default storage; the VMs' disks are RBD images`);
}
