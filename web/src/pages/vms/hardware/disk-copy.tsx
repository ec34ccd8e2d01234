// The fields that choose the disk of which a new disk is a copy, and the report of an added disk.

import { roundSize } from '../../../../../src/model/quantities.ts';
import { sameIdsNote } from '../../../../../src/model/text/disk-copy-text.ts';
import type { AddedDisk } from '../../../../../src/schema/storage/disk.ts';
import type { TaskReply } from '../../../../../src/schema/tasks.ts';
import type { VmReply } from '../../../../../src/schema/vm/vm.ts';
import { useResource } from '../../../api/resource.ts';
import { type Bound, SelectField } from '../../../components/fields.tsx';
import { reportTask } from '../../../components/outcome.tsx';
import { isScratch, mediaOf } from './disk-values.ts';

/** `vm` is an id. An empty `snapshot` is the present state. */
export const noCopySource = { vm: '', snapshot: '', disk: '' };

export function reportAddedDisk(
  task: TaskReply<AddedDisk>,
  vm: Pick<VmReply, 'name' | 'power'>,
): void {
  reportTask(task, ({ disk, isAttached }) => {
    const later = isAttached || vm.power === 'off' ? '' : '. Its guest does not have it yet.';
    return `Added ${disk} to ${vm.name}${later}`;
  });
}

export function useVmChoice(id: string) {
  const vms = useResource('GET /v1/vms', {}).data ?? [];
  const named = vms.map((vm) => ({ value: vm.id, label: vm.name }));
  return {
    options: [{ value: '', label: 'Choose…' }, ...named],
    chosen: vms.find((vm) => vm.id === id),
  };
}

/** The hard disks that can be copied, with their sizes if those are known. */
function diskOptions(spec: VmReply['spec'] | undefined, snapshot: string) {
  const sizes = spec?.snapshots?.find(({ name }) => name === snapshot)?.disks;
  return (spec?.disks ?? []).flatMap((disk) => {
    const isHard = mediaOf(disk) === undefined || (sizes && mediaOf(disk) === 'removed');
    if (!isHard || isScratch(disk) || (sizes && !sizes[disk.name])) return [];
    const sizeBytes = sizes?.[disk.name] ?? ('sizeBytes' in disk ? disk.sizeBytes : null);
    return {
      value: disk.name,
      label: `${disk.name}${sizeBytes ? ` (${roundSize(sizeBytes)})` : ''}`,
    };
  });
}

export function CopySourceFields({ value, onChange }: Bound<typeof noCopySource>) {
  const { options, chosen } = useVmChoice(value.vm);
  const snapshots = (chosen?.spec.snapshots ?? []).filter(({ state }) => state === 'ready');
  return (
    <>
      <div class="grid fields">
        <SelectField<string>
          label="Source VM"
          options={options}
          value={value.vm}
          onChange={(vm) => onChange({ ...noCopySource, vm })}
        />
        {snapshots.length > 0 && (
          <SelectField<string>
            label="State"
            options={[
              { value: '', label: 'As it is now' },
              ...snapshots.map(({ name }) => ({ value: name, label: `Snapshot ${name}` })),
            ]}
            value={value.snapshot}
            onChange={(snapshot) => onChange({ ...value, snapshot, disk: '' })}
          />
        )}
        <SelectField<string>
          label="Source disk"
          options={[{ value: '', label: 'Choose…' }, ...diskOptions(chosen?.spec, value.snapshot)]}
          value={value.disk}
          onChange={(disk) => onChange({ ...value, disk })}
        />
      </div>
      <p class="muted">{sameIdsNote} A disk of a backup is added on the page Backups.</p>
    </>
  );
}
