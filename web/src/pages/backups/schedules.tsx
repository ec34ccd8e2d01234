// Backup schedules with their last results, and the dialog that adds or changes one.

import { CalendarClock, Pause, Pencil, Play, Plus, Trash2 } from 'lucide-preact';
import { useState } from 'preact/hooks';
import type { BackupScheduleReply as Schedule } from '../../../../src/schema/backup/schedules.ts';
import type { VmReply } from '../../../../src/schema/vm/vm.ts';
import { call, path } from '../../api/client.ts';
import { Badge, type Tone } from '../../components/badge.tsx';
import { Button } from '../../components/button.tsx';
import { Card } from '../../components/card.tsx';
import { confirm, Dialog } from '../../components/dialog.tsx';
import { binder, TextField } from '../../components/fields.tsx';
import { EmptyState, Notice } from '../../components/states.tsx';
import { type Column, Table } from '../../components/table.tsx';
import { toast } from '../../components/toast.tsx';
import { formatTime } from '../../format.ts';
import {
  keepText,
  repositoryFormOf,
  type ScheduleForm,
  scheduleFormOf,
  scheduleRequest,
} from './backup-values.ts';
import { chooseRepository } from './chosen-repository.ts';
import { useNewRepository } from './new-repository.tsx';
import { defaultSchedule, ScheduleFields } from './schedule-fields.tsx';

const states: Readonly<Record<Schedule['state'] | 'waiting', readonly [string, Tone]>> = {
  new: ['Not run yet', 'neutral'],
  ok: ['OK', 'good'],
  waiting: ['Waiting', 'neutral'],
  running: ['Running', 'info'],
  failed: ['Failed', 'danger'],
  paused: ['Paused', 'warning'],
  missed: ['Missed', 'danger'],
};

export function StateBadge({ state }: { state: keyof typeof states }) {
  return <Badge tone={states[state][1]}>{states[state][0]}</Badge>;
}

export function RepositoryLink({ at }: { at: Pick<Schedule, 'repository' | 'keyFile'> }) {
  return (
    <button
      type="button"
      class="backup-link"
      title="Show its backups"
      onClick={() => chooseRepository(repositoryFormOf(at))}
    >
      {at.repository}
    </button>
  );
}

interface Edit {
  readonly vm: string;
  readonly vmName: string;
  readonly form: ScheduleForm;
  /** For a new schedule, the names that it cannot have. */
  readonly taken: readonly string[] | null;
}

function ScheduleDialog({ edit, onClose }: { edit: Edit; onClose: () => void }) {
  const { vm, vmName, taken } = edit;
  const [form, setForm] = useState(edit.form);
  const bind = binder(form, setForm);
  const fresh = useNewRepository();
  async function save(): Promise<void> {
    const { nextAt, paused } = await call('PUT /v1/vms/:vm/backup-schedules/:schedule', {
      vm,
      schedule: form.name,
      body: { ...scheduleRequest(form), ...fresh.keys },
    }).catch(fresh.onError);
    chooseRepository(form);
    toast(
      `Saved schedule ${form.name}. ${paused ? 'It is paused' : `Next run: ${formatTime(nextAt)}`}`,
    );
  }
  return (
    <Dialog
      title={taken ? `Schedule backups of ${vmName}` : `Edit schedule ${form.name} of ${vmName}`}
      disabledReason={taken?.includes(form.name) ? `${vmName} has a schedule of this name.` : null}
      onSubmit={save}
      onClose={onClose}
    >
      {taken && <TextField label="Name" required {...bind('name')} />}
      <ScheduleFields
        noun="schedule"
        value={form}
        onChange={setForm}
        afterRepository={fresh.field}
      />
    </Dialog>
  );
}

function Actions({ schedule, onEdit }: { schedule: Schedule; onEdit: (edit: Edit) => void }) {
  const { vm, vmName, name } = schedule;
  const common = (verb: string) =>
    ({
      variant: 'quiet',
      needs: 'PUT /v1/vms/:vm/backup-schedules/:schedule',
      label: `${verb} schedule ${name} of ${vmName}`,
    }) as const;
  async function run(): Promise<void> {
    await call('POST /v1/vms/:vm/backup-schedules/:schedule/run', { vm, schedule: name });
    toast(`Schedule ${name} of ${vmName} is due now`);
  }
  const set = (verb: 'pause' | 'resume') => () =>
    call(`POST /v1/vms/:vm/backup-schedules/:schedule/${verb}`, { vm, schedule: name });
  const edit = () => onEdit({ vm, vmName, form: scheduleFormOf(schedule), taken: null });
  const remove = () =>
    confirm({
      title: `Remove schedule ${name} of ${vmName}?`,
      body: 'Its backups stay in the repository.',
      action: 'Remove',
      run: () => call('DELETE /v1/vms/:vm/backup-schedules/:schedule', { vm, schedule: name }),
    });
  return (
    <div class="row backup-actions">
      {schedule.paused === undefined ? (
        <>
          <Button {...common('Run')} icon={Play} onClick={run} />
          <Button {...common('Pause')} icon={Pause} onClick={set('pause')} />
        </>
      ) : (
        <Button {...common('Resume')} icon={Play} onClick={set('resume')}>
          Resume
        </Button>
      )}
      <Button {...common('Edit')} icon={Pencil} onClick={edit} />
      <Button {...common('Remove')} icon={Trash2} onClick={remove} />
    </div>
  );
}

const time = (atMs: number | null) => (atMs === null ? '–' : formatTime(atMs));

const vmColumn: Column<Schedule> = {
  header: 'VM',
  sortBy: ({ vmName }) => vmName,
  cell: ({ vmName }) => <a href={path`/vms/${vmName}/backups`}>{vmName}</a>,
};

const factColumns: readonly Column<Schedule>[] = [
  {
    header: 'Schedule',
    cell: ({ name, calendar, verify, test, copyTo }) => (
      <>
        {name}
        <p class="muted">{calendar}</p>
        {copyTo && <p class="muted">Copy to {copyTo}</p>}
        {verify && <p class="muted nowrap">Verify: {verify}</p>}
        {test && <p class="muted nowrap">Test: {test}</p>}
      </>
    ),
  },
  {
    header: 'State',
    sortBy: ({ state }) => state,
    cell: ({ state, paused }) => (
      <>
        <StateBadge state={state} />
        {paused && <p class="muted">{paused}</p>}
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
    header: 'Next run',
    secondary: true,
    sortBy: ({ nextAt }) => nextAt,
    cell: ({ nextAt, paused }) => time(paused ? null : nextAt),
  },
  { header: 'Keeps', secondary: true, cell: ({ keep }) => keepText(keep) },
  {
    header: 'Repository',
    secondary: true,
    cell: (schedule) => <RepositoryLink at={schedule} />,
  },
];

function Failures({ schedules }: { schedules: readonly Schedule[] }) {
  const notices = schedules.flatMap(({ vm, vmName, name, last }) =>
    last?.error ? (
      <Notice
        key={`${vm} ${name}`}
        tone="danger"
        title={`Schedule ${name} of ${vmName} failed at ${formatTime(last.startedAt)}`}
      >
        {last.error}
      </Notice>
    ) : (
      []
    ),
  );
  return notices.length > 0 && <div class="card-body stack">{notices}</div>;
}

function newSchedule(vm: VmReply, schedules: readonly Schedule[]): Edit {
  const taken = schedules.map(({ name }) => name);
  const form = scheduleFormOf(defaultSchedule(taken.length === 0 ? 'default' : '', schedules));
  return { vm: vm.id, vmName: vm.name, form, taken };
}

/** Without `vm`, the schedules are those of all VMs. */
export function Schedules(props: {
  vm?: VmReply;
  schedules: readonly Schedule[];
  hasJob?: boolean;
}) {
  const { vm, schedules, hasJob } = props;
  const absence = hasJob ? 'is backed up only by jobs' : 'is not backed up automatically';
  const [edit, setEdit] = useState<Edit | null>(null);
  const columns: readonly Column<Schedule>[] = [
    ...(vm ? [] : [vmColumn]),
    ...factColumns,
    { header: 'Actions', align: 'end', cell: (one) => <Actions schedule={one} onEdit={setEdit} /> },
  ];
  const add = vm && (
    <Button
      icon={Plus}
      needs="PUT /v1/vms/:vm/backup-schedules/:schedule"
      onClick={() => setEdit(newSchedule(vm, schedules))}
    >
      Add schedule
    </Button>
  );
  return (
    <Card flush title="Schedules" actions={add}>
      <Table
        label="Schedules"
        columns={columns}
        rows={schedules}
        rowKey={(one) => `${one.vm} ${one.name}`}
        empty={
          <EmptyState icon={CalendarClock} title="No schedules">
            {vm ? `${vm.name} ${absence}.` : "Add one on a VM's Backups tab."}
          </EmptyState>
        }
      />
      <Failures schedules={schedules} />
      {edit && <ScheduleDialog edit={edit} onClose={() => setEdit(null)} />}
    </Card>
  );
}
