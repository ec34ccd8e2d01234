// `holdfast backup schedule set|list|run|pause|resume|remove`.

import type { Command } from '@commander-js/extra-typings';
import { ApiError } from '../../api/client/client.ts';
import { plainName } from '../shell/arguments.ts';
import { UsageError } from '../shell/failure.ts';
import type { Session } from '../shell/session.ts';
import { vmCommand } from '../shell/subjects.ts';
import { showReply, watchOption } from '../shell/watch.ts';
import { scheduleBody, warnIfKeepsAll, withScheduleOptions } from './schedule-options.ts';
import { scheduleSetText, scheduleTable } from './schedule-text.ts';

export function addScheduleCommands(backup: Command, session: Session): void {
  const group = backup
    .command('schedule')
    .description('Back up one VM by its own calendar, and prune its old backups')
    .note('A schedule belongs to its VM. For many VMs, use `holdfast backup job`.')
    .examples('holdfast backup schedule list');
  addSet(group, session);
  addOthers(group, session);
  addPauseAndResume(group, session);
}

function addSet(group: Command, session: Session): void {
  withScheduleOptions(group.command('set'))
    .description('Create a backup schedule of a VM, or change it')
    .argument('<vm>', 'name or id of the VM')
    .argument('[schedule]', 'name of the schedule', plainName, 'default')
    .note(
      'The calendar is a subset of OnCalendar in systemd, in UTC unless it names a zone. Without a --keep option, all backups stay. Without a --copy-keep option, copies are kept like the originals. An existing schedule keeps what you leave out; a count of 0 removes that rule.',
    )
    .examples(
      'holdfast backup schedule set web --calendar 02:30 --to /mnt/backup --keep-daily 7 --keep-monthly 6',
      "holdfast backup schedule set web offsite --calendar 'Sat 22:00 Europe/Berlin' --to /mnt/offsite",
    )
    .action(async (vm, name, options) => {
      const old = (await session.call('GET /v1/backup-schedules', { query: { vm } })).find(
        (one) => one.name === name,
      );
      const schedule = await session.call('PUT /v1/vms/:vm/backup-schedules/:schedule', {
        vm,
        schedule: name,
        body: await scheduleBody(session, options, old, `VM ${vm} has no schedule ${name} yet`),
      });
      session.print(schedule, scheduleSetText);
      warnIfKeepsAll(session, schedule, 'schedule');
    });
}

function addOthers(group: Command, session: Session): void {
  group
    .command('list')
    .description('List backup schedules, with their last and next runs')
    .argument('[vm]', 'only those of this VM')
    .addOption(watchOption())
    .examples('holdfast backup schedule list')
    .action((vm, { watch }) =>
      showReply(session, { watch, text: scheduleTable }, 'GET /v1/backup-schedules', {
        query: { vm },
      }),
    );
  vmCommand(group, 'run', 'vm')
    .description('Make a run of a backup schedule due now')
    .argument('[schedule]', 'name of the schedule (default: the only one)', plainName)
    .examples('holdfast backup schedule run web')
    .action(async (vm, wanted) => {
      const name = wanted ?? (await onlyOf(session, vm));
      session.print(
        await session.call('POST /v1/vms/:vm/backup-schedules/:schedule/run', {
          vm,
          schedule: name,
        }),
        () =>
          `Schedule ${name} of VM ${vm} is due now. To follow it: \`holdfast backup schedule list ${vm} --watch\`.\n`,
      );
    });
  vmCommand(group, 'remove', 'vm')
    .description('Remove a backup schedule; its backups stay')
    .argument('[schedule]', 'name of the schedule (default: the only one)', plainName)
    .examples('holdfast backup schedule remove web offsite')
    .action(async (vm, wanted) => {
      const name = wanted ?? (await onlyOf(session, vm));
      session.print(
        await session.call('DELETE /v1/vms/:vm/backup-schedules/:schedule', { vm, schedule: name }),
        () => `Removed schedule ${name} of VM ${vm}. Its backups stay.\n`,
      );
    });
}

function addPauseAndResume(group: Command, session: Session): void {
  const descriptions = {
    pause: 'Pause a backup schedule: it neither backs up nor prunes',
    resume: 'Resume a paused backup schedule',
  };
  for (const verb of ['pause', 'resume'] as const) {
    vmCommand(group, verb, 'vm')
      .description(descriptions[verb])
      .argument('[schedule]', 'name of the schedule (default: the only one)', plainName)
      .examples(`holdfast backup schedule ${verb} web`)
      .action(async (vm, wanted) => {
        const schedule = wanted ?? (await onlyOf(session, vm));
        const route = `POST /v1/vms/:vm/backup-schedules/:schedule/${verb}` as const;
        session.print(await session.call(route, { vm, schedule }), scheduleSetText);
      });
  }
}

async function onlyOf(session: Session, vm: string): Promise<string> {
  const names = (await session.call('GET /v1/backup-schedules', { query: { vm } })).map(
    ({ name }) => name,
  );
  if (names.length > 1) {
    throw new UsageError(`VM ${vm} has several schedules, so name one: ${names.join(', ')}.`);
  }
  if (names[0] !== undefined) return names[0];
  const message = `VM ${vm} has no backup schedule`;
  throw new ApiError({ code: 'unknown-object', message, todo: '' });
}
