// Backup schedules with their last results, and the dialog that adds or changes one.

import { CalendarClock, Plus } from 'lucide-preact';
import type { BackupScheduleReply as Schedule } from '../../../../src/schema/backup/schedules.ts';
import type { VmReply } from '../../../../src/schema/vm/vm.ts';
import { call } from '../../api/client.ts';
import { Button } from '../../components/button.tsx';
import { Card } from '../../components/card.tsx';
import { confirm, Dialog, openDialog } from '../../components/dialog.tsx';
import { TextField, useForm } from '../../components/fields.tsx';
import { EmptyState, Notice } from '../../components/states.tsx';
import { actionsColumn, type Column, Table } from '../../components/table.tsx';
import { toast } from '../../components/toast.tsx';
import { formatTime, timeOrDash } from '../../format.ts';
import { type ScheduleForm, scheduleFormOf, scheduleRequest } from './backup-values.ts';
import { chooseRepository } from './chosen-repository.ts';
import { useNewRepository } from './new-repository.tsx';
import {
  lastBackupColumn,
  PlanActions,
  type PlanVerb,
  planState,
  targetColumns,
  vmColumn,
} from './plan-parts.tsx';
import { defaultSchedule, ScheduleFields } from './schedule-fields.tsx';

interface Edit {
  readonly vm: string;
  readonly vmName: string;
  readonly form: ScheduleForm;
  /** For a new schedule, the names that it cannot have. */
  readonly taken: readonly string[] | null;
}

function ScheduleDialog(edit: Edit) {
  const { vm, vmName, taken } = edit;
  const [form, bind, setForm] = useForm(edit.form);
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
    >
      {taken && <TextField label="Name" required requestKey="schedule" {...bind('name')} />}
      <ScheduleFields
        noun="schedule"
        value={form}
        onChange={setForm}
        afterRepository={fresh.field}
      />
    </Dialog>
  );
}

function Actions({ schedule }: { schedule: Schedule }) {
  const { vm, vmName, name } = schedule;
  async function post(verb: PlanVerb): Promise<void> {
    await call(`POST /v1/vms/:vm/backup-schedules/:schedule/${verb}`, { vm, schedule: name });
    if (verb === 'run') toast(`Schedule ${name} of ${vmName} is due now`);
  }
  const remove = () =>
    confirm({
      title: `Remove schedule ${name} of ${vmName}?`,
      body: 'Its backups stay in the repository.',
      action: 'Remove',
      run: () => call('DELETE /v1/vms/:vm/backup-schedules/:schedule', { vm, schedule: name }),
    });
  return (
    <PlanActions
      subject={`schedule ${name} of ${vmName}`}
      needs="PUT /v1/vms/:vm/backup-schedules/:schedule"
      isPaused={schedule.paused !== undefined}
      post={post}
      editor={
        <ScheduleDialog vm={vm} vmName={vmName} form={scheduleFormOf(schedule)} taken={null} />
      }
      onRemove={remove}
    />
  );
}

const columns: readonly Column<Schedule>[] = [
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
    cell: ({ state, paused }) => planState(state, paused),
  },
  lastBackupColumn,
  {
    header: 'Next run',
    secondary: true,
    sortBy: ({ nextAt }) => nextAt,
    cell: ({ nextAt, paused }) => timeOrDash(paused ? null : nextAt),
  },
  ...targetColumns,
  actionsColumn((schedule) => <Actions schedule={schedule} />),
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
  const add = vm && (
    <Button
      icon={Plus}
      needs="PUT /v1/vms/:vm/backup-schedules/:schedule"
      onClick={() => openDialog(<ScheduleDialog {...newSchedule(vm, schedules)} />)}
    >
      Add schedule
    </Button>
  );
  return (
    <Card flush title="Schedules" actions={add}>
      <Table
        label="Schedules"
        columns={vm ? columns : [vmColumn, ...columns]}
        rows={schedules}
        rowKey={(one) => `${one.vm} ${one.name}`}
        empty={
          <EmptyState icon={CalendarClock} title="No schedules">
            {vm ? `${vm.name} ${absence}.` : "Add one on a VM's Backups tab."}
          </EmptyState>
        }
      />
      <Failures schedules={schedules} />
    </Card>
  );
}
