// A live migration, as users and other hosts see it.

import { type Subject } from '../facts/subject.ts';
import type { HostId, VmId } from '../ids.ts';
import { definedOf } from '../json.ts';

/** The range of a bandwidth limit. */
export const minBandwidthBytesPerSecond = 2 ** 20;
export const maxBandwidthBytesPerSecond = 2 ** 40;

/** The range of a downtime limit. QEMU's monitor does not answer during the downtime. */
export const downtimeRange = { minMs: 100, maxMs: 5000 } as const;
export const defaultMaxDowntimeMs = 1000;
const defaultDowntimeMs = 300;

export interface MigrationLimits {
  /** How long the guest may be paused for the rest of its memory; absent: `defaultMaxDowntimeMs`. */
  readonly maxDowntimeMs?: number;
  /** Absent: no limit. */
  readonly bandwidthBytesPerSecond?: number;
  /** Whether the guest's processors are slowed down if it changes memory faster than it is sent; absent: true. */
  readonly autoConverge?: boolean;
}

/** Only the limits that are set. */
export function limitsOf(given: MigrationLimits): MigrationLimits {
  const { bandwidthBytesPerSecond, autoConverge, maxDowntimeMs } = given;
  return definedOf({ bandwidthBytesPerSecond, autoConverge, maxDowntimeMs });
}

export function withoutBandwidthLimit<Limited extends MigrationLimits>(limited: Limited): Limited {
  const { bandwidthBytesPerSecond: _, ...rest } = limited;
  return rest as Limited;
}

/** The downtime that a migration tries first. */
export function firstDowntimeMs({ maxDowntimeMs = defaultMaxDowntimeMs }: MigrationLimits): number {
  return Math.min(defaultDowntimeMs, maxDowntimeMs);
}

export interface TransferProgress {
  readonly totalBytes: number;
  readonly sentBytes: number;
  readonly remainingBytes: number;
  readonly bytesPerSecond: number;
  /** By how much auto-converge slows the guest down. */
  readonly throttlePercent: number;
  /** Completed passes over the memory. */
  readonly passes?: number;
  /** Present once it has been raised. */
  readonly allowedDowntimeMs?: number;
}

export const migrationReasons = [
  'user',
  'maintenance',
  'shutdown',
  'rule',
  'failback',
  'balance',
  'network',
] as const;
export type MigrationReason = (typeof migrationReasons)[number];

/** The last four are final. After `failed` and `cancelled` the guest is still on its source, unless it ended there for
 * another reason. After `lost` it is on neither host, and HA restarts the VM if it is protected. */
export const migrationPhases = [
  'queued',
  'preparing',
  'copying',
  'switching',
  'completed',
  'failed',
  'cancelled',
  'lost',
] as const;
export type MigrationPhase = (typeof migrationPhases)[number];

export interface MigrationOrder extends MigrationLimits {
  /** Chosen by the host that orders the migration. A source carries out each id at most once. */
  readonly id: string;
  readonly vm: VmId;
  readonly to: HostId;
  readonly reason: MigrationReason;
  /** Who has asked for it over HTTPS. */
  readonly user?: string;
}

export interface Migration extends MigrationOrder {
  readonly name: string;
  readonly from: HostId;
  readonly phase: MigrationPhase;
  /** Why its source has not begun it yet, such as "it is being backed up". */
  readonly waitReason?: string;
  /** The task that it waits for, if that can be cancelled. */
  readonly waitTask?: string;
  readonly progress: TransferProgress | null;
  /** Milliseconds since 1970; for people. */
  readonly startedAt: number;
  readonly endedAt: number | null;
  /** How long the guest's processors were stopped; null unless it has completed. */
  readonly downtimeMs: number | null;
  /** Why it did not complete. */
  readonly error: string | null;
  /** The other VMs that `error` names. */
  readonly subjects?: readonly Subject[];
}

export interface MigrationRequest extends MigrationLimits {
  /** Absent: the best other host. */
  readonly to?: HostId;
  /** Without `to`: the target is in another site than the source. */
  readonly leavesSite?: true;
  /** Afterwards, move a replica of each disk to the target, so that reads are local. */
  readonly moveReplicas?: boolean;
  readonly user?: string;
}

export const awaitedVotersText = 'its lock transfer waits for voters that do not answer';

export function hasEnded({ phase }: Pick<Migration, 'phase'>): boolean {
  return migrationPhases.indexOf(phase) >= migrationPhases.indexOf('completed');
}
