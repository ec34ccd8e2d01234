// The dialog that adds or changes a backup job.

import { X } from 'lucide-preact';
import { useState } from 'preact/hooks';
import { requestOf } from '../../../../../src/api/routes/call.ts';
import { jobLimits } from '../../../../../src/model/backup/job.ts';
import type { BackupJobReply } from '../../../../../src/schema/backup/jobs.ts';
import { call, send } from '../../../api/client.ts';
import { useResource } from '../../../api/resource.ts';
import { Button } from '../../../components/button.tsx';
import { Dialog } from '../../../components/dialog.tsx';
import {
  type Bound,
  NumberField,
  namedOptions,
  SelectField,
  TextField,
  useForm,
} from '../../../components/fields.tsx';
import { toast } from '../../../components/toast.tsx';
import { formatTime } from '../../../format.ts';
import { given } from '../../../given.ts';
import { type ScheduleForm, scheduleFormOf, scheduleRequest } from '../backup-values.ts';
import { chooseRepository } from '../chosen-repository.ts';
import { useNewRepository } from '../new-repository.tsx';
import { defaultSchedule, ScheduleFields } from '../schedule-fields.tsx';

type JobForm = ScheduleForm & {
  /** Empty: any. */
  readonly tag: string;
  readonly project: string;
  readonly exclude: readonly string[];
  readonly parallel: string;
  readonly retries: string;
};

function formOf(job: BackupJobReply | undefined, others: readonly BackupJobReply[]): JobForm {
  return {
    ...scheduleFormOf(job ?? defaultSchedule(others.length === 0 ? 'nightly' : '', others)),
    tag: job?.tag ?? '',
    project: job?.project ?? '',
    exclude: job?.exclude ?? [],
    parallel: String(job?.parallel ?? jobLimits.defaultParallel),
    retries: String(job?.retries ?? jobLimits.defaultRetries),
  };
}

function Exclusions({ value, onChange }: Bound<readonly string[]>) {
  const vms = useResource('GET /v1/vms', {}).data;
  const others = (vms ?? []).filter(({ id }) => !value.includes(id));
  const nameOf = (vm: string): string => vms?.find(({ id }) => id === vm)?.name ?? 'A removed VM';
  return (
    <>
      <SelectField<string>
        label="Exclude"
        options={[
          { value: '', label: 'Choose a VM…' },
          ...others.map(({ id, name }) => ({ value: id, label: name })),
        ]}
        value=""
        onChange={(vm) => onChange(vm === '' ? value : [...value, vm])}
      />
      {vms && value.length > 0 && (
        <div class="row">
          {value.map((vm) => (
            <Button
              key={vm}
              icon={X}
              label={`Include ${nameOf(vm)}`}
              onClick={() => onChange(value.filter((one) => one !== vm))}
            >
              {nameOf(vm)}
            </Button>
          ))}
        </div>
      )}
    </>
  );
}

/** The dialog writes the whole job back, so the job must still be as the dialog first showed it. */
async function ifUnchanged(seen: BackupJobReply): Promise<Record<string, string>> {
  const response = await send(requestOf('GET /v1/backup-jobs/:job', { job: seen.name }));
  const present = (await response.json()) as BackupJobReply;
  if (JSON.stringify(formOf(present, [])) !== JSON.stringify(formOf(seen, [])))
    throw new Error('Someone else has changed this job, so nothing was saved. Open it again.');
  return { 'if-match': response.headers.get('etag') ?? '' };
}

interface Props {
  /** Without it, the dialog adds a job beside `others`. */
  readonly job?: BackupJobReply;
  readonly others?: readonly BackupJobReply[];
}

export function JobDialog({ job, others = [] }: Props) {
  const [form, bind, setForm] = useForm(formOf(job, others));
  const [taken] = useState(others.map(({ name }) => name));
  const [seen] = useState(job);
  const fresh = useNewRepository();
  const projects = useResource('GET /v1/projects', {}).data?.map(({ name }) => name) ?? [];
  const choices = namedOptions(['', ...projects, form.project], 'Any');
  async function save(): Promise<void> {
    const { name, project, exclude } = form;
    const limits = { parallel: Number(form.parallel), retries: Number(form.retries) };
    const selection = { ...given({ tag: form.tag.trim(), project }), exclude };
    const body = { ...scheduleRequest(form), ...selection, ...limits, ...fresh.keys };
    const headers = seen ? await ifUnchanged(seen) : {};
    const saving = call('PUT /v1/backup-jobs/:job', { job: name, body }, { headers });
    const { vms, state, nextAt } = await saving.catch(fresh.onError);
    chooseRepository(form);
    const next = state === 'paused' ? 'It is paused' : `Next run: ${formatTime(nextAt)}`;
    toast(`Saved job ${name}, which covers ${vms.length} of the VMs. ${next}`);
  }
  return (
    <Dialog
      title={job ? `Edit backup job ${job.name}` : 'Add a backup job'}
      disabledReason={taken.includes(form.name) ? 'There is a job of this name.' : null}
      onSubmit={save}
    >
      {!job && <TextField label="Name" required requestKey="job" {...bind('name')} />}
      <div class="grid fields">
        <TextField label="Only VMs with the tag" placeholder="Any" {...bind('tag')} />
        {choices.length > 1 && (
          <SelectField label="Only VMs of the project" options={choices} {...bind('project')} />
        )}
      </div>
      <Exclusions {...bind('exclude')} />
      <ScheduleFields noun="job" value={form} onChange={setForm} afterRepository={fresh.field} />
      <div class="grid fields">
        <NumberField
          label="Backups at a time"
          required
          min={1}
          max={jobLimits.maxParallel}
          {...bind('parallel')}
        />
        <NumberField
          label="Retries"
          required
          min={0}
          max={jobLimits.maxRetries}
          {...bind('retries')}
        />
      </div>
    </Dialog>
  );
}
