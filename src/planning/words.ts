// The sentences of a plan, for the command line and the web UI alike.

import { limits } from '../model/limits.ts';
import { roundSize } from '../model/quantities.ts';
import { counted } from '../model/text/counted.ts';
import type { FindingCode, Verdict } from './findings.ts';
import type { MovePlan } from './plan.ts';
import type { ClusterSize } from './sizing.ts';

/** In the order of a report. */
export const sections: readonly (readonly [Verdict, heading: string])[] = [
  ['blocked', 'Cannot be imported as they are'],
  ['attention', 'Can be imported, but need attention'],
  ['ready', 'Good to know'],
  ['skipped', 'Skipped'],
];

/** Such as `db (Hard disk 2)`. */
export function vmsWith({ vms }: MovePlan, code: FindingCode): string[] {
  return vms.flatMap(({ name, findings }) =>
    findings
      .filter((it) => it.code === code)
      .map(({ detail }) => (detail === null ? name : `${name} (${detail})`)),
  );
}

export function sizeHeadline({ hosts, problem }: ClusterSize): string {
  if (problem === null) return `${hosts} hosts survive the failure of any one.`;
  return hosts > limits.maxHosts
    ? `These VMs need at least ${hosts} hosts, and ${problem}. Choose larger hosts, or plan for fewer vSphere clusters at a time.`
    : `${hosts} hosts are not enough: ${problem}.`;
}

export function sizeFacts({ totals }: MovePlan, size: ClusterSize): (readonly [string, string])[] {
  const { host, hosts, limitedBy, neededHostStorageBytes: neededBytes } = size;
  const { storageBytes } = host;
  const share = (bytes: number, all: number) =>
    `${roundSize(bytes)} of ${roundSize(all)} after a failure (${Math.round((100 * bytes) / all)}%)`;
  const leftOut = totals.vms - totals.skipped - size.vms;
  const cpus = (hosts - 1) * host.cpus;
  const causes = {
    policy: `the votes of the policy ${size.policy}`,
    memory: 'memory',
    storage: 'storage',
    cpus: 'the ratio of vCPUs to CPUs',
  };
  const facts = {
    'Each host': `${counted(host.cpus, 'CPU')}, ${roundSize(host.memoryBytes)} of memory${storageBytes ? `, ${roundSize(storageBytes)} of storage` : ''}`,
    'Planned for': `${counted(size.vms, 'VM')}, ${size.runningVms} running${leftOut > 0 ? `; without ${counted(leftOut, 'blocked VM')}` : ''}`,
    'Limited by': limitedBy && causes[limitedBy],
    [`With ${hosts - 1} hosts`]: size.withOneFewer,
    Memory: share(size.memoryBytes, size.survivingMemoryBytes),
    vCPUs: `${size.vcpus} on ${cpus} CPUs after a failure (${(size.vcpus / cpus).toFixed(1)} for each)`,
    Replicas: `${storageBytes ? share(size.replicaBytes, (hosts - 1) * storageBytes) : roundSize(size.replicaBytes)}, with the policy ${size.policy}`,
    Storage:
      !storageBytes &&
      neededBytes &&
      `about ${roundSize(neededBytes)} in each host would hold them`,
    Reserve:
      size.needsEmptyHost &&
      'keep one host empty: spread over all hosts, the free memory would not hold each VM',
  };
  return Object.entries(facts).flatMap(([label, text]) => (text ? [[label, text] as const] : []));
}
