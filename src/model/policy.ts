// Storage policies: what an object must survive. An object's blueprint is derived from its policy.

import type { DeviceClass } from './device.ts';

export interface StoragePolicy {
  /** Number of hosts (f) that may fail without loss of data or accessibility; 2f+1 hosts are needed. */
  readonly failuresToTolerate: number;
  /** Number of components over which each replica is striped (RAID 0 below RAID 1). */
  readonly stripes: number;
  /** True: all space of the components is written, and so allocated, when they are created. Otherwise space is
   * allocated as the guest writes. */
  readonly thick?: boolean;
  /** Components go only on devices of this class. Absent: on `large` devices, and on `fast` ones if no large one has
   * space. */
  readonly deviceClass?: DeviceClass;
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

export function policyText(policy: StoragePolicy): string {
  const { failuresToTolerate, stripes, thick, deviceClass } = policy;
  const where = deviceClass === undefined ? '' : `, on ${deviceClass} devices`;
  return `failuresToTolerate ${failuresToTolerate}, stripes ${stripes}, ${thick === true ? 'thick' : 'thin'}${where}`;
}

/** Returns how many distinct hosts an object of this policy needs: f+1 with data and f witnesses. */
export function hostsNeeded(policy: StoragePolicy): number {
  return 2 * policy.failuresToTolerate + 1;
}
