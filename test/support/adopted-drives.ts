// Puts a copy of a simulated drive into another host, as `host add-device --adopt` does.

import { virtualCluster } from '../../src/simulator/world/disk/devices.ts';
import type { VirtualDisk } from '../../src/simulator/world/disk/disk.ts';
import { adoptDrive, examineDrive } from '../../src/storage/found/adoption.ts';
import type { Cluster, Machine } from './cluster.ts';

/** Empties the bay of this device on all hosts. */
export async function freeBay(cluster: Cluster, bay: string): Promise<void> {
  for (const { virtual } of cluster.machines) {
    virtual.device(bay).isConfigured = false;
    virtual.killDaemon();
    virtual.startDaemon();
  }
  await cluster.run(6000);
}

/** Adopts the image that was last taken of `drive`, and restarts the daemon if the bay was free. */
export async function adoptImage(
  cluster: Cluster,
  drive: VirtualDisk,
  { virtual, name: host }: Machine,
  bay: string,
): Promise<void> {
  const device = virtual.device(bay);
  const needsRestart = !device.isConfigured;
  device.install();
  device.disk.restore(drive);
  // The invariants would take the very files of an image for lost.
  for (const [name, file] of device.disk.files) device.disk.files.set(name, { ...file });
  const disk = device.disk.attach();
  const content = await cluster.wait(examineDrive(disk));
  const owner = { cluster: virtualCluster, host, newId: () => device.store };
  await cluster.wait(adoptDrive(disk, content!, owner));
  if (needsRestart) {
    virtual.killDaemon();
    virtual.startDaemon();
  }
  await cluster.run(8000);
}
