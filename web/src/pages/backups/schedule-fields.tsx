// The fields that schedules and jobs have in common.

import type { ComponentChildren } from 'preact';
import type { BackupScheduleBody } from '../../../../src/schema/backup/schedules.ts';
import { binder, TextField } from '../../components/fields.tsx';
import { Sentence } from '../../components/states.tsx';
import { KeepFields, RepositoryFields } from './backup-fields.tsx';
import type { ScheduleForm } from './backup-values.ts';
import { shownRepository } from './chosen-repository.ts';
import { CopyFields } from './copy/copy-fields.tsx';

export const defaultSchedule = (name: string, others: readonly BackupScheduleBody[]) => ({
  name,
  calendar: `02:00 ${Intl.DateTimeFormat().resolvedOptions().timeZone}`,
  ...shownRepository(others),
  keep: { daily: 7, weekly: 4 },
});

export function ScheduleFields<Form extends ScheduleForm>(props: {
  noun: 'schedule' | 'job';
  value: Form;
  onChange: (value: Form) => void;
  afterRepository: ComponentChildren;
}) {
  const form: ScheduleForm = props.value;
  const setForm = (changed: ScheduleForm) => props.onChange({ ...props.value, ...changed });
  const bind = binder(form, setForm);
  return (
    <>
      <TextField
        label="Calendar"
        hint={
          <Sentence text="Such as `hourly`, `02:30`, `Sat 22:00` or `Mon..Fri 21:00 Europe/Berlin`. Without a zone, times are UTC." />
        }
        required
        {...bind('calendar')}
      />
      <RepositoryFields isTarget value={form} onChange={setForm} />
      {props.afterRepository}
      <KeepFields {...bind('keep')} />
      <p class="muted">
        After each good backup, the {props.noun} removes those of its own backups of that VM that no
        count keeps. Without a count, all stay.
      </p>
      <div class="grid fields">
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
    </>
  );
}
