// A VM's snapshots, the oldest first, and the tasks that change or clone them.

import { Camera, Copy, History, Trash2 } from 'lucide-preact';
import type { ListedSnapshot } from '../../../../../src/schema/vm/snapshots.ts';
import type { VmReply } from '../../../../../src/schema/vm/vm.ts';
import { useResource } from '../../../api/resource.ts';
import { Button } from '../../../components/button.tsx';
import { openDialog } from '../../../components/dialog.tsx';
import { DialogButton } from '../../../components/dialog-button.tsx';
import { EmptyState } from '../../../components/states.tsx';
import { actionsColumn, type Column, TableCard } from '../../../components/table.tsx';
import { ActiveTasks } from '../../../components/task-state.tsx';
import { CloneDialog } from '../clone/clone-dialog.tsx';
import { restoring } from '../live-restore.tsx';
import { lockReason } from '../removal-lock.tsx';
import { ExpiryButton, snapshotColumns } from './expiry.tsx';
import { askToRemoveSnapshot, askToRevert, TakeSnapshotDialog } from './snapshot-dialogs.tsx';

const guests: Readonly<Record<ListedSnapshot['guest'], string>> = {
  off: 'Powered off',
  running: 'Running',
  frozen: 'File systems frozen',
};

function Actions({ vm, snapshot }: { vm: VmReply; snapshot: ListedSnapshot }) {
  const { name, state } = snapshot;
  const clone = () => openDialog(<CloneDialog vm={vm} snapshot={name} />);
  const common = (label: string) =>
    ({
      variant: 'quiet',
      needs: 'POST /v1/vms/:vm/snapshots',
      label: `${label} ${name}`,
      disabledReason: state === 'ready' ? restoring(vm) : `${name} is not ready.`,
    }) as const;
  return (
    <div class="row vm-row-actions">
      <Button
        {...common('Revert to')}
        disabledReason={lockReason(vm) ?? common('Revert to').disabledReason}
        icon={History}
        onClick={() => askToRevert(vm, snapshot)}
      >
        Revert
      </Button>
      <Button {...common('Clone')} icon={Copy} onClick={clone}>
        Clone
      </Button>
      <ExpiryButton snapshot={snapshot} />
      <Button
        {...common('Remove')}
        {...(snapshot.stopped ? { disabledReason: null } : {})}
        icon={Trash2}
        onClick={() => askToRemoveSnapshot(vm, snapshot)}
      >
        Remove
      </Button>
    </div>
  );
}

export function SnapshotsTab({ vm }: { vm: VmReply }) {
  const snapshots = useResource('GET /v1/vms/:vm/snapshots', { vm: vm.id });
  const columns: readonly Column<ListedSnapshot>[] = [
    ...snapshotColumns,
    {
      header: 'Guest',
      secondary: true,
      cell: ({ guest, hasMemory }) => (hasMemory ? 'With memory' : guests[guest]),
    },
    {
      header: 'Description',
      secondary: true,
      cell: ({ description, stopped }) => (
        <span class="prewrap">
          {stopped ? `Stopped: ${stopped}. Remove it again to resume.` : (description ?? '–')}
        </span>
      ),
    },
    actionsColumn((one) => <Actions vm={vm} snapshot={one} />),
  ];
  const take = (
    <DialogButton
      icon={Camera}
      needs="POST /v1/vms/:vm/snapshots"
      disabledReason={restoring(vm)}
      dialog={<TakeSnapshotDialog vm={vm} />}
    >
      Take snapshot
    </DialogButton>
  );
  return (
    <>
      <ActiveTasks vm={vm.id} shows={({ kind }) => /^snapshot\.|^vm\.clone$/.test(kind)} />
      <TableCard
        title="Snapshots"
        actions={take}
        columns={columns}
        rows={snapshots}
        rowKey={({ id }) => `${id}`}
        empty={
          <EmptyState icon={Camera} title="No snapshots">
            Take one before a change that you may want to undo.
          </EmptyState>
        }
      />
    </>
  );
}
