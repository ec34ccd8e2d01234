// The answers of `vm why` and `host why`. Programs branch on the codes and fields; people read the sentences.
// docs/reference/states.md explains each code.

import type { ProtectionStatus } from '../ha/protection.ts';
import type { HostId, VmId } from '../ids.ts';

export const vmStates = [
  'running',
  'migrating',
  'hung',
  'paused',
  'starting',
  'stopping',
  'waiting',
  'error',
  'off',
  'creating',
  'removing',
  'unknown',
] as const;
export type VmState = (typeof vmStates)[number];

export const vmReasons = [
  'running',
  'migrating',
  'starting',
  'stopping',
  'restarting',
  'off',
  'creating',
  'removing',
  'hung',
  'paused',
  'host-silent',
  'host-failed',
  'other-partition',
  'disk-served',
  'storage',
  'lock',
  'capacity',
  'requirement',
  'rule',
  'maintenance',
  'reserve',
  'dependency',
  'retry',
  'restart-limit',
  'disarmed',
  'cluster-shutdown',
  'no-master',
  'unprotected',
  'protection-pending',
  'degraded',
  'not-redundant',
  'disk-detached',
  'basic-cpu',
] as const;
export type VmReason = (typeof vmReasons)[number];

export const hostReasons = [
  'healthy',
  'down',
  'unreachable',
  'isolated',
  'ha-partition',
  'storage-partition',
  'peer-partitioned',
  'no-master',
  'agent-failed',
  'store-failed',
  'cluster-shutdown',
  'shutting-down',
  'maintenance',
  'quarantined',
  'path-black-hole',
  'device-failed',
  'device-full',
  'device-slow',
  'storage-unavailable',
  'witness',
  'emulating',
  'older-release',
] as const;
export type HostReason = (typeof hostReasons)[number];

/** `limited`: only as the last choice, or only within its partition. */
export const intakes = ['yes', 'limited', 'no'] as const;
export type Intake = (typeof intakes)[number];

export interface Advice {
  readonly text: string;
  /** A command line without placeholders; null if the work is not done with Holdfast. */
  readonly command: string | null;
}

export interface Finding<Reason extends string> {
  readonly reason: Reason;
  /** One sentence. */
  readonly text: string;
  readonly details: readonly string[];
  /** Milliseconds since 1970; null if unknown. */
  readonly since: number | null;
  /** What happens if nobody acts. */
  readonly next: string | null;
  /** The hosts, the other VMs and the object (`web/disk0`) that it is about. */
  readonly hosts: readonly HostId[];
  readonly vms: readonly string[];
  readonly object: string | null;
  /** Alternatives, the best first. */
  readonly actions: readonly Advice[];
}

/** How much of the cluster an answer rests on. */
export interface Viewpoint {
  readonly answeredBy: HostId;
  readonly master: HostId | null;
  /** The hosts that `answeredBy` does not reach on each network. */
  readonly missingOnHa: readonly HostId[];
  readonly missingOnStorage: readonly HostId[];
  /** Says what the answer could not see; null if it saw the whole cluster. */
  readonly limitation: string | null;
}

interface Explanation<Reason extends string> {
  /** The answer in one sentence. */
  readonly summary: string;
  /** That of the first finding. */
  readonly reason: Reason;
  /** The main finding comes first. */
  readonly findings: readonly Finding<Reason>[];
  readonly view: Viewpoint;
  /** When it was made, in milliseconds since 1970. */
  readonly at: number;
}

export interface VmExplanation extends Explanation<VmReason> {
  readonly id: VmId;
  readonly name: string;
  readonly state: VmState;
  /** The host that has its guest. */
  readonly host: HostId | null;
  readonly protection: ProtectionStatus;
  /** Where `vm start` would place a VM that is off; null if it is not off, or would be refused. */
  readonly wouldStartOn: HostId | null;
}

/** The other hosts that are up, by whether they are in contact with a host on one network. */
export interface Contacts {
  readonly seenBy: readonly HostId[];
  readonly notSeenBy: readonly HostId[];
}

export interface HostExplanationOf<HostState extends string> extends Explanation<HostReason> {
  readonly name: HostId;
  /** vSphere's name for its HA state. */
  readonly state: HostState;
  readonly haNetwork: Contacts;
  readonly storageNetwork: Contacts;
  readonly takesVms: Intake;
  readonly takesData: Intake;
}
