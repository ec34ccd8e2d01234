// Gives the hosts of a simulated cluster PCI or USB devices, and puts them in a pool.

import type { DeviceKind } from '../../src/simulator/world/guest/passthrough.ts';
import type { Cluster } from './cluster.ts';

/** One device for each entry of `hosts`. */
export async function addPool(
  cluster: Cluster,
  name: string,
  kind: DeviceKind,
  hosts: readonly string[],
): Promise<void> {
  const { pools } = cluster.machines[0]!.manager;
  await cluster.wait(pools.create({ name, bus: kind === 'usb' ? 'usb' : 'pci' }));
  for (const host of hosts) {
    const { address } = cluster.machine(host).virtual.passthrough.add(kind);
    await cluster.wait(pools.add(name, { host, address }));
  }
  await cluster.run(1500);
}
