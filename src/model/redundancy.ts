// A VM's redundancy: how many more host failures its objects survive now, compared with what their policies ask for.

import type { HostId, StoreId } from './ids.ts';

export const redundancyStates = ['redundant', 'degraded', 'none', 'inaccessible'] as const;

export interface Redundancy {
  /** `degraded`: an object survives fewer failures than its policy says. `none`: the policy of an object that the VM
   * requires tolerates no failure. `inaccessible`: this host cannot reach an object that the VM requires. */
  readonly state: (typeof redundancyStates)[number];
  /** Number of further host failures after which the VM is still accessible, whichever hosts fail. */
  readonly tolerates: number;
  /** What is missing, and what one more failure would cost; null if the VM is `redundant`. */
  readonly text: string | null;
  /** If it is `degraded`: only what is missing. */
  readonly shortfall?: string;
}

/** What people call a disk, or the namespace object (null). */
export const partName = (disk: string | null): string => disk ?? 'its configuration';

/** One condition of a VM's accessibility: a majority of an object's voters, or an in-sync replica of a stripe. */
export interface Quorum {
  /** The name of the disk; null for the namespace object. */
  readonly disk: string | null;
  readonly of: 'replicas' | 'voters';
  /** The reachable hosts that provide it. */
  readonly hosts: readonly HostId[];
  /** How many of them may fail; negative if it is not met. */
  readonly spare: number;
}

/** Where the latest writes of one stripe are. They are lost when each source has lost one of its hosts. */
export interface StripeSources {
  readonly disk: string;
  /** A current replica has one host, and a partial replica with its base has two. */
  readonly sources: readonly { readonly hosts: readonly HostId[]; readonly isReachable: boolean }[];
}

/** The worst first. `lost`: no copy of the latest writes is left. `unavailable`: one is left, but out of reach.
 * `stopped`: an object that the VM requires has no majority of its voters. */
export const failureCosts = ['lost', 'unavailable', 'stopped'] as const;
export type FailureCost = (typeof failureCosts)[number];

/** Why something would not survive the loss of a site, in the order of the status. */
export const siteRiskReasons = [
  'degraded',
  'space',
  'hosts',
  'pinned',
  'noSite',
  'moving',
  'twoSites',
  'caKey',
] as const;
export type SiteRiskReason = (typeof siteRiskReasons)[number];

/** What one more failure would cost a VM. */
export interface Exposure {
  readonly host: HostId;
  /** The device that fails; null: the whole host does. */
  readonly store: StoreId | null;
  readonly cost: FailureCost;
  /** For `unavailable`: the hosts that would have to return. */
  readonly awaited: readonly HostId[];
  /** For `unavailable`: what is left is a partial replica whose base may not fit, so the VM may have to be recovered. */
  readonly mayNeedRecovery?: true;
}

/** What the repair of a disk can wait for. Those that need an operator come first. */
export const repairWaitReasons = [
  'inaccessible',
  'host',
  'space',
  'fault',
  'lock',
  'delay',
  'turn',
] as const;
export type RepairWaitReason = (typeof repairWaitReasons)[number];
