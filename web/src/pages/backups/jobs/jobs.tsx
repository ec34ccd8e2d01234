// Backup jobs: all of them with their VMs, or those that cover one VM.

import { CalendarClock, Pause, Pencil, Play, Plus, Trash2 } from 'lucide-preact';
import { useState } from 'preact/hooks';
import { selectionText, summaryText } from '../../../../../src/model/backup/job-run.ts';
import type { BackupJobReply as Job, JobVmReply } from '../../../../../src/schema/backup/jobs.ts';
import { call, path } from '../../../api/client.ts';
import { useResource } from '../../../api/resource.ts';
import { Button } from '../../../components/button.tsx';
import { Card } from '../../../components/card.tsx';
import { confirm } from '../../../components/dialog.tsx';
import { EmptyState } from '../../../components/states.tsx';
import { type Column, Table } from '../../../components/table.tsx';
import { toast } from '../../../components/toast.tsx';
import { formatTime } from '../../../format.ts';
import { keepText } from '../backup-values.ts';
import { RepositoryLink, StateBadge } from '../schedules.tsx';
import { JobDialog } from './job-dialog.tsx';

export const useJobs = (vm?: string) =>
  useResource('GET /v1/backup-jobs', { query: { vm }, everyMs: 3000 });

type Member = JobVmReply & { readonly job: Job };

const membersOf = (job: Job): Member[] => job.vms.map((one) => ({ ...one, job }));
const time = (atMs: number | null) => (atMs === null ? '–' : formatTime(atMs));

function Actions({ job, onEdit }: { job: Job; onEdit: () => void }) {
  const { name } = job;
  const common = (verb: string) =>
    ({
      variant: 'quiet',
      needs: 'PUT /v1/backup-jobs/:job',
      label: `${verb} job ${name}`,
    }) as const;
  const post = (verb: 'run' | 'pause' | 'resume') => () =>
    call(`POST /v1/backup-jobs/:job/${verb}`, { job: name });
  const remove = () =>
    confirm({
      title: `Remove backup job ${name}?`,
      body: 'It no longer backs up its VMs. Its backups stay in the repository.',
      action: 'Remove',
      run: () => call('DELETE /v1/backup-jobs/:job', { job: name }),
    });
  return (
    <div class="row backup-actions">
      {job.state === 'paused' ? (
        <Button {...common('Resume')} icon={Play} onClick={post('resume')}>
          Resume
        </Button>
      ) : (
        <>
          <Button {...common('Run')} icon={Play} onClick={post('run')} />
          <Button {...common('Pause')} icon={Pause} onClick={post('pause')} />
        </>
      )}
      <Button {...common('Edit')} icon={Pencil} onClick={onEdit} />
      <Button {...common('Remove')} icon={Trash2} onClick={remove} />
    </div>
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

function JobState({ job: { state, vms, lastRun } }: { job: Job }) {
  const left = vms.filter((one) => one.state === 'waiting' || one.state === 'running').length;
  const note =
    state === 'running' ? `${left} of ${vms.length} to go` : lastRun && summaryText(lastRun);
  return (
    <>
      <StateBadge state={state} />
      {note && <p class="muted">{note}</p>}
    </>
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
        variant="quiet"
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
    cell: ({ state, error }) => (
      <>
        <StateBadge state={state} />
        {error && <p class="muted">{error}</p>}
      </>
    ),
  },
  {
    header: 'Last backup',
    secondary: true,
    sortBy: ({ lastSuccessAt }) => lastSuccessAt ?? 0,
    cell: ({ lastSuccessAt }) => time(lastSuccessAt),
  },
  {
    header: 'Next backup',
    secondary: true,
    cell: ({ state, nextAt }) => time(state === 'paused' ? null : nextAt),
  },
  { header: 'Actions', align: 'end', cell: (member) => <RunOne member={member} /> },
];

const vmColumn: Column<Member> = {
  header: 'VM',
  sortBy: ({ vmName }) => vmName,
  cell: ({ vmName }) => <a href={path`/vms/${vmName}/backups`}>{vmName}</a>,
};

/** Those in trouble come first. */
function JobVms({ job, onClose }: { job: Job; onClose: () => void }) {
  const rank = ({ state, error }: Member): number => Number(error === null && state !== 'missed');
  return (
    <Card flush title={`VMs of job ${job.name}`} actions={<Button onClick={onClose}>Hide</Button>}>
      <Table
        label={`VMs of job ${job.name}`}
        columns={[vmColumn, ...memberColumns]}
        rows={membersOf(job).sort((a, b) => rank(a) - rank(b))}
        rowKey={({ vm }) => vm}
        empty={<EmptyState icon={CalendarClock} title="It covers no VM" />}
      />
    </Card>
  );
}

export function Jobs({ jobs }: { jobs: readonly Job[] }) {
  const [edit, setEdit] = useState<{ readonly job: Job | null } | null>(null);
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
          <p class="muted">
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
      cell: ({ state, nextAt }) => time(state === 'paused' ? null : nextAt),
    },
    { header: 'Keeps', secondary: true, cell: ({ keep }) => keepText(keep) },
    { header: 'Repository', secondary: true, cell: (job) => <RepositoryLink at={job} /> },
    {
      header: 'Actions',
      align: 'end',
      cell: (job) => <Actions job={job} onEdit={() => setEdit({ job })} />,
    },
  ];
  const add = (
    <Button icon={Plus} needs="PUT /v1/backup-jobs/:job" onClick={() => setEdit({ job: null })}>
      Add job
    </Button>
  );
  return (
    <>
      <Card flush title="Jobs" actions={add}>
        <Table
          label="Jobs"
          columns={columns}
          rows={jobs}
          rowKey={({ name }) => name}
          empty={
            <EmptyState icon={CalendarClock} title="No jobs">
              A job backs up many VMs, also those that are created later.
            </EmptyState>
          }
        />
        {edit && <JobDialog job={edit.job} all={jobs} onClose={() => setEdit(null)} />}
      </Card>
      {shown && <JobVms job={shown} onClose={() => show(null)} />}
    </>
  );
}

/** Each job has only that VM. */
export function JobsOfVm({ jobs }: { jobs: readonly Job[] }) {
  const jobColumn: Column<Member> = { header: 'Job', cell: ({ job }) => <JobName job={job} /> };
  return (
    jobs.length > 0 && (
      <Card flush title="Jobs">
        <Table
          label="Jobs"
          columns={[jobColumn, ...memberColumns]}
          rows={jobs.flatMap(membersOf)}
          rowKey={({ job }) => job.name}
        />
      </Card>
    )
  );
}
