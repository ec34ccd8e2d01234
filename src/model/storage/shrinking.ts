// What a VM's objects need of a cluster that has become smaller, or is about to. Only a user lowers the policy of a disk.
// The namespace object needs no more hosts than the disks do. See docs/internals/protocols/policy.md, "Fewer hosts".

import { quote } from 'shlex';
import { action, advise, type Hint } from '../facts/action.ts';
import type { HostId } from '../ids.ts';
import {
  builtInPolicies,
  defaultPolicy,
  hostsNeeded,
  replicaCount,
  type StoragePolicy,
} from '../policy.ts';
import { hardDisks, isObjectDisk, type ObjectDisk, objectDisks, type VmSpec } from '../vm/vm.ts';

type Definition = Partial<Pick<VmSpec, 'disks'>>;

export interface HostCount {
  readonly all: number;
  /** Without the witnesses. */
  readonly full: number;
}

/** Commands that one piece of advice quotes one by one. */
const maxCommands = 3;

export function countHosts(
  hosts: readonly HostId[],
  isWitness: (host: HostId) => boolean,
): HostCount {
  return { all: hosts.length, full: hosts.filter((host) => !isWitness(host)).length };
}

export function hasHostsFor(policy: StoragePolicy, { all, full }: HostCount): boolean {
  return all >= hostsNeeded(policy) && full >= replicaCount(policy);
}

/** What must be done before a disk can be mirrored; null if nothing. */
export function stepBeforeMirroring(members: HostCount, inService: HostCount): string | null {
  if (!hasHostsFor(defaultPolicy, members))
    return 'Add hosts until there are three; one may be a witness';
  if (hasHostsFor(defaultPolicy, inService)) return null;
  return 'Bring hosts back into service until there are three; one may be a witness';
}

/** The name of the most tolerant built-in policy that so many hosts allow. */
export function fittingPolicy(hosts: HostCount): string {
  const fitting = Object.entries(builtInPolicies).findLast(([, it]) => hasHostsFor(it, hosts));
  return fitting?.[0] ?? 'single';
}

/** The objects that `disk set-policy` changes. The others inherit their policies. */
function withOwnPolicy({ disks = [] }: Definition): ObjectDisk[] {
  return objectDisks(disks).filter(({ media, of }) => media !== 'memory' && of === undefined);
}

/** The names of the disks whose policies need more hosts than these. */
export function overdemandingDisks(spec: Definition, hosts: HostCount): string[] {
  return withOwnPolicy(spec).flatMap(({ name, policy }) =>
    hasHostsFor(policy, hosts) ? [] : name,
  );
}

export function unmirroredDisks(spec: Definition): string[] {
  return withOwnPolicy(spec).flatMap(({ name, policy }) =>
    policy.failuresToTolerate === 0 ? name : [],
  );
}

/** Whether the VM cannot survive more failures than its disks do, whatever its namespace object tolerates. */
export function isBoundByDisks({ disks = [] }: Definition): boolean {
  const required = objectDisks(hardDisks(disks)).filter((disk) => disk.required !== false);
  return required.length > 0 && disks.every(isObjectDisk);
}

/** Whether the policy of the namespace object is a mere default, which is lowered if the cluster is too small for it. */
export function yieldsToShrinking(spec: Definition, policy: StoragePolicy): boolean {
  return policy.failuresToTolerate <= 1 && isBoundByDisks(spec);
}

/** The policy that the voters of the namespace object meet on so many hosts. It is never below that of a disk. */
export function namespacePolicyOn(
  spec: Definition,
  policy: StoragePolicy,
  hosts: number,
): StoragePolicy {
  const ofDisks = withOwnPolicy(spec).map((disk) => disk.policy.failuresToTolerate);
  const most = Math.max(0, Math.floor((hosts - 1) / 2), ...ofDisks);
  return { ...policy, failuresToTolerate: Math.min(policy.failuresToTolerate, most) };
}

/** The commands that give these disks a policy that so many hosts allow. */
export function loweringAdvice(
  disks: readonly { readonly vm: string; readonly disk: string }[],
  hosts: HostCount,
): Hint {
  const body = { policy: fittingPolicy(hosts) };
  const commands = disks
    .slice(0, maxCommands)
    .map((one) => advise`${action('POST /v1/vms/:vm/disks/:disk/policy', { ...one, body })}`)
    .reduce((all, one) => advise`${all}, ${one}`);
  const rest = disks.slice(maxCommands).map(({ vm, disk }) => quote(`${vm}/${disk}`));
  if (rest.length === 0) return commands;
  const loop = `for disk in ${rest.join(' ')}; do holdfast disk set-policy $disk ${body.policy}; done`;
  return advise`${commands}, and \`${loop}\``;
}
