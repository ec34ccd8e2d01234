// The backups in a repository, by VM and newest first, and what can be done with them.

import {
  Archive,
  ArchiveRestore,
  Copy,
  Download,
  FolderOpen,
  FolderSearch,
  HardDriveDownload,
  Lock,
  MonitorCheck,
  Pin,
  Scissors,
  ShieldCheck,
  Trash2,
} from 'lucide-preact';
import type { ComponentChildren } from 'preact';
import { requestOf } from '../../../../src/api/routes/call.ts';
import { roundSize } from '../../../../src/model/quantities.ts';
import type { BackupListReply, BackupReply } from '../../../../src/schema/backup/backups.ts';
import type { VmReply } from '../../../../src/schema/vm/vm.ts';
import { call } from '../../api/client.ts';
import { useResource } from '../../api/resource.ts';
import { refusal } from '../../api/session.ts';
import { resultOf } from '../../api/task.ts';
import { Badge } from '../../components/badge.tsx';
import { Button } from '../../components/button.tsx';
import { Card } from '../../components/card.tsx';
import { openDialog } from '../../components/dialog.tsx';
import { DialogButton } from '../../components/dialog-button.tsx';
import { saveReply } from '../../components/download.ts';
import { EmptyState, Loaded, Notice } from '../../components/states.tsx';
import { actionsColumn, type Column, Table } from '../../components/table.tsx';
import { toast, toastError } from '../../components/toast.tsx';
import { formatTime, plural } from '../../format.ts';
import { askToRemoveBackup, OpenDialog, PinDialog, PruneDialog } from './backup-dialogs.tsx';
import { type BackupGroup, nameOf } from './backup-groups.ts';
import { type RepositoryForm, repositoryKeys } from './backup-values.ts';
import { BackupsByVm } from './backups-by-vm.tsx';
import { CopyDialog } from './copy/copy-dialog.tsx';
import { FilesDialog } from './files-dialog.tsx';
import { GroupTestDialog } from './group-test-dialog.tsx';
import { BackupDiskDialog } from './restore/disk-dialog.tsx';
import { RestoreAllDialog } from './restore/restore-all.tsx';
import { RestoreDialog } from './restore/restore-dialog.tsx';
import { TestDialog } from './test-dialog.tsx';

const firstRows = 100;

const consistencies = { filesystem: 'File system', crash: 'Crash', offline: 'Offline' };

async function verify(at: RepositoryForm, which: { vm?: string; backups?: string[] }) {
  const task = await call('POST /v1/backups/verify', { body: { ...repositoryKeys(at), ...which } });
  resultOf(task).then(({ backups, damagedCount, problems }) => {
    if (damagedCount === 0) return toast(`Verified ${plural(backups, 'backup')}: no damage`);
    const first = problems.slice(0, 3).map(({ text }) => `${text}.`);
    toast(`Found damage in ${plural(damagedCount, 'backup')}`, 'danger', first.join(' '));
  }, toastError);
}

const factColumns: readonly Column<BackupReply>[] = [
  {
    header: 'Time',
    sortBy: ({ createdAt }) => createdAt,
    cell: ({
      id,
      createdAt,
      damaged,
      abandoned,
      lacks,
      missingDisks,
      excludedDisks,
      pinned,
      note,
    }) => (
      <>
        {formatTime(createdAt)} {damaged && <Badge tone="danger">Damaged</Badge>}
        {lacks && <Badge tone="warning">Lacks {roundSize(lacks.bytes)}</Badge>}
        {missingDisks && <Badge tone="warning">Lacks {missingDisks.join(', ')}</Badge>}
        {abandoned && <Badge tone="warning">Abandoned</Badge>}
        {excludedDisks && <Badge tone="neutral">Without {excludedDisks.join(', ')}</Badge>}
        {pinned && <Badge tone="info">Pinned</Badge>}
        <p class="muted mono">{id}</p>
        {note && <p class="backup-note">{note}</p>}
      </>
    ),
  },
  { header: 'Schedule', secondary: true, cell: ({ schedule }) => schedule ?? '–' },
  { header: 'Consistency', secondary: true, cell: ({ consistency }) => consistencies[consistency] },
  {
    header: 'Size',
    secondary: true,
    cell: ({ disks }) => roundSize(disks.reduce((sum, { sizeBytes }) => sum + sizeBytes, 0)),
  },
  { header: 'New data', secondary: true, cell: ({ storedBytes }) => roundSize(storedBytes) },
];

/** The backups of one VM. */
function Backups(props: { at: RepositoryForm; backups: readonly BackupReply[]; label: string }) {
  const { at, backups } = props;
  function actions(backup: BackupReply) {
    const common = (verb: string) => ({ variant: 'quiet', label: `${verb} ${backup.id}` }) as const;
    const check = () => verify(at, { backups: [backup.id] });
    const restore = () => openDialog(<RestoreDialog backup={backup} at={at} />);
    const browse = () => openDialog(<FilesDialog backup={backup} at={at} />);
    const ova = requestOf('GET /v1/backups/:backup/ova', {
      backup: backup.id,
      query: repositoryKeys(at),
    });
    const addDisk = () => openDialog(<BackupDiskDialog backup={backup} at={at} />);
    const test = () => openDialog(<TestDialog backup={backup} at={at} />);
    return (
      <div class="row backup-actions">
        <Button
          {...common('Restore')}
          needs="POST /v1/backups/:backup/restore"
          icon={ArchiveRestore}
          onClick={restore}
        >
          Restore
        </Button>
        <Button
          {...common('Add a disk to a VM from')}
          needs="POST /v1/backups/:backup/restore"
          icon={HardDriveDownload}
          onClick={addDisk}
        />
        <Button
          {...common('Files of')}
          needs="GET /v1/backups/:backup/files"
          icon={FolderSearch}
          onClick={browse}
        />
        <Button
          {...common('Pin or note')}
          needs="POST /v1/backups/:backup/pin"
          icon={Pin}
          onClick={() => openDialog(<PinDialog backup={backup} at={at} />)}
        />
        <Button
          {...common('Download an OVA of')}
          icon={Download}
          needs="GET /v1/backups/:backup/ova"
          onClick={() => saveReply(`${backup.vmName}.ova`, ova.path)}
        />
        {refusal('POST /v1/backups/verify') === null && (
          <>
            <Button {...common('Verify')} icon={ShieldCheck} onClick={check} />
            <Button {...common('Test')} icon={MonitorCheck} onClick={test} />
            <Button
              {...common('Remove')}
              icon={Trash2}
              disabledReason={backup.pinned ? 'It is pinned.' : null}
              onClick={() => askToRemoveBackup(at, backup)}
            />
          </>
        )}
      </div>
    );
  }
  return (
    <Table
      label={props.label}
      columns={[...factColumns, actionsColumn(actions)]}
      rows={backups.toReversed()}
      firstRows={firstRows}
      empty={<EmptyState icon={Archive} title="No backups" />}
    />
  );
}

function BackupList(props: { at: RepositoryForm; list: BackupListReply; isOfOneVm: boolean }) {
  const { at } = props;
  const { backups, unreadable = [] } = props.list;
  const detailsOf = ({ newest, backups: own }: BackupGroup) => (
    <Backups at={at} backups={own} label={`Backups of ${nameOf(newest)} (${newest.vm})`} />
  );
  return (
    <>
      {unreadable.length > 0 && (
        <Notice tone="warning" title={`${plural(unreadable.length, 'backup')} cannot be read`}>
          {unreadable[0]?.text}
        </Notice>
      )}
      {props.isOfOneVm || backups.length === 0 ? (
        <Backups at={at} backups={backups} label="Backups" />
      ) : (
        <BackupsByVm backups={backups} detailsOf={detailsOf} />
      )}
    </>
  );
}

/** With `vm`, only its backups. */
export function Repository(props: { at: RepositoryForm; vm?: VmReply; more?: ComponentChildren }) {
  const { at, vm } = props;
  const refused = refusal('GET /v1/backups');
  const isOpen = refused === null && at.repository !== '';
  const which = vm ? { vm: vm.id } : {};
  const query = { ...repositoryKeys(at), ...which };
  // Each load reads all manifests from the share.
  const resource = useResource('GET /v1/backups', {
    query,
    isEnabled: isOpen,
    everyMs: Infinity,
    when: ({ type }) => type.startsWith('backup.') || ['vm.removed', 'bin.restored'].includes(type),
  });
  const backups = resource.data?.backups ?? [];
  const actions = (
    <>
      <DialogButton icon={FolderOpen} needs="GET /v1/backups" dialog={<OpenDialog at={at} />}>
        Open repository
      </DialogButton>
      {refusal('POST /v1/backups/verify') === null && backups.length > 0 && (
        <>
          <Button icon={ShieldCheck} onClick={() => verify(at, which)}>
            Verify all
          </Button>
          <DialogButton icon={Copy} dialog={<CopyDialog at={at} vm={vm} />}>
            Copy
          </DialogButton>
          {!vm && (
            <DialogButton
              icon={ArchiveRestore}
              dialog={<RestoreAllDialog at={at} backups={backups} />}
            >
              Restore all
            </DialogButton>
          )}
          {!vm && (
            <DialogButton
              icon={MonitorCheck}
              dialog={<GroupTestDialog at={at} backups={backups} />}
            >
              Test together
            </DialogButton>
          )}
          <DialogButton icon={Scissors} dialog={<PruneDialog vm={vm} at={at} />}>
            Prune
          </DialogButton>
        </>
      )}
      {props.more}
    </>
  );
  return (
    <div class="backup-repository">
      <Card flush title={isOpen ? `Backups in ${at.repository}` : 'Backups'} actions={actions}>
        {isOpen ? (
          <Loaded resource={resource}>
            {(list) => <BackupList at={at} list={list} isOfOneVm={vm !== undefined} />}
          </Loaded>
        ) : (
          <EmptyState
            icon={refused ? Lock : Archive}
            title={refused ? 'You cannot list backups' : 'No repository is open'}
          >
            {refused ?? 'A repository is a share that the hosts mount, or an S3 bucket.'}
          </EmptyState>
        )}
      </Card>
    </div>
  );
}
