// `holdfast backup job set|list|show|run|pause|resume|remove`.

import type { Command } from '@commander-js/extra-typings';
import { type ApiClient, ApiError } from '../../api/client/client.ts';
import { jobLimits } from '../../model/backup/job.ts';
import type { BackupJobReply } from '../../schema/backup/jobs.ts';
import { plainName, vmNames, wholeNumber } from '../shell/arguments.ts';
import { UsageError } from '../shell/failure.ts';
import type { Session } from '../shell/session.ts';
import { defined } from '../shell/settings.ts';
import { showView, watchOption } from '../shell/watch.ts';
import { pendingText, printSaved } from '../tables/pending.ts';
import { jobSetText, jobTable, jobText } from './job-text.ts';
import {
  scheduleBody,
  unlessOff,
  warnIfKeepsAll,
  withScheduleOptions,
} from './schedule-options.ts';

export function addJobCommands(backup: Command, session: Session): void {
  const group = backup
    .command('job')
    .description('Back up all VMs, or those of a tag or a project, by one calendar')
    .note(
      'A job also covers the VMs that are created later. For a single VM, use `holdfast backup schedule`.',
    )
    .examples('holdfast backup job list');
  addSet(group, session);
  addViews(group, session);
  addRun(group, session);
  addChanges(group, session);
}

function addSet(group: Command, session: Session): void {
  const { maxParallel, defaultParallel, maxRetries, defaultRetries } = jobLimits;
  withScheduleOptions(group.command('set'))
    .description('Create a backup job, or change it')
    .argument('<job>', 'name of the job', plainName)
    .option('--tag <tag>', 'cover only the VMs with this tag')
    .option('--no-tag', 'cover VMs with any tags')
    .option('--project <project>', 'cover only the VMs of this project', plainName)
    .option('--no-project', 'cover the VMs of all projects, and of none')
    .option('--exclude <vms>', 'leave out these VMs too, separated by commas', moreVms)
    .option('--include <vms>', 'end the exclusion of these VMs', moreVms)
    .option(
      '--parallel <count>',
      `how many backups run at a time (${defaultParallel} in a new job)`,
      wholeNumber(1, maxParallel),
    )
    .option(
      '--retries <count>',
      `how often a failed backup is tried again (${defaultRetries} in a new job)`,
      wholeNumber(0, maxRetries),
    )
    .note(
      'Without --tag and --project, a new job covers all VMs, also those that are created later. The --keep options count for each VM. An existing job keeps what you leave out; a count of 0 removes that rule.',
    )
    .examples(
      'holdfast backup job set nightly --calendar 02:30 --to /mnt/backup --keep-daily 7 --exclude scratch',
      'holdfast backup job set gold --tag gold --calendar hourly --to /mnt/backup --keep-last 24',
    )
    .action(async (name, options) => {
      const { old, condition } = await presentJob(session, name);
      const settings = await scheduleBody(session, options, old, `There is no job ${name} yet`);
      const { tag = old?.tag, project = old?.project } = options;
      const { parallel = old?.parallel, retries = old?.retries } = options;
      const body = {
        ...settings,
        ...defined({ tag: unlessOff(tag), project: unlessOff(project), parallel, retries }),
        exclude: [...stillExcluded(old, options.include ?? []), ...(options.exclude ?? [])],
      };
      const job = await session.call('PUT /v1/backup-jobs/:job', { job: name, body }, condition);
      session.print(job, () => jobSetText(job) + pendingText(session.io, job));
      if (job.vms.length === 0) session.io.err('warning: This job covers no VM yet.\n');
      warnIfKeepsAll(session, job, 'job');
    });
}

const moreVms = (text: string, earlier: string[] | undefined): string[] => [
  ...(earlier ?? []),
  ...vmNames(text),
];

function stillExcluded(old: BackupJobReply | undefined, included: readonly string[]): string[] {
  const { exclude = [], excludedNames = [] } = old ?? {};
  const unknown = included.find((vm) => !exclude.includes(vm) && !excludedNames.includes(vm));
  if (unknown !== undefined) throw new UsageError(`The job does not exclude VM ${unknown}.`);
  return exclude.filter((id, at) => !included.some((vm) => vm === id || vm === excludedNames[at]));
}

function addViews(group: Command, session: Session): void {
  group
    .command('list')
    .description('List backup jobs, with their last and next runs')
    .argument('[vm]', 'only those that cover this VM')
    .addOption(watchOption())
    .examples('holdfast backup job list')
    .action(async (vm, { watch }) => {
      await showView(session, {
        watch,
        load: (client) => client.call('GET /v1/backup-jobs', { query: { vm } }),
        text: (jobs) => jobTable(session.io, jobs, vm),
      });
    });
  jobCommand(group, 'show')
    .description('Show a backup job, and the state of each VM that it covers')
    .addOption(watchOption())
    .examples('holdfast backup job show nightly')
    .action(async (name, { watch }) => {
      await showView(session, {
        watch,
        load: (client) => jobNamed(client, name),
        text: (job) => jobText(session.io, job),
      });
    });
}

async function jobNamed(client: ApiClient, name: string): Promise<BackupJobReply> {
  const job = (await client.call('GET /v1/backup-jobs')).find((one) => one.name === name);
  if (job !== undefined) return job;
  const hint = 'Run `holdfast backup job list` to see the names.';
  throw new ApiError({
    code: 'unknown-object',
    message: `There is no backup job ${name}`,
    todo: hint,
  });
}

function addRun(group: Command, session: Session): void {
  jobCommand(group, 'run')
    .description('Run a backup job now')
    .argument('[vm]', 'back up only this VM')
    .examples('holdfast backup job run nightly', 'holdfast backup job run nightly web')
    .action(async (job, vm) => {
      const reply = await (vm === undefined
        ? session.call('POST /v1/backup-jobs/:job/run', { job })
        : session.call('POST /v1/vms/:vm/backup-jobs/:job/run', { vm, job }));
      const subject = `Backup job ${job} is due now${vm === undefined ? '' : ` for VM ${vm}`}`;
      session.print(
        reply,
        () => `${subject}. To follow it: \`holdfast backup job show ${job} --watch\`.\n`,
      );
    });
}

function addChanges(group: Command, session: Session): void {
  const descriptions = {
    pause: 'Pause a backup job: it neither backs up nor prunes',
    resume: 'Resume a paused backup job',
  };
  for (const verb of ['pause', 'resume'] as const) {
    jobCommand(group, verb)
      .description(descriptions[verb])
      .examples(`holdfast backup job ${verb} nightly`)
      .action(async (job) => {
        const saved = await session.call(`POST /v1/backup-jobs/:job/${verb}`, { job });
        session.print(saved, () => jobSetText(saved) + pendingText(session.io, saved));
      });
  }
  jobCommand(group, 'remove')
    .description('Remove a backup job; its backups stay')
    .examples('holdfast backup job remove nightly')
    .action(async (job) => {
      const removed = await session.call('DELETE /v1/backup-jobs/:job', { job });
      printSaved(session, removed, `Removed backup job ${job}. Its backups stay.`);
    });
}

/** `job set` writes the whole job back, and the condition keeps that from undoing somebody else's change. */
async function presentJob(
  session: Session,
  job: string,
): Promise<{ old: BackupJobReply | undefined; condition?: { etag: string } }> {
  const old = (await session.call('GET /v1/backup-jobs')).find(({ name }) => name === job);
  if (old === undefined) return { old };
  const condition = { etag: '' };
  return { old: await session.call('GET /v1/backup-jobs/:job', { job }, condition), condition };
}

function jobCommand(parent: Command, verb: string) {
  return parent.command(verb).argument('<job>', 'name of the job', plainName);
}
