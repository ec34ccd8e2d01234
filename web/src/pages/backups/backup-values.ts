// Between the forms of the backup pages and the API.

import { retentionRules } from '../../../../src/model/backup/backup.ts';
import type {
  BackupScheduleBody,
  BackupScheduleReply,
} from '../../../../src/schema/backup/schedules.ts';
import { given } from '../../given.ts';

/** An empty key file: not encrypted. */
export interface RepositoryForm {
  readonly repository: string;
  readonly keyFile: string;
}

export const keepLabels = {
  last: 'Newest',
  hourly: 'Hourly',
  daily: 'Daily',
  weekly: 'Weekly',
  monthly: 'Monthly',
  yearly: 'Yearly',
};

export type KeepForm = Readonly<Record<(typeof retentionRules)[number], string>>;
type Keep = BackupScheduleBody['keep'];

export type ScheduleForm = RepositoryForm & {
  readonly name: string;
  readonly calendar: string;
  readonly keep: KeepForm;
  /** Empty: no copies. */
  readonly copyTo: string;
  readonly copyKeep: KeepForm;
  readonly copyUnencrypted: boolean;
  /** Calendars; empty: never. */
  readonly verify: string;
  readonly test: string;
};

export const repositoryFormOf = (at?: {
  repository: string;
  keyFile?: string;
}): RepositoryForm => ({
  repository: at?.repository ?? '',
  keyFile: at?.keyFile ?? '',
});

export function repositoryKeys(form: RepositoryForm): { repository: string; keyFile?: string } {
  return { repository: form.repository.trim(), ...given({ keyFile: form.keyFile.trim() }) };
}

export const keepFormOf = (keep: Keep): KeepForm =>
  Object.fromEntries(retentionRules.map((rule) => [rule, `${keep?.[rule] ?? ''}`])) as KeepForm;

export function keepKeys(form: KeepForm): { keep?: NonNullable<Keep> } {
  const set = retentionRules.filter((rule) => Number(form[rule]) > 0);
  if (set.length === 0) return {};
  return { keep: Object.fromEntries(set.map((rule) => [rule, Number(form[rule])])) };
}

export function keepText(keep: Keep): string {
  const set = retentionRules.filter((rule) => keep?.[rule] !== undefined);
  const parts = set.map((rule) => `${keep?.[rule]} ${keepLabels[rule].toLowerCase()}`);
  return parts.join(', ') || 'All';
}

export function scheduleFormOf(
  schedule: BackupScheduleBody & Pick<BackupScheduleReply, 'name'>,
): ScheduleForm {
  const { name, calendar, keep, verify = '', test = '' } = schedule;
  return {
    name,
    calendar,
    verify,
    test,
    ...repositoryFormOf(schedule),
    keep: keepFormOf(keep),
    copyTo: schedule.copyTo ?? '',
    copyKeep: keepFormOf(schedule.copyKeep),
    copyUnencrypted: schedule.copyUnencrypted === true,
  };
}

export function scheduleRequest(form: ScheduleForm): BackupScheduleBody {
  const { keep: copyKeep } = keepKeys(form.copyKeep);
  return {
    calendar: form.calendar.trim(),
    ...repositoryKeys(form),
    ...keepKeys(form.keep),
    ...(form.copyTo && {
      copyTo: form.copyTo,
      ...(copyKeep && { copyKeep }),
      ...(form.copyUnencrypted && { copyUnencrypted: true }),
    }),
    ...given({ verify: form.verify.trim(), test: form.test.trim() }),
  };
}
