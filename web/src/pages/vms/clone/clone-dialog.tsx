// The dialog that clones a VM, a template or a snapshot. It closes once the task has begun.

import type { CloneResult } from '../../../../../src/schema/vm/clone.ts';
import type { VmReply } from '../../../../../src/schema/vm/vm.ts';
import { call } from '../../../api/client.ts';
import { resultOf } from '../../../api/task.ts';
import { Dialog } from '../../../components/dialog.tsx';
import { CheckField, SelectField, TextField, useForm } from '../../../components/fields.tsx';
import { toast, toastError } from '../../../components/toast.tsx';
import { CloudInitFields } from '../settings-fields.tsx';
import { PlacementFields } from '../storage-fields.tsx';
import { cloneRequest, emptyCloneForm } from './clone-values.ts';

const outcomes = {
  off: 'Leave it powered off',
  start: 'Start it',
  template: 'Mark it as a template',
};

interface Props {
  readonly vm: VmReply;
  /** The snapshot that is chosen at first. */
  readonly snapshot?: string;
}

export function CloneDialog({ vm, snapshot = '' }: Props) {
  const [form, bind] = useForm({ ...emptyCloneForm, snapshot });
  const snapshots = (vm.spec.snapshots ?? [])
    .filter(({ state }) => state === 'ready')
    .map(({ name }) => ({ value: name, label: `Snapshot ${name}` }));

  function report({ name, host, notes }: CloneResult): void {
    const text = `Cloned ${vm.name} as ${name}${host === null ? '' : `, which runs on ${host}`}`;
    toast(text, 'good', notes.map((note) => `${note}.`).join(' '));
  }
  async function clone(): Promise<void> {
    const body = cloneRequest(form, vm.spec.nics?.[0]?.name);
    const task = await call('POST /v1/vms/:vm/clone', { vm: vm.id, body });
    resultOf(task).then(report, toastError);
  }
  return (
    <Dialog title={`Clone ${vm.name}`} submitLabel="Clone" onSubmit={clone}>
      <p>The clone is a full copy, with new MAC addresses, UUID and cloud-init identity.</p>
      <TextField label="Name of the clone" required {...bind('name')} />
      {snapshots.length > 0 && (
        <SelectField
          label="Copy from"
          options={[{ value: '', label: 'The present state' }, ...snapshots]}
          {...bind('snapshot')}
        />
      )}
      <PlacementFields defaultLabel="The source's" {...bind('placement')} />
      <SelectField label="When it is complete" options={outcomes} {...bind('outcome')} />
      {vm.spec.tpm && (
        <CheckField
          label="Copy the TPM's state"
          hint="For a guest whose disks are sealed to it, as with BitLocker. Both VMs then have the same keys."
          {...bind('keepTpm')}
        />
      )}
      <CloudInitFields {...bind('cloudInit')} />
    </Dialog>
  );
}
