// Backup schedules as users see them.

import type { Schedule, ScheduleSettings, ScheduleState } from '../../../model/backup/schedule.ts';
import type { VmId } from '../../../model/ids.ts';

export type ScheduleInfo = Omit<Schedule, 'plannedAt' | 'missedAt'> & {
  readonly vm: VmId;
  readonly vmName: string;
  readonly state: ScheduleState;
};

export interface BackupSchedules {
  /** By VM name, then by name. */
  list(vm?: string): Promise<readonly ScheduleInfo[]>;
  /** Those for which this host is on duty. */
  own(): readonly ScheduleInfo[];
  /** Creates or replaces the schedule. A directory that is new to it becomes a repository if it is missing or empty. */
  set(vm: string, name: string, settings: ScheduleSettings): Promise<ScheduleInfo>;
  /** Makes a run due now. */
  run(vm: string, name: string): Promise<ScheduleInfo>;
  /** Its backups stay. */
  remove(vm: string, name: string): Promise<ScheduleInfo>;
}
