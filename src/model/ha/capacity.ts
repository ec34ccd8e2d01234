// What failures would cost, the reserve for them, and the load of the hosts, as users see them.

import type { HostId, VmId } from '../ids.ts';
import type { SettingValues } from '../settings/settings.ts';

/** `rules` also covers what a VM needs of its host, such as a bridge. */
export const lossCauses = ['storage', 'memory', 'cpus', 'rules', 'unprotected'] as const;
export type LossCause = (typeof lossCauses)[number];

/** A VM that would be down after a failure. */
export interface LostVm {
  readonly vm: VmId;
  readonly name: string;
  /** Where it runs now; null if HA is just restarting it. That host may survive, if the cause is `storage`. */
  readonly host: HostId | null;
  readonly isProtected: boolean;
  readonly cause: LossCause;
  readonly text: string;
}

export interface FailureOutcome {
  /** The hosts that fail at once. */
  readonly hosts: readonly HostId[];
  /** Null unless they were chosen as a site. */
  readonly site: string | null;
  /** How many VMs HA would restart. */
  readonly restarted: number;
  readonly lostCount: number;
  /** In a survey of many failures, only the first few. Protected VMs come first. */
  readonly lost: readonly LostVm[];
}

/** Hosts and sites fail together. Without either: each host and each site in turn, or with `pairs` each two hosts. */
export interface WhatIfRequest {
  readonly hosts?: readonly string[];
  readonly sites?: readonly string[];
  readonly pairs?: boolean;
}

export interface WhatIf {
  /** The outcomes assume that HA is armed. */
  readonly isDisarmed: boolean;
  readonly failures: readonly FailureOutcome[];
}

export interface Tolerance {
  /** All protected VMs that run now survive the failure of any this many hosts. */
  readonly hostFailures: number;
  /** False: the cluster may tolerate more, but there are too many combinations to check. */
  readonly isExact: boolean;
  /** Why it does not tolerate one more; null if that is unknown. */
  readonly limit: string | null;
}

export type Reserve = SettingValues['admission'];

export interface AdmissionStatus {
  /** Null: admission control is off. */
  readonly reserve: Reserve | null;
  /** How the reserve is broken; null if it holds. */
  readonly problem: string | null;
}

/** What the guests of a host use, averaged over the last minute. */
export interface HostLoad {
  readonly cpus: number;
  readonly memoryBytes: number;
}

/** A migration that balancing proposes. */
export interface BalancingMove {
  readonly vm: VmId;
  readonly name: string;
  /** Names of the other VMs of its `together` group, which move with it. */
  readonly companions: readonly string[];
  readonly from: HostId;
  readonly to: HostId;
  readonly reason: 'cpu' | 'memory' | 'locality';
  readonly text: string;
}

export interface BalancePlan {
  readonly isAutomatic: boolean;
  /** The hosts that reported their load, with the used shares of their capacity before and after the moves. */
  readonly hosts: readonly {
    readonly host: HostId;
    readonly cpuPercent: number;
    readonly memoryPercent: number;
    readonly cpuPercentAfter: number;
    readonly memoryPercentAfter: number;
  }[];
  readonly moves: readonly BalancingMove[];
  /** What the moves leave unbalanced or unknown. */
  readonly notes: readonly string[];
}

export function reserveText(hostFailures: number): string {
  return `${hostFailures} host ${hostFailures === 1 ? 'failure' : 'failures'}`;
}
