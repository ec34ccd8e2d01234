// The copies that schedules make after their runs. A host makes one at a time, since they share its link.

import type { Backup, RepositoryAddress } from '../../../../model/backup/backup.ts';
import { originOf } from '../../../../model/backup/copy.ts';
import { compareInCopy } from '../../../../model/backup/lineage.ts';
import { expiredBackups } from '../../../../model/backup/retention.ts';
import {
  isDue,
  isFrequent,
  type Schedule,
  type ScheduleSettings,
} from '../../../../model/backup/schedule.ts';
import { parseCalendar } from '../../../../model/calendar/calendar.ts';
import { asHoldfastError, HoldfastError } from '../../../../model/errors.ts';
import { pause } from '../../../../ports/clock.ts';
import type { VmView } from '../../../../storage/api/storage.ts';
import { refused } from '../../../refused.ts';
import { readSchedules } from '../../../services/records/backup-schedules.ts';
import { repositoryNamed } from '../../../services/repositories/resolving.ts';
import type { CopyOrder } from '../copy/copy-job.ts';
import { assertStaysEncrypted } from '../copy/encryption.ts';
import type { ScheduleContext } from './context.ts';

const pollIntervalMs = 1000;

interface Subject {
  readonly view: VmView;
  readonly schedule: Schedule;
  readonly from: RepositoryAddress;
  readonly to: RepositoryAddress;
  /** The backup that the run has made. */
  readonly backup: string;
  /** Its success is no event. */
  readonly isRoutine: boolean;
  readonly emit: ScheduleContext['emit'];
  readonly isStopped: () => boolean;
}

/** Returns the id of the repository for the copies, if there is one. */
export function checkCopySettings(
  { settings }: ScheduleContext,
  { copyTo, copyKeep }: ScheduleSettings,
): string | null {
  if (copyKeep !== undefined && (copyTo === undefined || Object.keys(copyKeep).length === 0)) {
    throw refused('copyKeep', 'it needs a repository to copy to, and at least one rule');
  }
  return copyTo === undefined ? null : repositoryNamed(settings, copyTo).id;
}

/** `encrypted`: the schedule's own repository is. */
export function assertMayCopy(
  { settings }: ScheduleContext,
  { repository, copyTo, copyUnencrypted }: ScheduleSettings,
  encrypted: boolean,
): void {
  if (copyTo === undefined || copyUnencrypted === true) return;
  const to = { path: copyTo, encrypted: repositoryNamed(settings, copyTo).key !== undefined };
  assertStaysEncrypted({ path: repository, encrypted }, to, 'copyUnencrypted');
}

export class ScheduledCopies {
  readonly #context: ScheduleContext;
  /** The first is being copied. */
  readonly #queue: Subject[] = [];

  constructor(context: ScheduleContext) {
    this.#context = context;
  }

  /** Also makes the copies that earlier runs have missed. Resolves with the id of the new backup's copy, if it has made one. */
  async run(subject: Subject): Promise<string | undefined> {
    const { backupCopies } = this.#context;
    const { view, schedule, to, emit } = subject;
    this.#queue.push(subject);
    try {
      const order = await this.#orderInTurn(subject).catch((error: unknown) => {
        const { code, message, subjects } = asHoldfastError(error);
        const text = `Schedule ${schedule.name} of VM ${view.name} could not copy to ${to.path}: ${message}`;
        if (!subject.isStopped())
          emit('backup.copyFailed', text, view, { schedule: schedule.name, code }, subjects);
        throw error;
      });
      const { copies, problems } = await backupCopies.start(
        order,
        null,
        `the backups of VM ${view.name}`,
        subject.isRoutine,
      ).done;
      const [problem] = problems;
      if (problem) throw new HoldfastError('backup-damaged', `${problem.backup}: ${problem.text}`);
      return copies.find(({ backup }) => backup === subject.backup)?.copy;
    } finally {
      this.#queue.splice(this.#queue.indexOf(subject), 1);
    }
  }

  async #orderInTurn(subject: Subject): Promise<CopyOrder> {
    const { backupCopies, clock, self } = this.#context;
    while (this.#queue[0] !== subject && !subject.isStopped()) {
      if (
        readSchedules(this.#context, [subject.view.vm]).some((it) =>
          isDue(it.schedule, clock.wallTime()),
        )
      ) {
        throw new HoldfastError(
          'timeout',
          `${self} was busy with other copies until the next backup was due`,
        );
      }
      await pause(clock, pollIntervalMs);
    }
    const from = await backupCopies.listed(subject.from, subject.view.vm);
    assertMayCopy(this.#context, subject.schedule, from.list.repository.encrypted);
    const to = await backupCopies.listed(subject.to, subject.view.vm);
    if (subject.isStopped()) throw new HoldfastError('stopped', 'The daemon is stopping');
    const ids = wanted(subject, from.list.backups, to.list.backups);
    return { from, to, ids, vm: subject.view.vm, isFrequent: isFrequent(subject.schedule) };
  }
}

/** It leaves out what the retention of the copies would remove at once, or each run would transfer that again. */
function wanted(
  { view, schedule, backup }: Subject,
  originals: readonly Backup[],
  copies: readonly Backup[],
): string[] {
  const newest = originals.find(({ id }) => id === backup);
  const isOwn = (one: Backup): boolean =>
    one.vm === view.vm &&
    one.schedule === schedule.name &&
    !one.damaged &&
    newest !== undefined &&
    compareInCopy(one, newest) <= 0;
  const own = originals.filter(isOwn);
  const both = new Map([...copies.filter(isOwn), ...own].map((one) => [originOf(one), one]));
  // A copy has no pin, so it expires even if its original stays.
  const all = [...both.values()].map(({ pinned: _, ...one }) => one).sort(compareInCopy);
  const keep = schedule.copyKeep ?? schedule.keep ?? {};
  const expired = new Set(
    expiredBackups(all, keep, parseCalendar(schedule.calendar).zone).map(originOf),
  );
  return [
    ...new Set([...own.filter((one) => !expired.has(originOf(one))).map(({ id }) => id), backup]),
  ];
}
