// Backup jobs: all of them with their VMs, or those that cover one VM.

import { CalendarClock, Play, Plus } from 'lucide-preact';
import { useState } from 'preact/hooks';
import { selectionText } from '../../../../../src/model/backup/job-run.ts';
import { nextBackupText, standingOf } from '../../../../../src/model/backup/job-standing.ts';
import type { BackupJobReply as Job, JobVmReply } from '../../../../../src/schema/backup/jobs.ts';
import { call } from '../../../api/client.ts';
import { useResource } from '../../../api/resource.ts';
import { Button } from '../../../components/button.tsx';
import { confirm } from '../../../components/dialog.tsx';
import { DialogButton } from '../../../components/dialog-button.tsx';
import { EmptyState } from '../../../components/states.tsx';
import { actionsColumn, type Column, TableCard } from '../../../components/table.tsx';
import { toast } from '../../../components/toast.tsx';
import { formatTime, timeOrDash } from '../../../format.ts';
import {
  lastBackupColumn,
  PlanActions,
  planState,
  targetColumns,
  vmColumn,
} from '../plan-parts.tsx';
import { JobDialog } from './job-dialog.tsx';

export const useJobs = (vm?: string) =>
  useResource('GET /v1/backup-jobs', { query: { vm }, everyMs: 3000 });

type Member = JobVmReply & { readonly job: Job };

const membersOf = (job: Job): Member[] => job.vms.map((one) => ({ ...one, job }));

function Actions({ job }: { job: Job }) {
  const { name } = job;
  const remove = () =>
    confirm({
      title: `Remove backup job ${name}?`,
      body: 'It no longer backs up its VMs. Its backups stay in the repository.',
      action: 'Remove',
      run: () => call('DELETE /v1/backup-jobs/:job', { job: name }),
    });
  return (
    <PlanActions
      subject={`job ${name}`}
      needs="PUT /v1/backup-jobs/:job"
      runNeeds="POST /v1/backup-jobs/:job/run"
      isPaused={job.state === 'paused'}
      post={(verb) => call(`POST /v1/backup-jobs/:job/${verb}`, { job: name })}
      editor={<JobDialog job={job} />}
      onRemove={remove}
    />
  );
}

function JobName({ job }: { job: Job }) {
  return (
    <>
      {job.name}
      <p class="muted">{job.calendar}</p>
    </>
  );
}

function JobState({ job }: { job: Job }) {
  const { state, note } = standingOf(job, formatTime);
  const [first, second] = job.vms.filter(({ error }) => error !== null);
  if (state !== 'failed' || first === undefined) return planState(state, note);
  return planState(
    state,
    `${note}. ${second ? 'For example, ' : ''}${first.vmName}: ${first.error}`,
  );
}

function RunOne({ member: { vm, vmName, job } }: { member: Member }) {
  async function run(): Promise<void> {
    await call('POST /v1/vms/:vm/backup-jobs/:job/run', { vm, job: job.name });
    toast(`Job ${job.name} is due now for ${vmName}`);
  }
  const label = `Run job ${job.name} for ${vmName}`;
  return (
    job.state !== 'paused' && (
      <Button
        needs="POST /v1/vms/:vm/backup-jobs/:job/run"
        label={label}
        icon={Play}
        onClick={run}
      />
    )
  );
}

const memberColumns: readonly Column<Member>[] = [
  {
    header: 'State',
    sortBy: ({ state }) => state,
    cell: ({ state, error }) => planState(state, error),
  },
  lastBackupColumn,
  {
    header: 'Next backup',
    secondary: true,
    cell: (vm) => (vm.state === 'paused' ? '–' : nextBackupText(vm.job, vm, formatTime)),
  },
  actionsColumn((member) => <RunOne member={member} />),
];

/** Those in trouble come first. */
function JobVms({ job, onClose }: { job: Job; onClose: () => void }) {
  const rank = ({ state, error }: Member): number => Number(error === null && state !== 'missed');
  return (
    <TableCard
      title={`VMs of job ${job.name}`}
      actions={<Button onClick={onClose}>Hide</Button>}
      columns={[vmColumn, ...memberColumns]}
      rows={membersOf(job).sort((a, b) => rank(a) - rank(b))}
      rowKey={({ vm }) => vm}
      empty={<EmptyState icon={CalendarClock} title="It covers no VM" />}
    />
  );
}

export function Jobs({ jobs }: { jobs: readonly Job[] }) {
  const [shownName, show] = useState<string | null>(null);
  const shown = jobs.find(({ name }) => name === shownName);
  const columns: readonly Column<Job>[] = [
    { header: 'Job', cell: (job) => <JobName job={job} /> },
    {
      header: 'Covers',
      cell: (job) => (
        <>
          <button type="button" class="backup-link" onClick={() => show(job.name)}>
            {job.vms.length} {job.vms.length === 1 ? 'VM' : 'VMs'}
          </button>
          <p class="muted secondary">
            {selectionText(job)}
            {job.exclude.length > 0 && `, except ${job.exclude.length}`}
          </p>
        </>
      ),
    },
    { header: 'State', cell: (job) => <JobState job={job} /> },
    {
      header: 'Next run',
      secondary: true,
      cell: ({ state, nextAt }) => timeOrDash(state === 'paused' ? null : nextAt),
    },
    ...targetColumns,
    actionsColumn((job) => <Actions job={job} />),
  ];
  const add = (
    <DialogButton icon={Plus} needs="PUT /v1/backup-jobs/:job" dialog={<JobDialog others={jobs} />}>
      Add job
    </DialogButton>
  );
  return (
    <>
      <TableCard
        title="Jobs"
        actions={add}
        columns={columns}
        rows={jobs}
        empty={
          <EmptyState icon={CalendarClock} title="No jobs">
            A job backs up many VMs, also those that are created later.
          </EmptyState>
        }
      />
      {shown && <JobVms job={shown} onClose={() => show(null)} />}
    </>
  );
}

/** Each job has only that VM. */
export function JobsOfVm({ jobs }: { jobs: readonly Job[] }) {
  const jobColumn: Column<Member> = { header: 'Job', cell: ({ job }) => <JobName job={job} /> };
  return (
    jobs.length > 0 && (
      <TableCard
        title="Jobs"
        columns={[jobColumn, ...memberColumns]}
        rows={jobs.flatMap(membersOf)}
        rowKey={({ job }) => job.name}
      />
    )
  );
}
