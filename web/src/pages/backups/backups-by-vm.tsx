// The VMs that have backups in a repository, with a search. Each row opens to the VM's backups.

import { Archive } from 'lucide-preact';
import type { ComponentChildren } from 'preact';
import { useMemo, useState } from 'preact/hooks';
import type { BackupReply } from '../../../../src/schema/backup/backups.ts';
import { Badge } from '../../components/badge.tsx';
import { EmptyState } from '../../components/states.tsx';
import { type Column, Table } from '../../components/table.tsx';
import { formatTime, plural } from '../../format.ts';
import { type BackupGroup, groupBackups, nameOf, searchBackups } from './backup-groups.ts';

const firstVms = 100;

function VmCell({ newest, backups }: BackupGroup) {
  const name = nameOf(newest);
  const former = new Set(backups.map(({ vmName }) => vmName).filter((one) => one !== name));
  const damaged = backups.filter((one) => one.damaged).length;
  return (
    <span class="backup-vm">
      <span>
        <strong>{name}</strong> {former.size > 0 && `(was ${[...former].join(', ')}) `}
        {newest.isVmRemoved && <Badge tone="warning">Removed</Badge>}{' '}
        {damaged > 0 && <Badge tone="danger">{damaged} damaged</Badge>}
      </span>
      <span class="muted">
        {newest.cluster},{' '}
        <span class="mono" title={newest.vm}>
          {newest.vm.slice(0, 8)}
        </span>
      </span>
    </span>
  );
}

const columns: readonly Column<BackupGroup>[] = [
  { header: 'VM', sortBy: ({ newest }) => nameOf(newest), cell: VmCell },
  {
    header: 'Backups',
    secondary: true,
    sortBy: ({ backups }) => backups.length,
    cell: ({ backups }) => backups.length,
  },
  {
    header: 'Newest',
    sortBy: ({ newest }) => newest.createdAt,
    cell: ({ newest }) => formatTime(newest.createdAt),
  },
  {
    header: 'Oldest',
    secondary: true,
    sortBy: ({ backups }) => backups[0]?.createdAt ?? 0,
    cell: ({ backups }) => formatTime(backups[0]?.createdAt ?? 0),
  },
];

export function BackupsByVm(props: {
  backups: readonly BackupReply[];
  detailsOf: (group: BackupGroup) => ComponentChildren;
}) {
  const [query, setQuery] = useState('');
  const found = useMemo(() => searchBackups(props.backups, query), [props.backups, query]);
  const groups = useMemo(() => groupBackups(found), [found]);
  return (
    <>
      <div class="card-body row">
        <input
          class="backup-search"
          type="search"
          aria-label="Search backups"
          placeholder="Search by VM, id, date or “removed”"
          value={query}
          onInput={(event) => setQuery(event.currentTarget.value)}
        />
        <span class="muted" role="status">
          {plural(found.length, 'backup')} of {plural(groups.length, 'VM')}
        </span>
      </div>
      <Table
        label="VMs with backups"
        columns={columns}
        rows={groups}
        rowKey={({ newest }) => newest.vm}
        firstRows={firstVms}
        detailsOf={props.detailsOf}
        empty={<EmptyState icon={Archive} title="No backup matches" />}
      />
    </>
  );
}
