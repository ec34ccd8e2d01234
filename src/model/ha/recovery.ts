// The timeline of one failover, shared by the API, the demo and the scenarios. Times are in milliseconds; null means
// not yet. In a master's record they count from the failed host's last heartbeat.

import type { HostId, VmId } from '../ids.ts';

export interface Recovery {
  readonly failedAtMs: number;
  readonly detectedAtMs: number | null;
  readonly lockFreeAtMs: number | null;
  readonly accessibleAtMs: number | null;
  readonly placedAtMs: number | null;
  readonly startedAtMs: number | null;
  readonly guestReadyAtMs: number | null;
}

export interface VmRecovery {
  readonly vm: VmId;
  readonly name: string;
  readonly from: HostId | null;
  readonly to: HostId | null;
  readonly recovery: Recovery;
}

/** Why a VM waits to be restarted. */
export type WaitReason = 'storage' | 'capacity' | 'lock' | 'dependency' | 'retry' | 'disarmed';
