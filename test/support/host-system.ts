// Gives the machines of a simulated cluster software and drives to report.

import type { HostSystem } from '../../src/ports/host-system.ts';
import type { Cluster } from './cluster.ts';

const bootedDaysAgo = 41;

/** Call it before the cluster starts. A drive's serial number ends with the numbers of its host and its device. */
export function describeMachines(cluster: Cluster, changes: Partial<HostSystem> = {}): Cluster {
  for (const [index, { virtual }] of cluster.machines.entries()) {
    virtual.system = {
      uptimeMs: () => bootedDaysAgo * 86_400_000 + cluster.now(),
      installed: async () => ({
        os: 'Debian GNU/Linux 12 (bookworm)',
        kernel: '6.1.0-28-amd64',
        qemu: '7.2.15',
        node: '26.15.1',
        configFile: '/var/lib/holdfast/config.yaml',
        dataDir: '/var/lib/holdfast/data',
      }),
      async drivesOf(device) {
        const number = virtual.devices.findIndex(({ name }) => name === device) + 1;
        const serial = `S64HNE0R${index + 1}0${number}`;
        return [{ name: `nvme${number}n1`, model: 'SAMSUNG MZQL21T9HCJR', serial }];
      },
      ...changes,
    };
  }
  return cluster;
}
