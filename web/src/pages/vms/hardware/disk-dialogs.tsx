// The dialogs that add, grow, move, flatten, change and remove a disk. Each closes once its task has begun.

import { useState } from 'preact/hooks';
import { roundSize } from '../../../../../src/model/quantities.ts';
import type { VmReply } from '../../../../../src/schema/vm/vm.ts';
import { call } from '../../../api/client.ts';
import { refusal } from '../../../api/session.ts';
import { confirm, Dialog } from '../../../components/dialog.tsx';
import {
  CheckField,
  NumberField,
  SelectField,
  TextField,
  useForm,
} from '../../../components/fields.tsx';
import { reportTask } from '../../../components/outcome.tsx';
import { toast } from '../../../components/toast.tsx';
import { given } from '../../../given.ts';
import { askToDiscard } from '../../bin/discard-question.ts';
import { reportChange } from '../change-report.ts';
import { defaultPlacement, PlacementFields, PolicyField, useStorages } from '../storage-fields.tsx';
import { CopySourceFields, noCopySource, reportAddedDisk } from './disk-copy.tsx';
import {
  type Bus,
  busNames,
  type Disk,
  diskBytes,
  diskChange,
  diskFormOf,
  isScratch,
  ratesText,
} from './disk-values.ts';
import { LimitFields } from './limit-fields.tsx';

export interface DiskDialogProps {
  readonly vm: VmReply;
  readonly disk: Disk;
}

const gibibyte = 2 ** 30;
const sizeInput = { min: 0.001, step: 'any', required: true } as const;
const placeOf = (vm: VmReply, disk: Disk) => ({ vm: vm.id, disk: disk.name });

const contents = { empty: 'Empty', copy: "A copy of a VM's disk" };

export function AddDiskDialog({ vm }: { vm: VmReply }) {
  const [form, bind] = useForm({
    content: 'empty' as keyof typeof contents,
    source: noCopySource,
    sizeGiB: '',
    bus: 'virtio' as Bus,
    scratch: false,
    backup: true,
  });
  const [placement, setPlacement] = useState(defaultPlacement);
  const isCopy = form.content === 'copy';
  const scratch = form.scratch && !isCopy;
  async function add(): Promise<void> {
    const { sizeGiB, bus, source } = form;
    const task = await call('POST /v1/vms/:vm/disks', {
      vm: vm.id,
      body: {
        ...(sizeGiB !== '' && { sizeBytes: diskBytes(Number(sizeGiB) * gibibyte) }),
        bus,
        ...(!scratch && !form.backup && { backup: false }),
        ...(scratch ? { scratch } : given(placement)),
        ...(isCopy && { copyOf: { ...given(source), disk: source.disk } }),
      },
    });
    reportAddedDisk(task, vm);
  }
  return (
    <Dialog
      title={`Add a disk to ${vm.name}`}
      submitLabel="Add"
      disabledReason={isCopy && form.source.disk === '' ? 'Choose the disk to copy.' : null}
      onSubmit={add}
    >
      <SelectField label="Content" options={contents} {...bind('content')} />
      {isCopy && <CopySourceFields {...bind('source')} />}
      <div class="grid fields">
        <NumberField
          label="Size (GiB)"
          {...sizeInput}
          required={!isCopy}
          placeholder={isCopy ? 'The same' : ''}
          {...bind('sizeGiB')}
        />
        <SelectField label="Bus" options={busNames} {...bind('bus')} />
      </div>
      {!isCopy && (
        <CheckField
          label="Scratch disk"
          hint="For temporary data: not replicated, and empty at each start."
          {...bind('scratch')}
        />
      )}
      {!scratch && <CheckField label="Include in backups" {...bind('backup')} />}
      {!scratch && (
        <div class="grid fields">
          <PlacementFields
            value={placement}
            onChange={setPlacement}
            defaultPolicyLabel="That of its best-protected disk, with its I/O limits"
          />
        </div>
      )}
    </Dialog>
  );
}

export function ResizeDiskDialog({ vm, disk }: DiskDialogProps) {
  const [{ sizeGiB }, bind] = useForm({ sizeGiB: '' });
  const name = `${vm.name}/${disk.name}`;
  async function resize(): Promise<void> {
    const body = { sizeBytes: diskBytes(Number(sizeGiB) * gibibyte) };
    const task = await call('POST /v1/vms/:vm/disks/:disk/resize', { ...placeOf(vm, disk), body });
    reportTask(task, (result) => {
      const later = result.needsRestart ? '. The guest sees that at its next start.' : '';
      return `Resized ${name} to ${roundSize(result.sizeBytes)}${later}`;
    });
  }
  return (
    <Dialog title={`Resize ${name}`} submitLabel="Resize" onSubmit={resize}>
      <NumberField
        label="New size (GiB)"
        hint={'sizeBytes' in disk && `It has ${roundSize(disk.sizeBytes)} now.`}
        {...sizeInput}
        {...bind('sizeGiB')}
      />
      <p class="muted">
        A disk cannot shrink again. Afterwards, grow the partition and the file system in the guest.
      </p>
    </Dialog>
  );
}

/** No storage can have this name. */
const toFile = '(file)';

export function MoveDiskDialog({ vm, disk }: DiskDialogProps) {
  const [form, bind] = useForm({ storage: '', file: '', policy: '' });
  const name = `${vm.name}/${disk.name}`;
  const present = 'path' in disk ? null : 'storage' in disk ? disk.storage : 'builtin';
  const notAdmin = refusal({ role: 'admin' }) !== null;
  const options = [
    { value: '', label: 'Choose…' },
    ...useStorages().map(({ name: value }) => ({
      value,
      label: value === present ? `${value} (it is there now)` : value,
      disabled: value === present,
    })),
    {
      value: toFile,
      label: `A file on shared storage${notAdmin ? ' (needs the admin role)' : ''}`,
      disabled: notAdmin,
    },
  ];
  async function move(): Promise<void> {
    const { storage, file, policy } = form;
    const to = storage === toFile ? file : storage;
    const body = { to, ...(storage === 'builtin' && policy !== '' ? { policy } : {}) };
    const task = await call('POST /v1/vms/:vm/disks/:disk/move', { ...placeOf(vm, disk), body });
    reportTask(task, () => `Moved ${name} to ${to}`);
  }
  return (
    <Dialog
      title={`Move ${name}`}
      submitLabel="Move"
      disabledReason={form.storage === '' ? 'Choose where to move it.' : null}
      onSubmit={move}
    >
      <p>The guest keeps running while the disk is copied.</p>
      <SelectField label="Target storage" options={options} {...bind('storage')} />
      {form.storage === 'builtin' && <PolicyField {...bind('policy')} />}
      {form.storage === toFile && (
        <TextField
          label="Path of the new file"
          hint="A raw image, at the same path on every host. Holdfast does not replicate it."
          required
          pattern="/.+"
          placeholder="/mnt/nfs/disk.raw"
          {...bind('file')}
        />
      )}
    </Dialog>
  );
}

export function DiskSettingsDialog({ vm, disk }: DiskDialogProps) {
  const [old] = useState(diskFormOf(disk));
  const [form, bind] = useForm(old);
  const [policy, setPolicy] = useState('');
  const oldPath = 'path' in disk ? disk.path : '';
  const [path, setPath] = useState(oldPath);
  const [isReplaced, setReplaced] = useState(false);
  const wasUnfenced = 'path' in disk && disk.unfenced === true;
  const [unfenced, setUnfenced] = useState(wasUnfenced);
  const isAdmin = refusal({ role: 'admin' }) === null;
  const ofPolicy = 'policy' in disk && ratesText(disk.policy.limits);
  const name = `${vm.name}/${disk.name}`;
  async function save(): Promise<void> {
    const change = {
      ...diskChange(old, form),
      ...(unfenced !== wasUnfenced && { unfenced }),
      ...(path !== oldPath && { path }),
      ...(isReplaced && { identity: null }),
    };
    if (Object.keys(change).length > 0) {
      const body = { disks: { [disk.name]: change } };
      reportChange(`Changed ${name}`, await call('PATCH /v1/vms/:vm', { vm: vm.id, body }));
    }
    if (policy === '') return;
    await call('POST /v1/vms/:vm/disks/:disk/policy', { ...placeOf(vm, disk), body: { policy } });
    toast(`Set the policy of ${name} to ${policy}`);
  }
  return (
    <Dialog title={`Edit ${name}`} onSubmit={save}>
      <p>I/O limits apply at once. Limit either the total, or reads and writes.</p>
      {ofPolicy && <p>Its storage policy limits it to {ofPolicy}. The lower limit wins.</p>}
      <LimitFields bind={bind} />
      {'policy' in disk && !isScratch(disk) && (
        <PolicyField defaultLabel="Unchanged" value={policy} onChange={setPolicy} />
      )}
      <div class="grid fields">
        <SelectField label="Bus" options={busNames} {...bind('bus')} />
        <TextField label="Serial number" placeholder={disk.name} {...bind('serial')} />
        <TextField label="Label" hint="For VM files and OpenTofu." {...bind('label')} />
      </div>
      <p class="muted">The bus and the serial number change at the next start or reboot.</p>
      {!isScratch(disk) && <CheckField label="Include in backups" {...bind('backup')} />}
      {isAdmin && 'path' in disk && (
        <TextField
          label="Path"
          hint="Another path must name the same file or device. The VM must be off."
          required
          pattern="/.+"
          value={path}
          onChange={setPath}
        />
      )}
      {isAdmin && 'identity' in disk && (
        <CheckField
          label="I have replaced the file or device"
          hint={`The VM then uses whatever ${path} names now.`}
          value={isReplaced}
          onChange={setReplaced}
        />
      )}
      {'path' in disk && (isAdmin || wasUnfenced) && (
        <CheckField
          label="Unfenced: restart the VM without a proof that its former guest has ended"
          hint="A host that was cut off can then overwrite newer data with its late writes."
          value={unfenced}
          onChange={setUnfenced}
        />
      )}
    </Dialog>
  );
}

export function askToFlattenDisk(vm: VmReply, disk: Disk): void {
  const name = `${vm.name}/${disk.name}`;
  confirm({
    title: `Flatten ${name}?`,
    body: `Ceph copies the data that the disk shares with its parent, so the pool needs room for it.${vm.power === 'running' ? ' The guest keeps running.' : ''}`,
    action: 'Flatten',
    isDestructive: false,
    run: async () =>
      reportTask(
        await call('POST /v1/vms/:vm/disks/:disk/flatten', placeOf(vm, disk)),
        () => `Flattened ${name}`,
      ),
  });
}

const outlivesRemoval = (disk: Disk): boolean => 'path' in disk || 'adopted' in disk;

function fateOf({ spec }: VmReply, name: string, stay: string | null): string {
  const disk = spec.disks.find((one) => one.name === name);
  if (disk && outlivesRemoval(disk))
    return 'The VM loses the disk. Its file or image is not deleted.';
  if (stay) return `The disk ${stay}.`;
  return spec.snapshots && disk && !('media' in disk)
    ? 'The VM loses the disk, and all its data that no snapshot has.'
    : 'The disk and its data are destroyed. This cannot be undone.';
}

export function askToRemoveDisk(vm: VmReply, disk: Disk): Promise<void> {
  const name = `${vm.name}/${disk.name}`;
  return askToDiscard({
    vm: vm.id,
    change: 'remove-disk',
    of: disk.name,
    title: `Remove ${name}`,
    action: 'Remove',
    ...(outlivesRemoval(disk) ? {} : { typeToConfirm: disk.name }),
    body: (stay, checked) =>
      fateOf(checked, disk.name, stay) +
      (checked.power === 'off' ? '' : ' Unmount it in the guest first.'),
    async run(query, onError) {
      const task = await call('DELETE /v1/vms/:vm/disks/:disk', { ...placeOf(vm, disk), query });
      reportTask(task, () => `Removed ${name}`, onError);
    },
  });
}
