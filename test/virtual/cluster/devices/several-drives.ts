// Clusters whose hosts have several data devices, and overcommit them as real hosts do by default.

import {
  defaultOvercommitRatio,
  defaultThresholds,
} from '../../../../src/storage/devices/fullness.ts';
import { Cluster, type ClusterOptions } from '../../../support/cluster.ts';

export const drives = (count: number, diskBytes: number) =>
  Array.from({ length: count }, (_, at) => ({ name: `d${at}`, class: 'fast' as const, diskBytes }));

export async function overcommitting(options: ClusterOptions): Promise<Cluster> {
  const cluster = new Cluster(options);
  const overcommit = { ratio: defaultOvercommitRatio, isStrict: false };
  for (const { virtual } of cluster.machines)
    virtual.hostOptions = {
      ...virtual.hostOptions,
      thresholds: { ...defaultThresholds, overcommit },
    };
  await cluster.start();
  await cluster.run(1000);
  return cluster;
}
