// The history of a cluster: the events of all hosts, and the timelines of VMs that are derived from them.

import type { ClusterEvent } from '../events.ts';
import type { HostId } from '../ids.ts';

export const maxPageEvents = 1000;
export const defaultPageEvents = 100;

/** `host`, `run` and `sequence` identify an event. */
export interface HistoryEvent extends ClusterEvent {
  /** A random id of the daemon's process. */
  readonly run: string;
  /** Counts the events of that run, from 1. */
  readonly sequence: number;
}

/** A mark is stored and copied like an event, but only a search for its type finds it, which users cannot ask for. */
export type MarkType = 'mark.taskBegan' | 'mark.taskEnded';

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
  /** Each with the time of its creation, because an earlier project may have had its name. */
  readonly projects?: readonly { readonly name: string; readonly since: number }[] | undefined;
  readonly hosts?: readonly string[] | undefined;
  /** Names or ids. Only audit records have a user. */
  readonly users?: readonly string[] | undefined;
  /** Types, or groups such as `failover`. */
  readonly types?: readonly string[] | undefined;
}

/** A refused request is left out, because it may come from another project's member. */
export function isOfProjects(
  { project, at, audit }: ClusterEvent,
  projects: NonNullable<EventFilter['projects']>,
): boolean {
  if (audit !== undefined && !['ok', 'opened'].includes(audit.result)) return false;
  return projects.some(({ name, since }) => name === project && at >= since);
}

export function isOfUser({ audit }: Pick<ClusterEvent, 'audit'>, nameOrId: string): boolean {
  return audit?.user === nameOrId || audit?.userId === nameOrId;
}

export function isOfType(type: string, typeOrGroup: string): boolean {
  return type === typeOrGroup || type.startsWith(`${typeOrGroup}.`);
}

export const gapReasons = ['unreachable', 'incomplete'] as const;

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
  'service',
  'paused',
  'down',
  'prepare',
  'copy',
  'switchover',
  'hostsOff',
] as const;
export type TimelinePartName = (typeof timelinePartNames)[number];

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
  /** It takes the VM back after a maintenance or a shutdown. */
  readonly isReturn?: true;
  readonly phase: string;
  readonly startedAt: number;
  readonly copyingAt: number | null;
  readonly switchingAt: number | null;
  readonly downtimeMs: number | null;
};
