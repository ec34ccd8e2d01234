// The history of a cluster: the events of all hosts, and the timelines of VMs that are derived from them.

import type { ClusterEvent } from '../events.ts';
import type { RestartReason } from '../ha/restart.ts';
import type { HostId, VmId } from '../ids.ts';

export const maxPageEvents = 1000;
export const defaultPageEvents = 100;

/** `host`, `run` and `sequence` identify an event. */
export interface HistoryEvent extends ClusterEvent {
  /** A random id of the daemon's process. */
  readonly run: string;
  /** Counts the events of that run, from 1. */
  readonly sequence: number;
}

export function eventKey(event: { host: string; run: string; sequence: number }): string {
  return `${event.host}.${event.run}.${event.sequence}`;
}

/** An event must match all fields that are present, and one item of each list. */
export interface EventFilter {
  /** Milliseconds since 1970. `since` is included and `until` is not. */
  readonly since?: number | undefined;
  readonly until?: number | undefined;
  /** Names or ids. */
  readonly vms?: readonly string[] | undefined;
  readonly hosts?: readonly string[] | undefined;
  /** Types, or groups such as `failover`. */
  readonly types?: readonly string[] | undefined;
}

export function isOfType(type: string, typeOrGroup: string): boolean {
  return type === typeOrGroup || type.startsWith(`${typeOrGroup}.`);
}

export const gapReasons = ['unreachable', 'olderRelease', 'upgradePending', 'incomplete'] as const;

/** A host whose events may be missing from an answer. */
export interface HistoryGap {
  readonly host: HostId;
  readonly reason: (typeof gapReasons)[number];
  /** The hosts whose copies of its events were searched. */
  readonly copiesOn: readonly HostId[];
  /** The time of the last event in those copies. */
  readonly copiedUntil: number | null;
  readonly text: string;
}

export interface HistoryPage {
  readonly events: readonly HistoryEvent[];
  /** The cursor of the next page; null on the last. */
  readonly next: string | null;
  readonly gaps: readonly HistoryGap[];
}

export const timelinePartNames = [
  'detection',
  'election',
  'lease',
  'storage',
  'capacity',
  'dependency',
  'disarmed',
  'retry',
  'placement',
  'start',
  'guestReady',
  'paused',
  'down',
  'prepare',
  'copy',
  'switchover',
] as const;
export type TimelinePartName = (typeof timelinePartNames)[number];

export interface TimelinePart {
  readonly name: TimelinePartName;
  /** From the start of the entry. Each part begins where the one before ends. */
  readonly offsetMs: number;
  /** Null if its end is not known. */
  readonly durationMs: number | null;
  /** What was waited for, or what failed. */
  readonly note: string | null;
}

export const timelineOutcomes = [
  'ongoing',
  'restarted',
  'resumed',
  'stopped',
  'abandoned',
  'completed',
  'failed',
  'cancelled',
  'lost',
  'unknown',
] as const;

export interface TimelineEntry {
  readonly kind: 'outage' | 'migration';
  readonly outcome: (typeof timelineOutcomes)[number];
  readonly startedAt: number;
  /** The sum of the parts; null if the end is not known. */
  readonly durationMs: number | null;
  /** From `startedAt` until the guest ran again, or its pause in a migration. */
  readonly downtimeMs: number | null;
  readonly from: HostId | null;
  readonly to: HostId | null;
  readonly text: string;
  readonly parts: readonly TimelinePart[];
  readonly restart: RestartReason | null;
}

export interface VmTimeline {
  readonly vm: VmId;
  readonly name: string;
  /** Oldest first. */
  readonly entries: readonly TimelineEntry[];
  /** The VM has older events than were read. */
  readonly truncated: boolean;
  readonly gaps: readonly HistoryGap[];
}

// The `details` of the events that timelines are derived from. Times are by the clock of the event's host.

/** Of `failover.detected`. */
export type FailureDetails = {
  readonly from: HostId | null;
  /** The epoch for which the VM's protection was recorded. */
  readonly epoch: number;
  readonly failedAt: number;
  readonly detectedAt: number;
  /** The election of this master, if it ended after the failure. */
  readonly election: { readonly beganAt: number; readonly endedAt: number } | null;
};

/** Of `vm.migrating`, and of the event with which the source reports the end. */
export type MigrationDetails = {
  readonly migration: string;
  readonly from: HostId;
  readonly to: HostId;
  readonly reason: string;
  readonly phase: string;
  readonly startedAt: number;
  readonly copyingAt: number | null;
  readonly switchingAt: number | null;
  readonly downtimeMs: number | null;
};
