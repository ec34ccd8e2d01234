// Storage policies: what an object must survive, and how much I/O its guest may ask of it. An object's blueprint is derived
// from its policy.

import type { DeviceClass } from './device.ts';
import { type DiskLimits, limitsText, storedLimits } from './disk-limits.ts';
import { counted } from './text/counted.ts';

export interface StoragePolicy {
  /** Number of hosts (f) that may fail without loss of data or accessibility; 2f+1 hosts are needed. */
  readonly failuresToTolerate: number;
  /** Copies of the data, up to one on each of the 2f+1 voters. Absent: f+1. More of them survive more lost devices, but
   * accessibility still needs a majority of the voters. */
  readonly replicas?: number;
  /** Least number of components over which each replica is striped (RAID 0 below RAID 1). A large disk may get more. */
  readonly stripes: number;
  /** True: all space of the components is written, and so allocated, when they are created. Otherwise space is
   * allocated as the guest writes. */
  readonly thick?: boolean;
  /** Components go only on devices of this class. Absent: on `large` data devices, then on `fast` ones, and last on
   * a system drive. */
  readonly deviceClass?: DeviceClass;
  /** Limits of the guest's I/O on each hard disk. They do not affect the layout. */
  readonly limits?: DiskLimits;
}

export const defaultPolicy: StoragePolicy = { failuresToTolerate: 1, stripes: 1 };

/** Stands for whichever policy the cluster has as its default. */
export const defaultPolicyName = 'default';

/** Named policies that every cluster knows. */
export const builtInPolicies: Readonly<Record<string, StoragePolicy>> = {
  single: { failuresToTolerate: 0, stripes: 1 },
  mirror: { failuresToTolerate: 1, stripes: 1 },
  'mirror-3': { failuresToTolerate: 2, stripes: 1 },
};

/** Only the keys of a policy, without those that have their default. */
export function canonicalPolicy(policy: StoragePolicy): StoragePolicy {
  const { failuresToTolerate, replicas, stripes, thick, deviceClass } = policy;
  return {
    failuresToTolerate,
    ...(replicas === undefined ? {} : { replicas }),
    stripes,
    ...(thick === true ? { thick } : {}),
    ...(deviceClass === undefined ? {} : { deviceClass }),
    ...storedLimits(policy.limits),
  };
}

export function policyText(policy: StoragePolicy): string {
  const { failuresToTolerate, replicas, stripes, thick, deviceClass } = policy;
  const where = deviceClass === undefined ? '' : `, on ${deviceClass} devices`;
  const copies = replicas === undefined ? '' : `, replicas ${replicas}`;
  const limits = policy.limits === undefined ? '' : `, ${limitsText(policy.limits)}`;
  return `failuresToTolerate ${failuresToTolerate}${copies}, stripes ${stripes}, ${thick === true ? 'thick' : 'thin'}${where}${limits}`;
}

/** For people, such as `mirror: 2 replicas, tolerates 1 host failure`. A disk keeps only the content of its policy, so the
 * name is that of the first of the `named` policies with this content. */
export function policyWords(policy: StoragePolicy, named: readonly NamedPolicy[] = []): string {
  const name = named.find((one) => contentWords(one) === contentWords(policy))?.name;
  return name === undefined ? contentWords(policy) : `${name}: ${contentWords(policy)}`;
}

/** Also as the API lists it. */
type ListedPolicy = Omit<StoragePolicy, 'deviceClass'> & { readonly deviceClass?: string | null };
export type NamedPolicy = ListedPolicy & { readonly name: string };

function contentWords(policy: ListedPolicy): string {
  const { failuresToTolerate, stripes, thick, deviceClass, limits } = policy;
  const words = [
    counted(replicaCount(policy), 'replica'),
    `tolerates ${counted(failuresToTolerate, 'host failure')}`,
    stripes > 1 && counted(stripes, 'stripe'),
    thick && 'thick',
    deviceClass && `on ${deviceClass} devices`,
    limits && limitsText(limits),
  ];
  return words.filter(Boolean).join(', ');
}

/** Returns how many distinct hosts an object of this policy needs: its voters, some or all of which hold data. */
export function hostsNeeded(policy: StoragePolicy): number {
  return 2 * policy.failuresToTolerate + 1;
}

type Tolerance = Pick<StoragePolicy, 'failuresToTolerate' | 'replicas'>;

export function replicaCount({ failuresToTolerate, replicas }: Tolerance): number {
  return replicas ?? failuresToTolerate + 1;
}

/** Says why the number of replicas does not fit the failures to tolerate; null if it does. */
export function replicasProblem(policy: Tolerance): string | null {
  const { failuresToTolerate: failures } = policy;
  const replicas = replicaCount(policy);
  if (Number.isInteger(replicas) && replicas > failures && replicas <= 2 * failures + 1)
    return null;
  const range = failures === 0 ? '1' : `${failures + 1} to ${2 * failures + 1}`;
  return `expected ${range} for failuresToTolerate ${failures}, found ${replicas}`;
}

/** Sorts the policy first that tolerates the most failures, and of those the one with the most replicas. */
export function strongestFirst(a: Tolerance, b: Tolerance): number {
  return b.failuresToTolerate - a.failuresToTolerate || replicaCount(b) - replicaCount(a);
}
