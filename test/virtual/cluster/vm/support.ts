// A small virtual cluster whose hosts offer what a test says.

import type { HostCapabilities } from '../../../../src/model/vm/capabilities.ts';
import { Cluster } from '../../../support/cluster.ts';

export const MiB = 2 ** 20;
export const disks = [{ sizeBytes: 4 * MiB }];

export function offer(cluster: Cluster, host: string, change: Partial<HostCapabilities>): void {
  const { virtual } = cluster.machine(host);
  virtual.capabilities = { ...virtual.capabilities, ...change };
}

/** Three hosts, each with its own changes to what a machine offers by default. */
export async function threeHosts(
  offers: readonly Partial<HostCapabilities>[] = [],
  seed = 1,
): Promise<Cluster> {
  const cluster = new Cluster({ hosts: 3, seed });
  offers.forEach((change, index) => offer(cluster, `host-${index + 1}`, change));
  await cluster.start();
  await cluster.run(1000);
  return cluster;
}
