// Clusters whose votes retreat within seconds, and views of the committed voters of the VM `web`.

import { expect } from 'vitest';
import type { DiskRecord, NamespaceRecord } from '../../../../src/model/record.ts';
import { Cluster, type ClusterOptions, type Machine, MiB } from '../../../support/cluster.ts';

export const timings = { retreatDelayMs: 3000, repairIntervalMs: 500 };
export const disks = [{ sizeBytes: MiB, policy: { failuresToTolerate: 1, stripes: 1 } }];
export const home = 'host-1 host-2 host-3';

export function started(options: ClusterOptions): Promise<Cluster> {
  const all = { ...timings, ...options.timings };
  return Cluster.started({ writeIntervalMs: 500, ...options, timings: all });
}

/** `web` runs on `own`. Its other replica is on `other`. */
export async function twoNodes(options: Partial<ClusterOptions> = {}) {
  const cluster = await started({ hosts: 3, witnesses: ['host-3'], ...options });
  await cluster.runWeb({ disks });
  const [own, other, witness] = cluster.machines as [Machine, Machine, Machine];
  return { cluster, own, other, witness };
}

/** Like `twoNodes`, when `other` is down and `own` has the only vote. */
export async function loneNode(options: Partial<ClusterOptions> = {}) {
  const nodes = await twoNodes(options);
  nodes.other.crash();
  await untilVoters(nodes.cluster, 'host-1');
  return nodes;
}

export function recordsOf(cluster: Cluster, name = 'web'): (NamespaceRecord | DiskRecord)[] {
  const vm = cluster.ledger.namespaces().find((one) => one.name === name);
  return vm ? [vm, ...vm.disks.flatMap((disk) => cluster.ledger.disk(disk) ?? [])] : [];
}

/** The distinct groups of voters of the VM's objects. */
export function votersOf(cluster: Cluster, name = 'web'): string[] {
  const groups = recordsOf(cluster, name).map(({ voters, nextVoters }) => {
    const hosts = voters.map(({ host }) => host);
    return nextVoters ? 'changing' : hosts.sort().join(' ');
  });
  return [...new Set(groups)];
}

/** Throws an `AssertionError` if all objects do not get these voters in time. */
export async function untilVoters(cluster: Cluster, hosts: string, limitMs = 20_000) {
  await cluster.until(() => votersOf(cluster).join() === hosts, limitMs).catch(() => undefined);
  expect(votersOf(cluster)).toEqual([hosts]);
}

export function retreatsOf(cluster: Cluster): string[] {
  const texts = cluster.machines.flatMap(({ events }) => events.map(({ text }) => text));
  return texts.filter((text) => /^The votes of .* retreat /.test(text));
}

export async function expectWriting(cluster: Cluster): Promise<void> {
  await cluster.run(6000);
  const before = cluster.writes('web');
  await cluster.run(2000);
  expect(cluster.writes('web')).toBeGreaterThan(before);
}
