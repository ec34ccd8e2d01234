// Finds how many hosts of one size the VMs need to survive the failure of any one. Sums give only the number at which the
// search begins. A number is enough once the product's own placement has found room for each VM and replica.

import { footprintOf } from '../model/ha/footprint.ts';
import { hostId } from '../model/ids.ts';
import { limits } from '../model/limits.ts';
import { builtInPolicies, hostsNeeded, replicaCount, type StoragePolicy } from '../model/policy.ts';
import { sum } from '../model/primitives/totals.ts';
import { roundSize } from '../model/quantities.ts';
import { UsageError } from '../model/text/usage-error.ts';
import type { ClusterModel } from '../schema/cluster/model.ts';
import type { PlanPolicy } from './choices.ts';
import { layOutDisks } from './disk-layout.ts';
import { layOutGuests } from './guest-layout.ts';
import { emptyTarget, type HostSize, kvm, type Load, usableStorageBytes } from './host-size.ts';
import { plannedModel } from './planned-model.ts';

export interface Design {
  readonly host: HostSize;
  readonly policy: PlanPolicy;
  /** Judges this number of hosts instead of searching. */
  readonly hosts?: number | undefined;
  /** The most vCPUs for each CPU after a failure. Holdfast itself has no such limit. */
  readonly vcpuRatio?: number | undefined;
}

type Resource = 'policy' | 'memory' | 'storage' | 'cpus';

export interface ClusterSize extends Pick<Design, 'host' | 'policy'> {
  /** Only a lower bound if it is more than a cluster can have. */
  readonly hosts: number;
  /** Why these hosts are not enough; null if they are. */
  readonly problem: string | null;
  /** What these hosts lack, or else what one host fewer would. Null if the given number is enough. */
  readonly limitedBy: Resource | null;
  /** Why one host fewer is not enough, if the sums alone would allow it. */
  readonly withOneFewer?: string;
  /** The reserve holds only if it is kept on one host. */
  readonly needsEmptyHost: boolean;
  readonly vms: number;
  readonly runningVms: number;
  readonly vcpus: number;
  /** Of the running VMs, with QEMU's own. */
  readonly memoryBytes: number;
  readonly replicaBytes: number;
  /** What the hosts that survive a failure offer to VMs. */
  readonly survivingMemoryBytes: number;
  /** What each host needs for this layout; null if the replicas do not fit. */
  readonly neededHostStorageBytes: number | null;
}

interface Trial
  extends Pick<
    ClusterSize,
    'hosts' | 'problem' | 'withOneFewer' | 'limitedBy' | 'needsEmptyHost' | 'neededHostStorageBytes'
  > {
  /** Null: the VMs do not fit even while all hosts are up. */
  readonly model: ClusterModel | null;
}

export function sizeCluster(
  vms: readonly Load[],
  design: Design,
): { size: ClusterSize; model: ClusterModel | null } {
  const { host, vcpuRatio = Infinity } = design;
  const policy = builtInPolicies[design.policy] as StoragePolicy;
  if ((design.hosts ?? Infinity) < hostsNeeded(policy))
    throw new UsageError(
      `The policy ${design.policy} needs at least ${hostsNeeded(policy)} hosts.`,
      '',
    );
  const running = vms.filter(({ runs }) => runs);
  const totals = {
    vms: vms.length,
    runningVms: running.length,
    vcpus: sum(running.map(({ cpus }) => cpus)),
    memoryBytes: footprintOf(running, kvm).bytes,
    replicaBytes: replicaBytesOf(vms, policy),
  };
  const offeredBytes = emptyTarget(host).memoryBytes;
  const least: Record<Resource, number> = {
    policy: hostsNeeded(policy),
    memory: 1 + Math.ceil(totals.memoryBytes / offeredBytes),
    storage: 1 + Math.ceil(totals.replicaBytes / usableStorageBytes(host)),
    cpus: 1 + Math.ceil(totals.vcpus / (host.cpus * vcpuRatio)),
  };
  const attempt = (hosts: number): Trial => {
    const trial = tryHosts(vms, hosts, host, policy);
    const limitedBy = (['storage', 'cpus'] as const).find((it) => hosts < least[it]);
    if (trial.problem !== null || limitedBy === undefined) return trial;
    const excess = {
      storage: `the other hosts would be more than ${limits.nearFullAtPercent}% full`,
      cpus: `the ratio of vCPUs to CPUs would exceed ${vcpuRatio}`,
    };
    return { ...trial, limitedBy, problem: `after a failure, ${excess[limitedBy]}` };
  };
  const { model, ...found } =
    design.hosts === undefined ? search(least, attempt) : attempt(design.hosts);
  const survivingMemoryBytes = (found.hosts - 1) * offeredBytes;
  return {
    model,
    size: { ...found, host, policy: design.policy, ...totals, survivingMemoryBytes },
  };
}

function replicaBytesOf(vms: readonly Load[], policy: StoragePolicy): number {
  return replicaCount(policy) * sum(vms.flatMap(({ disksBytes }) => disksBytes));
}

/** Takes growing steps until a number is enough, and then bisects. */
function search(least: Record<Resource, number>, attempt: (hosts: number) => Trial): Trial {
  let tooFew = Math.max(...Object.values(least)) - 1;
  let limitedBy = (Object.keys(least) as Resource[]).find((it) => least[it] > tooFew) ?? null;
  let withOneFewer: string | undefined;
  let enough: Trial | undefined;
  for (let step = 1; tooFew < (enough ? enough.hosts - 1 : limits.maxHosts); step *= 1.5) {
    const trial = attempt(
      Math.floor(enough ? (tooFew + enough.hosts) / 2 : Math.min(tooFew + step, limits.maxHosts)),
    );
    if (trial.problem === null) enough = trial;
    else [tooFew, limitedBy, withOneFewer] = [trial.hosts, trial.limitedBy, trial.problem];
  }
  if (enough !== undefined) return { ...enough, limitedBy, ...(withOneFewer && { withOneFewer }) };
  return unplaced(tooFew + 1, limitedBy, `a cluster has at most ${limits.maxHosts} hosts`);
}

function unplaced(hosts: number, limitedBy: Resource | null, problem: string): Trial {
  return {
    hosts,
    problem,
    limitedBy,
    needsEmptyHost: false,
    neededHostStorageBytes: null,
    model: null,
  };
}

function tryHosts(
  vms: readonly Load[],
  hosts: number,
  size: HostSize,
  policy: StoragePolicy,
): Trial {
  const names = Array.from({ length: hosts }, (_, index) => hostId(`h${index + 1}`));
  const targets = names.map((name) => emptyTarget(size, name));
  const disks = layOutDisks(vms, names, size, policy);
  if (disks === null)
    return unplaced(hosts, 'storage', 'the disks do not fit even while all hosts are up');
  const guests = layOutGuests(vms, targets, disks);
  if (guests === null)
    return unplaced(hosts, 'memory', 'the VMs lack memory even while all hosts are up');
  const { neededBytes } = disks;
  const averageBytes = (100 * replicaBytesOf(vms, policy)) / (hosts - 1) / limits.nearFullAtPercent;
  const trial: Trial = {
    hosts,
    problem: guests.problem,
    limitedBy: guests.problem === null ? null : 'memory',
    needsEmptyHost: guests.needsEmptyHost,
    neededHostStorageBytes: neededBytes && Math.ceil(Math.max(neededBytes, averageBytes)),
    model: plannedModel(vms, targets, guests, disks, policy),
  };
  if (trial.problem !== null || neededBytes !== null) return trial;
  const largestBytes = vms.reduce((most, vm) => Math.max(most, ...vm.disksBytes), 0);
  const problem = `rebuilding a failed host's replicas, of up to ${roundSize(largestBytes)} each, would fill another host beyond ${limits.fullAtPercent}%`;
  return { ...trial, problem, limitedBy: 'storage' };
}
