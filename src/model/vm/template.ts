// A template is a VM that is only cloned, and never started. The mark and the lock are
// in one record: a VM is marked only while nobody holds its lock to run it, and a start reads the mark under the lock.

import { HoldfastError } from '../errors.ts';
import { action, advise } from '../facts/action.ts';

/** The entry in a record's `needs`, which keeps a build that does not know the mark from starting the VM. */
export const templateNeed = 'template';

export function assertNoTemplate({ name, template }: { name: string; template?: true }): void {
  if (template !== true) return;
  throw new HoldfastError('conflict', `VM ${name} is a template, and cannot be started`, {
    hint: advise`Clone it with \`holdfast vm clone ${name} NAME\`, or unmark it with ${action('PATCH /v1/vms/:vm', { vm: name, body: { template: false } })}.`,
  });
}

export function templateMustBeOff(name: string, what = 'a template'): HoldfastError {
  const text = `VM ${name} is not powered off, so it cannot become ${what}`;
  return new HoldfastError('already-running', text, {
    hint: advise`Stop it first: ${action('POST /v1/vms/:vm/stop', { vm: name })}.`,
  });
}
