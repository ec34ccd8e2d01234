// What the dialogs share that begin one task for several VMs: the report of its outcomes, and the field of tests.

import type { Outcomes } from '../../../../src/schema/standby/promotion.ts';
import type { TaskReply } from '../../../../src/schema/tasks.ts';
import { resultOf } from '../../api/task.ts';
import { type Bound, NumberField } from '../../components/fields.tsx';
import { toast, toastError } from '../../components/toast.tsx';
import { formatDuration, plural } from '../../format.ts';

const maxRemarks = 8;

export function reportOutcomes(begun: TaskReply<Outcomes>, success: string): void {
  toast(`${begun.title}: the task has begun`);
  resultOf(begun).then(({ vms }) => {
    const errors = vms.flatMap(({ name, error }) =>
      error ? `${name}: ${error.message}. ${error.todo}` : [],
    );
    const notes = vms.flatMap((one) => one.notes.map((note) => `${one.name}: ${note}.`));
    const time = formatDuration(vms.at(-1)?.elapsedMs ?? 0);
    const text = `${vms.length - errors.length} of ${plural(vms.length, 'VM')} ${success} after ${time}`;
    toast(
      text,
      errors.length > 0 ? 'danger' : 'good',
      [...errors, ...notes].slice(0, maxRemarks).join(' '),
    );
  }, toastError);
}

export function HoldField(props: Bound<string>) {
  return (
    <NumberField
      label="Minutes to keep the copies running"
      hint="For their consoles. Cancelling the task removes them sooner."
      placeholder="0"
      min={0}
      max={1440}
      {...props}
    />
  );
}
