// The dialogs that take, revert to and remove a snapshot. Each closes once its task has begun.

import { lossText } from '../../../../../src/model/irreversible.ts';
import { roundSize } from '../../../../../src/model/quantities.ts';
import { disksAddedSince } from '../../../../../src/model/vm/snapshot.ts';
import type { SnapshotReply } from '../../../../../src/schema/vm/snapshots.ts';
import type { VmReply } from '../../../../../src/schema/vm/vm.ts';
import { call } from '../../../api/client.ts';
import { Dialog } from '../../../components/dialog.tsx';
import { CheckField, TextField, useForm } from '../../../components/fields.tsx';
import { reportTask } from '../../../components/outcome.tsx';
import { formatTime } from '../../../format.ts';
import { given } from '../../../given.ts';
import { askToDiscard } from '../../bin/discard-question.ts';
import { immobility } from '../../pools/request-words.ts';
import { ExpiryField, expiryOf } from './expiry.tsx';

export function TakeSnapshotDialog({ vm }: { vm: VmReply }) {
  const [form, bind] = useForm({ name: '', description: '', expires: '', memory: false });
  const isRunning = vm.power === 'running';
  const canSave = isRunning && immobility(vm, 'saved') === null;
  async function take(): Promise<void> {
    const [name, description] = [form.name.trim(), form.description.trim()];
    const task = await call('POST /v1/vms/:vm/snapshots', {
      vm: vm.id,
      body: {
        ...given({ name, description }),
        ...expiryOf(form.expires),
        ...(canSave && form.memory ? { memory: true } : {}),
      },
    });
    reportTask(task, (it) => `Created snapshot ${it.snapshot} of ${vm.name}`);
  }
  return (
    <Dialog title={`Snapshot ${vm.name}`} submitLabel="Take snapshot" onSubmit={take}>
      <p>A snapshot is on the same storage as the VM's disks, so it is not a backup.</p>
      <TextField label="Name" placeholder="Automatic" {...bind('name')} />
      <TextField label="Description" {...bind('description')} />
      <ExpiryField {...bind('expires')} />
      {isRunning && !canSave && (
        <p class="muted">
          It cannot include the guest's memory, because the state of a PCI or USB device cannot be
          saved.
        </p>
      )}
      {canSave && (
        <CheckField
          label="Include the guest's memory"
          hint={`A revert then resumes the guest instead of booting it. This saves up to ${roundSize(vm.spec.memoryBytes)}.`}
          {...bind('memory')}
        />
      )}
    </Dialog>
  );
}

function laterThan({ spec: { snapshots = [] } }: VmReply, name: string): string[] {
  const { id = Infinity } = snapshots.find((one) => one.name === name) ?? {};
  return snapshots.filter((it) => it.id > id && it.state !== 'removing').map((it) => it.name);
}

function revertText(vm: VmReply, name: string, stay: string | null): string {
  const snapshot = vm.spec.snapshots?.find((one) => one.name === name);
  if (snapshot === undefined) throw new Error(`Snapshot ${name} has just been removed.`);
  const later = laterThan(vm, name);
  const next = snapshot.hasMemory ? "resumes from the snapshot's memory" : 'boots again';
  return [
    `${vm.name} gets the disks and the hardware that it had at ${formatTime(snapshot.createdAtMs)}.`,
    `All that it has written since ${stay ?? 'is lost'}.`,
    ...(later.length === 0 ? [] : [`The later snapshots are removed: ${later.join(', ')}.`]),
    ...(vm.power === 'off' ? [] : [`The guest is killed, and ${next}.`]),
    ...disksAddedSince(vm.spec.disks, snapshot).map((disk) => `Its later ${disk} is removed.`),
    ...(vm.suspended === undefined ? [] : ['Its saved memory is discarded.']),
  ].join(' ');
}

export function askToRevert(vm: VmReply, { name }: SnapshotReply): Promise<void> {
  return askToDiscard({
    vm: vm.id,
    change: 'revert',
    of: name,
    title: `Revert ${vm.name} to ${name}`,
    action: 'Revert',
    typeToConfirm: name,
    body: (stay, checked) => revertText(checked, name, stay),
    async run(how, onError, checked) {
      const task = await call('POST /v1/vms/:vm/snapshots/:snapshot/revert', {
        vm: vm.id,
        snapshot: name,
        body: { removeLater: laterThan(checked, name).length > 0, ...how },
      });
      reportTask(task, () => `Reverted ${vm.name} to snapshot ${name}`, onError);
    },
  });
}

export function askToRemoveSnapshot(
  vm: Pick<VmReply, 'id' | 'name'>,
  { name }: SnapshotReply,
): Promise<void> {
  return askToDiscard({
    vm: vm.id,
    change: 'remove-snapshot',
    of: name,
    title: `Remove snapshot ${name}`,
    action: 'Remove',
    body: () => lossText('snapshot remove'),
    async run(query, onError) {
      const task = await call('DELETE /v1/vms/:vm/snapshots/:snapshot', {
        vm: vm.id,
        snapshot: name,
        query,
      });
      reportTask(task, () => `Removed snapshot ${name} of ${vm.name}`, onError);
    },
  });
}
