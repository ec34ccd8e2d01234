// The backups in a repository, newest first, and what can be done with them.

import {
  Archive,
  ArchiveRestore,
  FolderOpen,
  FolderSearch,
  Lock,
  Scissors,
  ShieldCheck,
  Trash2,
} from 'lucide-preact';
import type { ComponentChildren } from 'preact';
import { useState } from 'preact/hooks';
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
import { EmptyState, Loaded, Notice } from '../../components/states.tsx';
import { type Column, Table } from '../../components/table.tsx';
import { toast, toastError } from '../../components/toast.tsx';
import { formatTime, plural } from '../../format.ts';
import { askToRemoveBackup, OpenDialog, PruneDialog } from './backup-dialogs.tsx';
import { type RepositoryForm, repositoryKeys } from './backup-values.ts';
import { CopyButton } from './copy/copy-button.tsx';
import { FilesDialog } from './files-dialog.tsx';
import { RestoreAllButton } from './restore/restore-all.tsx';
import { RestoreDialog } from './restore/restore-dialog.tsx';
import { TestButton } from './test-dialog.tsx';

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

const vmColumn: Column<BackupReply> = {
  header: 'VM',
  sortBy: ({ vmName, currentName }) => currentName ?? vmName,
  cell: ({ vm, vmName, currentName, cluster }) => (
    <>
      {currentName ? `${currentName} (was ${vmName})` : vmName}
      <p class="muted">
        {cluster},{' '}
        <span class="mono" title={vm}>
          {vm.slice(0, 8)}
        </span>
      </p>
    </>
  ),
};

const factColumns: readonly Column<BackupReply>[] = [
  {
    header: 'Time',
    sortBy: ({ createdAt }) => createdAt,
    cell: ({ id, createdAt, damaged, abandoned }) => (
      <>
        {formatTime(createdAt)} {damaged && <Badge tone="danger">Damaged</Badge>}
        {abandoned && <Badge tone="warning">Abandoned</Badge>}
        <p class="muted mono">{id}</p>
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

function Backups(props: { at: RepositoryForm; list: BackupListReply; showsVm: boolean }) {
  const { at, list } = props;
  const [restored, setRestored] = useState<BackupReply | null>(null);
  const [browsed, setBrowsed] = useState<BackupReply | null>(null);
  const [showsAll, setShowsAll] = useState(false);
  function actions(backup: BackupReply) {
    const common = (verb: string) => ({ variant: 'quiet', label: `${verb} ${backup.id}` }) as const;
    const check = () => verify(at, { backups: [backup.id] });
    return (
      <div class="row backup-actions">
        <Button {...common('Restore')} icon={ArchiveRestore} onClick={() => setRestored(backup)}>
          Restore
        </Button>
        <Button {...common('Files of')} icon={FolderSearch} onClick={() => setBrowsed(backup)} />
        {refusal('POST /v1/backups/verify') === null && (
          <>
            <Button {...common('Verify')} icon={ShieldCheck} onClick={check} />
            <TestButton at={at} backup={backup} />
            <Button
              {...common('Remove')}
              icon={Trash2}
              onClick={() => askToRemoveBackup(at, backup)}
            />
          </>
        )}
      </div>
    );
  }
  const rows = list.backups.slice(showsAll ? 0 : -firstRows).reverse();
  return (
    <>
      {list.unreadable && list.unreadable.length > 0 && (
        <Notice tone="warning" title={`${plural(list.unreadable.length, 'backup')} cannot be read`}>
          {list.unreadable[0]?.text}
        </Notice>
      )}
      <Table
        label="Backups"
        columns={[
          ...(props.showsVm ? [vmColumn] : []),
          ...factColumns,
          { header: 'Actions', align: 'end', cell: actions },
        ]}
        rows={rows}
        rowKey={({ id }) => id}
        empty={<EmptyState icon={Archive} title="No backups" />}
      />
      {rows.length < list.backups.length && (
        <div class="card-body">
          <Button onClick={() => setShowsAll(true)}>Show all {list.backups.length}</Button>
        </div>
      )}
      {browsed && <FilesDialog backup={browsed} at={at} onClose={() => setBrowsed(null)} />}
      {restored && (
        <RestoreDialog
          backup={restored}
          name={props.showsVm ? restored.vmName : `${restored.vmName}-restored`}
          at={at}
          onClose={() => setRestored(null)}
        />
      )}
    </>
  );
}

/** With `vm`, only its backups. */
export function Repository(props: { at: RepositoryForm; vm?: VmReply; more?: ComponentChildren }) {
  const { at, vm } = props;
  const [dialog, setDialog] = useState<'open' | 'prune' | null>(null);
  const close = () => setDialog(null);
  const refused = refusal('GET /v1/backups');
  const isOpen = refused === null && at.repository !== '';
  const which = vm ? { vm: vm.id } : {};
  const query = { ...repositoryKeys(at), ...which };
  // Each load reads all manifests from the share.
  const resource = useResource('GET /v1/backups', {
    query,
    isEnabled: isOpen,
    everyMs: Infinity,
    when: ({ type }) => type.startsWith('backup.'),
  });
  const actions = (
    <>
      <Button icon={FolderOpen} needs="GET /v1/backups" onClick={() => setDialog('open')}>
        Open repository
      </Button>
      {refusal('POST /v1/backups/verify') === null && (resource.data?.backups.length ?? 0) > 0 && (
        <>
          <Button icon={ShieldCheck} onClick={() => verify(at, which)}>
            Verify all
          </Button>
          <CopyButton at={at} vm={vm} />
          {!vm && <RestoreAllButton at={at} backups={resource.data?.backups ?? []} />}
          <Button icon={Scissors} onClick={() => setDialog('prune')}>
            Prune
          </Button>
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
            {(list) => <Backups at={at} list={list} showsVm={!vm} />}
          </Loaded>
        ) : (
          <EmptyState
            icon={refused ? Lock : Archive}
            title={refused ? 'You cannot list backups' : 'No repository is open'}
          >
            {refused ?? 'A repository is a share that the hosts mount, or an S3 bucket.'}
          </EmptyState>
        )}
        {dialog === 'open' && <OpenDialog at={at} onClose={close} />}
        {dialog === 'prune' && <PruneDialog vm={vm} at={at} onClose={close} />}
      </Card>
    </div>
  );
}
