// A VM's disks and CD-ROM drives.

import { ArrowRightLeft, Disc3, Maximize2, Pencil, Plus, Trash2, Unlink } from 'lucide-preact';
import type { ComponentType } from 'preact';
import { roundSize } from '../../../../../src/model/quantities.ts';
import type { VmReply } from '../../../../../src/schema/vm/vm.ts';
import { once, useResource } from '../../../api/resource.ts';
import { Badge } from '../../../components/badge.tsx';
import { Button } from '../../../components/button.tsx';
import { openDialog } from '../../../components/dialog.tsx';
import { DialogButton } from '../../../components/dialog-button.tsx';
import { actionsColumn, type Column, TableCard } from '../../../components/table.tsx';
import { DriveButton, InsertDialog } from '../../images/insert-dialog.tsx';
import { growthColumn, spacePolling, usedColumn } from '../../storage/used-columns.tsx';
import { lockReason } from '../removal-lock.tsx';
import {
  AddDiskDialog,
  askToFlattenDisk,
  askToRemoveDisk,
  type DiskDialogProps,
  DiskSettingsDialog,
  MoveDiskDialog,
  ResizeDiskDialog,
} from './disk-dialogs.tsx';
import { busNames, type Disk, isDrive, limitsText, mediaOf, storageText } from './disk-values.ts';

function Actions({ vm, disk }: DiskDialogProps) {
  if (mediaOf(disk) === 'cdrom') return <DriveButton vm={vm} disk={disk} />;
  const open = (Dialog: ComponentType<DiskDialogProps>) =>
    openDialog(<Dialog vm={vm} disk={disk} />);
  const common = (verb: string) =>
    ({ variant: 'quiet', needs: 'POST /v1/vms/:vm/disks', label: `${verb} ${disk.name}` }) as const;
  return (
    <div class="row vm-row-actions">
      <Button {...common('Edit')} icon={Pencil} onClick={() => open(DiskSettingsDialog)}>
        Edit
      </Button>
      <Button {...common('Resize')} icon={Maximize2} onClick={() => open(ResizeDiskDialog)}>
        Resize
      </Button>
      <Button {...common('Move')} icon={ArrowRightLeft} onClick={() => open(MoveDiskDialog)}>
        Move
      </Button>
      {'linkDepth' in disk && (
        <Button {...common('Flatten')} icon={Unlink} onClick={() => askToFlattenDisk(vm, disk)}>
          Flatten
        </Button>
      )}
      <Button
        {...common('Remove')}
        icon={Trash2}
        disabledReason={lockReason(vm)}
        onClick={() => askToRemoveDisk(vm, disk)}
      >
        Remove
      </Button>
    </div>
  );
}

export function Disks({ vm }: { vm: VmReply }) {
  const space = useResource('GET /v1/used-space', { query: { vm: vm.id }, ...spacePolling }).data;
  const policies = useResource('GET /v1/policies', once).data;
  const spaceOf = ({ name }: Disk) => space?.vms[0]?.disks.find(({ disk }) => disk === name);
  const columns: readonly Column<Disk>[] = [
    {
      header: 'Disk',
      cell: (disk) => (
        <>
          <span class="nowrap">{disk.name}</span>{' '}
          {disk.label && <span class="muted">{disk.label} </span>}
          {'source' in disk && <span class="muted">{disk.source?.split('/').at(-1)} </span>}
          {vm.detached.includes(disk.name) && <Badge tone="warning">Detached</Badge>}
          {'linkDepth' in disk && <Badge>Linked</Badge>}
          {'ejected' in disk && disk.ejected && <Badge>Ejected</Badge>}
        </>
      ),
    },
    {
      header: 'Size',
      cell: (disk) => (
        <span class="nowrap">{'sizeBytes' in disk ? roundSize(disk.sizeBytes) : '–'}</span>
      ),
    },
    { ...usedColumn(spaceOf), secondary: true },
    { ...growthColumn(spaceOf), secondary: true },
    {
      header: 'Bus',
      secondary: true,
      cell: (disk) => (mediaOf(disk) === 'cdrom' ? 'CD-ROM' : busNames[disk.bus ?? 'virtio']),
    },
    {
      header: 'Storage',
      secondary: true,
      cell: (disk) =>
        storageText(disk, policies) + (disk.backup === false ? '; not backed up' : ''),
    },
    { header: 'I/O limits', secondary: true, cell: (disk) => limitsText(disk) || '–' },
    actionsColumn((disk) => <Actions vm={vm} disk={disk} />),
  ];
  const add = (
    <div class="row">
      <DialogButton
        icon={Disc3}
        needs="PUT /v1/vms/:vm/drives/:drive"
        dialog={<InsertDialog vm={vm} />}
      >
        Insert ISO
      </DialogButton>
      <DialogButton icon={Plus} needs="POST /v1/vms/:vm/disks" dialog={<AddDiskDialog vm={vm} />}>
        Add disk
      </DialogButton>
    </div>
  );
  const rows = vm.spec.disks.filter(isDrive);
  return <TableCard title="Disks" actions={add} columns={columns} rows={rows} />;
}
