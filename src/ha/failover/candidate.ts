// A restart candidate: a protected VM that no agent of the partition reports as running, with what is known about its
// failure. The master's monitor finds candidates, and the failover machine restarts them.

import type { Epoch, HostId, VmId } from '../../model/ids.ts';
import type { HaRules } from '../../model/vm/vm.ts';
import type { Need } from '../placement/placement.ts';

export interface Candidate extends Need, HaRules, Failure {
  readonly vm: VmId;
  readonly name: string;
  /** Version of the definition that its needs and rules come from. */
  readonly specVersion?: number | undefined;
  /** Epoch of the start for which its protection was recorded. */
  readonly epoch: Epoch;
  /** The master has never reached the VM's namespace object and has only its last known state. The VM may be powered
   * off, or running in the partition that has the object. */
  readonly isLastKnown: boolean;
}

export interface Failure {
  /** The host on which it last ran; null if that is unknown. */
  readonly from: HostId | null;
  /** Time of the last sign of life: of the failed host, or of the guest if its host is alive. */
  readonly failedAtMs: number;
  /** The live host on which the guest exited or was killed (`hasHung`, `hasLeaseLapsed`); null if there is none. */
  readonly prefer: HostId | null;
  /** `from` is alive, and has paused the guest because it cannot access the VM's objects. */
  readonly isCutOff: boolean;
  /** `from` killed the guest because it hung. */
  readonly hasHung: boolean;
  /** It counted as hung only because its service check kept failing. */
  readonly hasCheckFailed?: true;
  /** `from` killed the guest because its lease lapsed, as the VM's isolation response demands. */
  readonly hasLeaseLapsed: boolean;
  /** No list of `from` has shown the end of the guest, so it may have ended with that host, which may be back. */
  readonly isUnseen?: true;
  /** `from` killed the guest in a drill. */
  readonly isDrilled?: true;
}

/** How a guest ended on a live host. It completes "its guest ... on h1". */
export function guestEndText({ hasHung, hasCheckFailed }: Candidate): string {
  if (hasCheckFailed) return 'kept failing its service check';
  return hasHung ? 'hung' : 'exited';
}

/** The text of the `failover.detected` event. */
export function failureText(candidate: Candidate): string {
  const { name, from, prefer, isCutOff, hasHung, hasLeaseLapsed } = candidate;
  if (candidate.isDrilled) return `The guest of VM ${name} was killed on ${from} in a drill`;
  if (hasHung)
    return `The guest of VM ${name} ${guestEndText(candidate)} on ${from} and was killed`;
  if (hasLeaseLapsed) return `The lease of VM ${name} lapsed on ${from}, and its guest was killed`;
  if (prefer !== null) return `The guest of VM ${name} exited on ${prefer}`;
  if (isCutOff) return `VM ${name} is paused: its host ${from} can no longer access its objects`;
  return `Protected VM ${name} is no longer running on ${from ?? 'its host'}`;
}
