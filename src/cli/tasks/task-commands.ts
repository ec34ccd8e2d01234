// `holdfast task`: the long operations of the cluster.

import { Command } from '@commander-js/extra-typings';
import { ApiError } from '../../api/client/client.ts';
import { HoldfastError } from '../../model/errors.ts';
import { wholeNumber } from '../shell/arguments.ts';
import type { Session } from '../shell/session.ts';
import { inline } from '../shell/terminal.ts';
import { showReply, watchOption } from '../shell/watch.ts';
import { durationUpTo } from '../values/quantity-arguments.ts';
import { taskDetails, taskTable } from './task-text.ts';
import { waitForTask } from './wait-for-task.ts';

const maxTimeoutMs = 7 * 24 * 3600 * 1000;

export function taskCommands(session: Session): Command {
  const group = new Command('task')
    .description('List, follow and cancel long operations')
    .examples('holdfast task list --active');
  addViews(group, session);
  addWaitAndCancel(group, session);
  return group;
}

function addViews(group: Command, session: Session): void {
  group
    .command('list')
    .description('List the running and recent tasks of all hosts, newest first')
    .option('--active', 'only tasks that are queued or running')
    .option('--vm <vm>', 'only tasks of this VM')
    .option('--kind <kind>', 'only tasks of this kind, such as vm.migrate')
    .option('--limit <count>', 'the most tasks to list', limitArgument, '50')
    .addOption(watchOption())
    .examples('holdfast task list', 'holdfast task list --active --watch')
    .action(({ watch, ...query }) =>
      showReply(session, { watch, text: taskTable }, 'GET /v1/tasks', { query }),
    );

  group
    .command('show')
    .description('Show a task')
    .argument('<task>', 'id of the task')
    .addOption(watchOption())
    .examples('holdfast task show h1.mjk3x9a2')
    .action((id, { watch }) =>
      showReply(session, { watch, text: taskDetails }, 'GET /v1/tasks/:id', { id }),
    );
}

function addWaitAndCancel(group: Command, session: Session): void {
  group
    .command('wait')
    .description('Wait until a task has ended')
    .argument('<task>', 'id of the task')
    .option('--timeout <duration>', 'stop waiting after this time', durationUpTo(maxTimeoutMs))
    .note('The command fails unless the task succeeds. Ctrl-C ends only the wait, not the task.')
    .examples('holdfast task wait h1.mjk3x9a2 --timeout 10min')
    .action(async (id, { timeout }) => {
      const task = await waitForTask(
        session,
        await session.call('GET /v1/tasks/:id', { id }),
        timeout,
      );
      session.print(task, () => (task.error === null ? `${inline(task.title)}: done.\n` : ''));
      if (task.error !== null) throw new ApiError(task.error);
    });

  group
    .command('cancel')
    .description('Cancel a task, and wait until it has stopped')
    .argument('<task>', 'id of the task')
    .option('--no-wait', 'return when the task has been told to stop')
    .examples('holdfast task cancel h1.mjk3x9a2')
    .action(async (id, { wait }) => {
      const told = await session.call('POST /v1/tasks/:id/cancel', { id });
      if (!wait) return session.print(told, () => `${inline(told.title)}: cancelling.\n`);
      const task = await waitForTask(session, told);
      if (task.state !== 'cancelled') {
        throw new HoldfastError(
          'conflict',
          `Task ${task.id} ${task.state} before it could be cancelled`,
        );
      }
      session.print(task, () => `${inline(task.title)}: cancelled.\n`);
    });
}

const limitArgument = (text: string): string => String(wholeNumber(1, 1000)(text));
