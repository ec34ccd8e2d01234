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
import { EmptyState, Notice, Sentence } from '../../components/states.tsx';
import { type Column, Table } from '../../components/table.tsx';
import { toast } from '../../components/toast.tsx';
import { formatTime } from '../../format.ts';
import { KeepFields, RepositoryFields } from './backup-fields.tsx';
import {
  keepText,
  repositoryFormOf,
  type ScheduleForm,
  scheduleFormOf,
  scheduleRequest,
} from './backup-values.ts';
import { chooseRepository, shownRepository } from './chosen-repository.ts';
import { CopyFields } from './copy/copy-fields.tsx';
import { useNewRepository } from './new-repository.tsx';

const states: Readonly<Record<Schedule['state'], readonly [string, Tone]>> = {
  new: ['Not run yet', 'neutral'],
  ok: ['OK', 'good'],
  running: ['Running', 'info'],
  failed: ['Failed', 'danger'],
  paused: ['Paused', 'warning'],
  missed: ['Missed', 'danger'],
};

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
      <TextField
        label="Calendar"
        hint={
          <Sentence text="Such as `hourly`, `02:30`, `Sat 22:00` or `Mon..Fri 21:00 Europe/Berlin`. Without a zone, times are UTC." />
        }
        required
        {...bind('calendar')}
      />
      <RepositoryFields isTarget value={form} onChange={setForm} />
      {fresh.field}
      <KeepFields {...bind('keep')} />
      <p class="muted">
        After each good backup, the schedule removes those of its own that no count keeps. Without a
        count, all stay.
      </p>
      <div class="grid backup-placement">
        <TextField
          label="Verify"
          placeholder="Never"
          hint="How often to read and check the data, such as weekly."
          {...bind('verify')}
        />
        <TextField
          label="Test"
          placeholder="Never"
          hint="How often to boot the new backup, such as monthly. It needs the guest agent."
          {...bind('test')}
        />
      </div>
      <CopyFields value={form} onChange={setForm} />
    </Dialog>
  );
}

function Actions({ schedule, onEdit }: { schedule: Schedule; onEdit: (edit: Edit) => void }) {
  const { vm, vmName, name } = schedule;
  const common = (verb: string) =>
    ({
      variant: 'quiet',
      needs: 'backups',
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
        <Badge tone={states[state][1]}>{states[state][0]}</Badge>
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
    cell: (schedule) => (
      <button
        type="button"
        class="backup-link"
        title="Show its backups"
        onClick={() => chooseRepository(repositoryFormOf(schedule))}
      >
        {schedule.repository}
      </button>
    ),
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
  const form = scheduleFormOf({
    name: taken.length === 0 ? 'default' : '',
    calendar: `02:00 ${Intl.DateTimeFormat().resolvedOptions().timeZone}`,
    ...shownRepository(schedules),
    keep: { daily: 7, weekly: 4 },
  });
  return { vm: vm.id, vmName: vm.name, form, taken };
}

/** Without `vm`, the schedules are those of all VMs. */
export function Schedules({ vm, schedules }: { vm?: VmReply; schedules: readonly Schedule[] }) {
  const [edit, setEdit] = useState<Edit | null>(null);
  const columns: readonly Column<Schedule>[] = [
    ...(vm ? [] : [vmColumn]),
    ...factColumns,
    { header: 'Actions', align: 'end', cell: (one) => <Actions schedule={one} onEdit={setEdit} /> },
  ];
  const add = vm && (
    <Button icon={Plus} needs="backups" onClick={() => setEdit(newSchedule(vm, schedules))}>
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
            {vm ? `${vm.name} is not backed up automatically.` : "Add one on a VM's Backups tab."}
          </EmptyState>
        }
      />
      <Failures schedules={schedules} />
      {edit && <ScheduleDialog edit={edit} onClose={() => setEdit(null)} />}
    </Card>
  );
}
