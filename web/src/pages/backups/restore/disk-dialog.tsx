// Adds a copy of one disk of a backup to a VM. It closes once the task has begun.

import { lackText } from '../../../../../src/model/backup/losses.ts';
import { roundSize } from '../../../../../src/model/quantities.ts';
import { diskNames } from '../../../../../src/model/storage/disk-list.ts';
import { sameIdsNote } from '../../../../../src/model/text/disk-copy-text.ts';
import type { BackupReply } from '../../../../../src/schema/backup/backups.ts';
import { call } from '../../../api/client.ts';
import { Dialog } from '../../../components/dialog.tsx';
import { SelectField, useForm } from '../../../components/fields.tsx';
import { Notice } from '../../../components/states.tsx';
import { formatTime } from '../../../format.ts';
import { given } from '../../../given.ts';
import { reportAddedDisk, useVmChoice } from '../../vms/hardware/disk-copy.tsx';
import { defaultPlacement, PlacementFields } from '../../vms/storage-fields.tsx';
import { type RepositoryForm, repositoryKeys } from '../backup-values.ts';
import { SalvageField } from '../salvage-field.tsx';

export function BackupDiskDialog({ backup, at }: { backup: BackupReply; at: RepositoryForm }) {
  const disks = backup.disks.filter(({ name }) => diskNames.includes(name));
  const [form, bind] = useForm({
    disk: disks[0]?.name ?? '',
    vm: '',
    salvage: false,
    placement: defaultPlacement,
  });
  const { options, chosen } = useVmChoice(form.vm);
  async function add(): Promise<void> {
    if (chosen === undefined) return;
    const copyOf = {
      ...repositoryKeys(at),
      backup: backup.id,
      disk: form.disk,
      ...(form.salvage && { salvage: true }),
    };
    const body = { ...given(form.placement), copyOf };
    reportAddedDisk(await call('POST /v1/vms/:vm/disks', { vm: chosen.id, body }), chosen);
  }
  return (
    <Dialog
      title={`Copy a disk of ${backup.vmName} from ${formatTime(backup.createdAt)}`}
      submitLabel="Add"
      disabledReason={chosen ? null : 'Choose the VM that gets the disk.'}
      onSubmit={add}
    >
      {backup.lacks && <Notice tone="warning">This backup {lackText(backup.lacks)}.</Notice>}
      <div class="grid fields">
        <SelectField<string>
          label="Disk"
          options={disks.map(({ name, sizeBytes }) => ({
            value: name,
            label: `${name} (${roundSize(sizeBytes)})`,
          }))}
          {...bind('disk')}
        />
        <SelectField<string> label="Add it to" options={options} {...bind('vm')} />
        <PlacementFields defaultPolicyLabel="That of the VM" {...bind('placement')} />
      </div>
      {(backup.lacks || backup.damaged) && <SalvageField {...bind('salvage')} />}
      <p class="muted">The VM keeps its other disks, and may run. {sameIdsNote}</p>
    </Dialog>
  );
}
