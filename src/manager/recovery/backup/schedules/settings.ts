// Checks the settings that schedules and jobs have in common.

import { hasNewPeriods } from '../../../../model/backup/retention.ts';
import type { ScheduleSettings } from '../../../../model/backup/schedule.ts';
import { parseCalendar } from '../../../../model/calendar/calendar.ts';
import { labelRule } from '../../../../model/names.ts';
import { refused } from '../../../refused.ts';
import { requireRepositories } from '../../../services/repositories/requests.ts';
import { openTarget } from '../target.ts';
import type { ScheduleContext } from './context.ts';
import { assertMayCopy, checkCopySettings } from './scheduled-copies.ts';

/** So that the results of all runs still fit into one metadata value. */
const maxPathBytes = 2048;

export function checkSettings(
  context: ScheduleContext,
  name: string,
  settings: ScheduleSettings,
): void {
  const { calendar, repository, keyFile, keep, verify, test } = settings;
  if (!labelRule.allows(name)) throw refused('name', `expected ${labelRule.syntax}`);
  parseCalendar(calendar);
  if (keep !== undefined && Object.keys(keep).length === 0) {
    throw refused('keep', 'it has no rule; leave it out to keep all backups');
  }
  if ([keep, settings.copyKeep].some(hasNewPeriods)) context.upgrade.require('retentionPeriods');
  if (new TextEncoder().encode(JSON.stringify([repository, keyFile])).length > maxPathBytes) {
    throw refused('repository', `with the key file, the paths exceed ${maxPathBytes} bytes`);
  }
  checkCopySettings(context, settings);
  if (verify !== undefined) parseCalendar(verify);
  if (test !== undefined) parseCalendar(test);
}

/** Call this when a schedule or job that exists gets new settings, unless the request allows plain backups. */
export function assertKeepsEncryption(
  { settings }: ScheduleContext,
  before: ScheduleSettings,
  after: ScheduleSettings,
): void {
  const hasKey = ({ repository, keyFile }: ScheduleSettings): boolean =>
    (keyFile ?? settings.get('backupRepository', repository)?.key) !== undefined;
  if (!hasKey(before) || hasKey(after)) return;
  throw refused(
    'repository',
    `the backups in ${before.repository} are encrypted, and those in ${after.repository} would not be`,
    'Choose an encrypted repository, or a key file. To accept plain backups, give --no-key-file, or remove this schedule or job and create it anew.',
  );
}

/** Resolves with the repository's id. `isNew` is as in `openTarget`. */
export async function openRepository(
  context: ScheduleContext,
  settings: ScheduleSettings,
  isNew: boolean | undefined,
): Promise<string> {
  const { repository: path, keyFile } = settings;
  const at = { path, ...(keyFile === undefined ? {} : { keyFile }) };
  const { id, encrypted } = await openTarget(context, requireRepositories(context), at, isNew);
  if (checkCopySettings(context, settings) === id)
    throw refused('copyTo', `it is the same repository as ${path}`, '');
  assertMayCopy(context, settings, encrypted);
  return id;
}
