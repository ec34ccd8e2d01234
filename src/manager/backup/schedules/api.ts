// Backup schedules as users see them.

import type { Schedule, ScheduleState } from '../../../model/backup/schedule.ts';
import type { VmId } from '../../../model/ids.ts';
import type { BackupAges } from '../../../schema/backup/ages.ts';
import type { BackupScheduleBody } from '../../../schema/backup/schedules.ts';

export type ScheduleInfo = Omit<
  Schedule,
  'plannedAt' | 'missedAt' | 'job' | 'retry' | 'unsettledOn' | 'settledAt'
> & {
  readonly vm: VmId;
  readonly vmName: string;
  readonly state: ScheduleState;
};

export type VmAges = BackupAges & {
  readonly vm: VmId;
  readonly name: string;
  readonly isRunning: boolean;
};

export interface BackupSchedules {
  /** By VM name, then by name. */
  list(vm?: string): Promise<readonly ScheduleInfo[]>;
  /** Those for which this host is on duty. */
  own(): readonly ScheduleInfo[];
  /** Creates or replaces the schedule. A directory that is new to the cluster becomes a repository if it is missing or empty. */
  set(vm: string, name: string, request: BackupScheduleBody): Promise<ScheduleInfo>;
  /** Makes a run due now. */
  run(vm: string, name: string): Promise<ScheduleInfo>;
  /** A run that has begun goes on, but prunes nothing. Runs that fall into the pause are not made up for. */
  setPaused(vm: string, name: string, isPaused: boolean): Promise<ScheduleInfo>;
  /** Its backups stay. */
  remove(vm: string, name: string): Promise<ScheduleInfo>;
}
